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

// Link describes a link's DNS server and routing domains.
type Link struct {
	// Namespace is the path of the link's network namespace. Index is the link's interface index in that namespace.
	Namespace string
	Index     int
	// Server is the IPv4 address of the link's DNS server. It receives only the queries for names under Domains.
	Server  netip.Addr
	Domains []string
}

// Route sets a link's DNS server and routing domains, which last as long as the link. It does nothing unless
// systemd-resolved runs in the link's namespace, since elsewhere the index would mean a different link.
func Route(ctx context.Context, link Link) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := connect(ctx)
	if conn != nil {
		defer conn.Close() //nolint:errcheck // all calls were answered
		err = route(ctx, conn, link)
	}
	if err != nil {
		return cnm.E("set split DNS in systemd-resolved", cnm.Unavailable, err)
	}
	return nil
}

// connect opens a connection to the system bus, and returns nil if there is no bus. The connection closes when ctx is
// done.
func connect(ctx context.Context) (*dbus.Conn, error) {
	conn, err := dbus.Connect(cmp.Or(os.Getenv("DBUS_SYSTEM_BUS_ADDRESS"), systemBus), dbus.WithContext(ctx))
	if errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ECONNREFUSED) {
		return nil, nil
	}
	return conn, err
}

// Watch calls the "lost" callback each time systemd-resolved starts, and once if the system bus goes away. It does
// nothing if there is no system bus. The watch ends when ctx is done or the returned stop function is called. That
// function is never nil, and waits for a running callback to return.
func Watch(ctx context.Context, lost func()) (stop func(), _ error) {
	const bus = "org.freedesktop.DBus"
	ctx, cancel := context.WithCancel(ctx)
	defer time.AfterFunc(timeout, cancel).Stop()
	signals := make(chan *dbus.Signal, 1)
	conn, err := connect(ctx)
	if conn != nil {
		conn.Signal(signals)
		err = conn.AddMatchSignalContext(ctx, dbus.WithMatchSender(bus), dbus.WithMatchMember("NameOwnerChanged"), dbus.WithMatchArg(0, service))
	}
	if err != nil {
		cancel()
		return cancel, cnm.E("watch systemd-resolved", cnm.Unavailable, err)
	}
	if conn == nil {
		return cancel, nil
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for signal := range signals { // the channel closes with the D-Bus connection
			// The body of NameOwnerChanged is the bus name, its old owner and its new owner; a new owner means that
			// systemd-resolved has started. Check the sender too, because signals addressed to us arrive even without a
			// match rule.
			if signal.Sender == bus && signal.Name == bus+".NameOwnerChanged" && len(signal.Body) == 3 && signal.Body[2] != "" {
				lost()
			}
		}
		if ctx.Err() == nil {
			lost()
		}
	}()
	return func() { cancel(); <-done }, nil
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
	// Set the domains before the server, so that the server is never asked for other names.
	if err := resolver.CallWithContext(ctx, manager+"SetLinkDefaultRoute", 0, index, false).Err; err != nil {
		return err
	}
	if err := resolver.CallWithContext(ctx, manager+"SetLinkDomains", 0, index, domains).Err; err != nil {
		return err
	}
	// Turn off DNSSEC and DNS over TLS for the link: container names are not signed, and our DNS server has no TLS.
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
	if errors.Is(err, os.ErrNotExist) { // systemd-resolved runs in another PID namespace
		return false, nil
	} else if err != nil {
		return false, err
	}
	ours, err := os.Stat(namespace)
	return err == nil && os.SameFile(theirs, ours), err
}
