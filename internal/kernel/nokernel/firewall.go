package nokernel

import (
	"context"
	"net/netip"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
)

type firewall struct{}

func noFirewall() error { return Unsupported("the firewall") }

func (firewall) Backend(context.Context) (string, error)               { return kernel.NoFirewall, nil }
func (firewall) Watch(context.Context, func()) error                   { return noFirewall() }
func (firewall) Restore(context.Context) (int, error)                  { return 0, nil }
func (firewall) Clean(context.Context) error                           { return nil }
func (firewall) Grant(context.Context, []netstate.Grant) error         { return noFirewall() }
func (firewall) Granted(context.Context) ([]netstate.Grant, error)     { return nil, nil }
func (firewall) GrantsInUse(context.Context) ([]netstate.Grant, error) { return nil, nil }

func (firewall) CanCheckNames(context.Context) error { return noFirewall() }

func (firewall) CheckNames(context.Context, func(netstate.QueuedPacket) netstate.QueueVerdict, func(error)) error {
	return noFirewall()
}

func (firewall) Hold(_ context.Context, want *netstate.Hold) error {
	if want == nil {
		return nil
	}
	return noFirewall()
}

func (firewall) Track(context.Context, string, []netip.Addr, func(netip.Addr) bool) error {
	return noFirewall()
}

func (firewall) EndOutbound(context.Context, string, []string, []netip.Addr, netstate.DestinationFilter) error {
	return noFirewall()
}

func (firewall) ConnectionLimit(context.Context) (netstate.ConnectionLimit, error) {
	return netstate.ConnectionLimit{}, noFirewall()
}

func (firewall) Tracked(context.Context, int) (map[netip.Addr]int, error) { return nil, noFirewall() }

type packetLog struct{}

func noFlows() error { return Unsupported("flows") }

func (packetLog) Read(context.Context, func([]netstate.LoggedPacket, uint64), func(error)) (func(), error) {
	return nil, noFlows()
}

func (packetLog) Counters(context.Context) (none netstate.VerdictCounters, _ error) {
	return none, noFlows()
}

func (packetLog) CanTrace(context.Context) error { return noFlows() }

func (packetLog) Flush(context.Context) error { return noFlows() }

func (packetLog) RememberPort(string) {}
