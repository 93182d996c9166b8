package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/dns/stub"
)

// attemptDelay is how long a dial waits for one address before it also tries the next (RFC 8305, section 5).
const attemptDelay = 250 * time.Millisecond

// target is a parsed and resolved address in a container.
type target struct {
	namespace string
	protocol  string // "tcp" or "udp"
	families  stub.Families
	addresses []netip.Addr // empty if the address has no host
	port      uint16
}

// DialContext connects from the container's namespace, as a process in the container would.
func (c *Container) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	t, err := c.resolveTarget(ctx, network, address, "tcp", "udp")
	if err != nil {
		return nil, socketError("dial", network, err)
	}

	addresses := interleaveFamilies(t.addresses)
	if len(addresses) == 0 {
		loopback := []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}
		addresses = slices.DeleteFunc(loopback, func(a netip.Addr) bool { return !t.families.Has(a) })
	}

	conn, err := dialFirst(ctx, addresses, func(ctx context.Context, to netip.Addr) (net.Conn, error) {
		return c.engine.host.Container().Dial(ctx, t.namespace, t.protocol, netip.AddrPortFrom(to, t.port).String())
	})
	return conn, socketError("dial", network, err)
}

// Listen opens a TCP listener in the container's namespace.
func (c *Container) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	t, err := c.resolveTarget(ctx, network, address, "tcp")
	if err != nil {
		return nil, socketError("listen", network, err)
	}

	listener, err := c.engine.host.Container().BindTCP(ctx, t.namespace, t.localAddress())
	return listener, socketError("listen", network, err)
}

// ListenPacket opens a UDP socket in the container's namespace.
func (c *Container) ListenPacket(ctx context.Context, network, address string) (net.PacketConn, error) {
	t, err := c.resolveTarget(ctx, network, address, "udp")
	if err != nil {
		return nil, socketError("listen", network, err)
	}

	conn, err := c.engine.host.Container().BindUDP(ctx, t.namespace, t.localAddress())
	return conn, socketError("listen", network, err)
}

// socketError gives an error the type that package net returns, unless it has that type already or is nil.
func socketError(op, network string, err error) error {
	if _, isWrapped := err.(*net.OpError); isWrapped || err == nil { //nolint:errorlint // callers assert the outermost type
		return err
	}
	return &net.OpError{Op: op, Net: network, Err: err}
}

// liveSandbox returns the container's current record, or an error unless its namespace can be entered.
func (c *Container) liveSandbox(ctx context.Context) (*Sandbox, error) {
	if err := cmp.Or(ctx.Err(), c.engine.needLinux("network namespaces"), c.engine.core.Running()); err != nil {
		return nil, err
	}

	refuse := func(kind cnm.Kind, why string) (*Sandbox, error) {
		return nil, cnm.E(fmt.Sprintf("container %q", c.ID()), kind, errors.New(why))
	}

	sb := c.engine.View().Sandbox(c.sandbox.ID)
	switch {
	case sb == nil:
		return refuse(NotFound, "it has been deleted")
	case !sb.Namespace.Entered() && sb.Namespace.Kind != HostNamespace:
		return refuse(Forbidden, "it has no network namespace yet")
	}

	// A path such as /proc/PID/ns/net can come to mean another namespace, even the host's.
	return sb, core.CheckNamespace(ctx, c.engine.host.Namespaces(), sb)
}

// resolveTarget parses a network and an address of package net, and resolves the address's host in the container.
func (c *Container) resolveTarget(ctx context.Context, network, address string, protocols ...string) (t target, err error) {
	protocol, only4 := strings.CutSuffix(network, "4")
	protocol, only6 := strings.CutSuffix(protocol, "6")
	if !slices.Contains(protocols, protocol) || (only4 && only6) {
		return t, net.UnknownNetworkError(network)
	}

	host, service, err := net.SplitHostPort(address)
	if err != nil {
		return t, err
	}
	port, err := net.DefaultResolver.LookupPort(ctx, network, service)
	if err != nil {
		return t, err
	}

	sb, err := c.liveSandbox(ctx)
	if err != nil {
		return t, err
	}
	t = target{namespace: sb.Namespace.Path, protocol: protocol, families: stub.Families{IPv4: !only6, IPv6: !only4}, port: uint16(port)}
	if host == "" {
		return t, nil
	}

	literal, err := netip.ParseAddr(host)
	if err != nil {
		t.addresses, err = c.engine.Naming.Lookup(ctx, sb, host, t.families)
		return t, err
	}
	if !t.families.Has(literal.Unmap()) {
		return t, &net.AddrError{Err: "no suitable address found", Addr: host}
	}
	t.addresses = []netip.Addr{literal.Unmap()}
	return t, nil
}

// localAddress returns the address to bind, as net.Listen chooses it. A zero IP address means all addresses of both versions.
func (t target) localAddress() netip.AddrPort {
	var address netip.Addr
	switch {
	case len(t.addresses) > 0 && !t.addresses[0].IsUnspecified():
		address = interleaveFamilies(t.addresses)[0]
	case !t.families.IPv6:
		address = netip.IPv4Unspecified()
	case !t.families.IPv4:
		address = netip.IPv6Unspecified()
	}
	return netip.AddrPortFrom(address, t.port)
}

// interleaveFamilies alternates between IPv4 and IPv6 addresses, starting with IPv4, and otherwise keeps their order.
func interleaveFamilies(addresses []netip.Addr) []netip.Addr {
	if len(addresses) < 2 {
		return addresses
	}

	four := slices.DeleteFunc(slices.Clone(addresses), netip.Addr.Is6)
	six := slices.DeleteFunc(slices.Clone(addresses), netip.Addr.Is4)

	var out []netip.Addr
	for len(four) > 0 && len(six) > 0 {
		out = append(out, four[0], six[0])
		four, six = four[1:], six[1:]
	}
	return slices.Concat(out, four, six)
}

// dialFirst returns the first connection that succeeds, or else the error of the first address. It starts on the next
// address whenever an attempt fails, or takes longer than attemptDelay.
func dialFirst(ctx context.Context, addresses []netip.Addr, dial func(context.Context, netip.Addr) (net.Conn, error)) (net.Conn, error) {
	if len(addresses) == 1 {
		return dial(ctx, addresses[0])
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	conns, errs := make([]net.Conn, len(addresses)), make([]error, len(addresses))
	finished := make(chan int)
	var winner net.Conn

	for started, running := 0, 0; ; {
		var delay <-chan time.Time
		if started < len(addresses) && winner == nil {
			go func(i int) {
				conns[i], errs[i] = dial(ctx, addresses[i])
				finished <- i
			}(started)
			started, running, delay = started+1, running+1, time.After(attemptDelay)
		}
		if running == 0 {
			break
		}

		select {
		case <-delay:
		case i := <-finished:
			running--
			if errs[i] == nil && winner == nil {
				winner = conns[i]
				cancel()
			} else if errs[i] == nil {
				_ = conns[i].Close() // it was never used
			}
		}
	}

	if winner == nil {
		return nil, errs[0]
	}
	return winner, nil
}
