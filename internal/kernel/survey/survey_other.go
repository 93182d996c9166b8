//go:build !linux

package survey

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

var errUnsupported = cnm.E("inspect the host", cnm.Unsupported, errors.New("this system has no network namespaces; run on Linux"))

// Take returns Unsupported.
func Take(context.Context, Options) (*Report, error) { return nil, errUnsupported }

// Look returns Unsupported.
func Look(context.Context, string) (Space, error) { return Space{}, errUnsupported }

// Run returns Unsupported.
func Run(context.Context, string, string, ...string) ([]byte, error) { return nil, errUnsupported }

// Sockets returns Unsupported.
func Sockets(context.Context, string) ([]Port, error) { return nil, errUnsupported }

// Rules returns Unsupported.
func Rules(context.Context, string) (string, error) { return "", errUnsupported }

// Chains returns Unsupported.
func Chains(context.Context, string) ([]Chain, error) { return nil, errUnsupported }

// BypassedGateway returns Unsupported.
func BypassedGateway(context.Context, string) (netip.Addr, error) {
	return netip.Addr{}, errUnsupported
}

// Bridged returns Unsupported.
func Bridged(context.Context, string, string) ([]BridgedLink, error) { return nil, errUnsupported }

// Exits returns Unsupported.
func Exits(context.Context, string, string) (map[string]string, error) { return nil, errUnsupported }

// Subnets returns Unsupported.
func Subnets(context.Context, string, string) ([]netip.Prefix, error) { return nil, errUnsupported }

// Addresses is not supported on this platform.
func Addresses(context.Context, string) ([]netip.Addr, error) { return nil, errUnsupported }

// OutputLinks returns Unsupported.
func OutputLinks(context.Context, string, []netip.Addr) (map[netip.Addr]string, error) {
	return nil, errUnsupported
}

// RouteOf returns Unsupported.
func RouteOf(_, _ string, _, _ netip.Addr) (Route, error) { return Route{}, errUnsupported }

// ReplyTo returns Unsupported.
func ReplyTo(_ context.Context, _ string, _, _ netip.AddrPort) (netip.Addr, bool, error) {
	return netip.Addr{}, false, errUnsupported
}

// Claimant returns Unsupported.
func Claimant(_, _ string, _, _ netip.Addr, _ []string, _ time.Duration) (netstate.MAC, error) {
	return netstate.MAC{}, errUnsupported
}

// ClientIn returns nothing.
func ClientIn(string) Client { return Client{} }

// IdleTimeout returns zero.
func IdleTimeout(string) time.Duration { return 0 }

// Connect returns Unsupported.
func Connect(context.Context, string, netip.Addr, netip.AddrPort) error { return errUnsupported }
