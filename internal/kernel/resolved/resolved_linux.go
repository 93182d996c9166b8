// Package resolved configures split DNS in systemd-resolved, by the D-Bus interface of org.freedesktop.resolve1(5).
package resolved

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/docker/libnetwork/internal/cnm"
)

const (
	service   = "org.freedesktop.resolve1"
	object    = "/org/freedesktop/resolve1"
	manager   = service + ".Manager."
	systemBus = "unix:path=/run/dbus/system_bus_socket"
	timeout   = 5 * time.Second
)

// Link is a link with the DNS server behind it.
type Link struct {
	// Namespace is the path of the network namespace in which the link has Index.
	Namespace string
	Index     int
	// Server is an IPv4 address. It gets the queries for Domains, and no others.
	Server  netip.Addr
	Domains []string
}

// Route sets a link's DNS server and routing domains, which last as long as the link. It does nothing unless systemd-resolved runs
// in the link's namespace: in another, the index is that of another link.
func Route(ctx context.Context, link Link) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := dbus.Connect(cmp.Or(os.Getenv("DBUS_SYSTEM_BUS_ADDRESS"), systemBus), dbus.WithContext(ctx))
	if errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ECONNREFUSED) {
		return nil
	}
	if err == nil {
		defer conn.Close() //nolint:errcheck // all calls were answered
		err = route(ctx, conn, link)
	}
	if err != nil {
		return cnm.E("set split DNS in systemd-resolved", cnm.Unavailable, err)
	}
	return nil
}

func route(ctx context.Context, conn *dbus.Conn, link Link) error {
	if runs, err := runsIn(ctx, conn, link.Namespace); !runs {
		return err
	}
	type server struct {
		Family  int32
		Address []byte
	}
	type domain struct {
		Name      string
		RouteOnly bool
	}
	domains := make([]domain, len(link.Domains))
	for i, name := range link.Domains {
		domains[i] = domain{name, true}
	}
	resolver, index := conn.Object(service, object), int32(link.Index)
	// The server comes last, so that it is never asked for other names.
	if err := resolver.CallWithContext(ctx, manager+"SetLinkDefaultRoute", 0, index, false).Err; err != nil {
		return err
	}
	if err := resolver.CallWithContext(ctx, manager+"SetLinkDomains", 0, index, domains).Err; err != nil {
		return err
	}
	// Container names are not signed, and the server has no TLS.
	for _, setting := range []string{"SetLinkDNSSEC", "SetLinkDNSOverTLS"} {
		if err := resolver.CallWithContext(ctx, manager+setting, 0, index, "no").Err; err != nil {
			return err
		}
	}
	return resolver.CallWithContext(ctx, manager+"SetLinkDNS", 0, index, []server{{syscall.AF_INET, link.Server.AsSlice()}}).Err
}

func runsIn(ctx context.Context, conn *dbus.Conn, namespace string) (bool, error) {
	var pid uint32
	err := conn.BusObject().CallWithContext(ctx, "org.freedesktop.DBus.GetConnectionUnixProcessID", 0, service).Store(&pid)
	if refusal := new(dbus.Error); errors.As(err, refusal) && refusal.Name == "org.freedesktop.DBus.Error.NameHasNoOwner" {
		return false, nil
	} else if err != nil {
		return false, err
	}
	theirs, err := os.Stat(fmt.Sprintf("/proc/%d/ns/net", pid))
	if errors.Is(err, os.ErrNotExist) { // it is in another PID namespace
		return false, nil
	} else if err != nil {
		return false, err
	}
	ours, err := os.Stat(namespace)
	return err == nil && os.SameFile(theirs, ours), err
}
