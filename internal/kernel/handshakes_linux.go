package kernel

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// proxyDialTime is how long a proxy gets to connect to the container for a client that it already has.
	proxyDialTime = time.Second
	proxyDialPoll = 2 * time.Millisecond
)

// AbortHandshakes ends the attempts to reach a container through ports that another program publishes in the given host
// namespace. They may have begun before the ports were filtered, and would succeed once the container runs. Connections that
// the container has accepted stay. Each binding is for one port, and has the container's address.
func AbortHandshakes(ctx context.Context, namespace string, ports []cnm.PortBinding) error {
	host, err := netns.Open(namespace)
	if err != nil {
		return err
	}
	p := proxiedPorts{listeners: make(map[uint16][]netip.Addr), targets: make(map[netip.AddrPort]bool)}
	addresses := make(map[netip.Addr]bool)
	for _, b := range ports {
		addresses[b.IP] = true
		if netstate.Protocol(b.Protocol) == netstate.TCP {
			p.listeners[b.HostPort] = append(p.listeners[b.HostPort], b.HostIP)
			p.targets[netip.AddrPortFrom(b.IP, b.Port)] = true
		}
	}
	err = host.Do(func() error { return errors.Join(p.abort(ctx), dropUnresolved(addresses)) })
	return cnm.Wrap("abort early connections", errors.Join(err, host.Close()))
}

// proxiedPorts are the TCP ports on both sides of a container's proxies.
type proxiedPorts struct {
	listeners map[uint16][]netip.Addr
	targets   map[netip.AddrPort]bool
}

func (p proxiedPorts) listensAt(local netip.AddrPort) bool {
	return slices.ContainsFunc(p.listeners[local.Port()], func(a netip.Addr) bool {
		return a == local.Addr() || (a.IsUnspecified() && a.Is4() == local.Addr().Is4())
	})
}

// abort resets handshakes until the proxy has given up the clients that it had at first. To reset those clients would not
// do, because the proxy could still read what they have sent.
func (p proxiedPorts) abort(ctx context.Context) error {
	early, err := p.reset()
	for end := time.Now().Add(proxyDialTime); err == nil && len(early) > 0 && time.Now().Before(end); {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(proxyDialPoll):
		}
		var left []netip.AddrPort
		left, err = p.reset()
		early = slices.DeleteFunc(early, func(client netip.AddrPort) bool { return !slices.Contains(left, client) })
	}
	return err
}

// reset aborts the handshakes on both sides of the proxy. It returns the proxy's clients, unless the container already serves.
func (p proxiedPorts) reset() (clients []netip.AddrPort, _ error) {
	const states = 1<<netlink.TCP_ESTABLISHED | 1<<netlink.TCP_SYN_SENT | 1<<netlink.TCP_SYN_RECV | 1<<netlink.TCP_CLOSE_WAIT
	serves := false
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		messages, err := socketDump(family, netstate.TCP, states).Execute(unix.NETLINK_SOCK_DIAG, 0)
		if err != nil {
			return nil, err
		}
		for _, m := range slices.DeleteFunc(messages, func(m []byte) bool { return len(m) < diagMessageSize }) {
			local, remote := socketEnd(m, diagAddress, diagPort), socketEnd(m, diagPeerAddress, diagPeerPort)
			switch state := m[diagState]; {
			case p.targets[remote] && state == netlink.TCP_SYN_SENT, p.listensAt(local) && state == netlink.TCP_SYN_RECV:
				if err := resetSocket(local, remote); err != nil {
					return nil, err
				}
			case p.targets[remote]:
				serves = true
			case p.listensAt(local):
				clients = append(clients, remote)
			}
		}
	}
	if serves {
		return nil, nil
	}
	return clients, nil
}

// dropUnresolved drops the packets that wait for these addresses to be resolved. They have passed the firewall.
func dropUnresolved(addresses map[netip.Addr]bool) error {
	neighbours, err := netlink.NeighList(0, netlink.FAMILY_ALL)
	for _, n := range neighbours {
		if address, _ := netip.AddrFromSlice(n.IP); n.State != netlink.NUD_INCOMPLETE || !addresses[address.Unmap()] {
			continue
		}
		if err := netlink.NeighDel(&n); err != nil && !errors.Is(err, unix.ENOENT) {
			return err
		}
	}
	return err
}
