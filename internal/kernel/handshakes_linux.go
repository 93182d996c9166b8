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
	// proxyDialTime is how long we expect a proxy to take between accepting a client and connecting to the container.
	proxyDialTime = time.Second
	proxyDialPoll = 2 * time.Millisecond
)

// AbortHandshakes aborts connection attempts to a starting container through ports that another program, such as Docker,
// publishes in the given host namespace. These attempts may have begun before we filtered the ports, and would succeed once
// the container runs.
//
// We do not know the container's address. However, only packets to a neighbour that has not answered ARP can still be
// waiting, so every unresolved neighbour on another program's bridge is treated as the container.
func AbortHandshakes(ctx context.Context, namespace string, ports []cnm.PortBinding) error {
	host, err := netns.Open(namespace)
	if err != nil {
		return err
	}
	p := proxiedPorts{listeners: make(map[uint16][]netip.Addr), targets: make(map[uint16]bool)}
	for _, b := range ports {
		if netstate.Protocol(b.Protocol) != netstate.TCP {
			continue
		}
		for i := range b.Count() {
			one := b.Slice(i, 1)
			p.listeners[one.HostPort], p.targets[one.Port] = append(p.listeners[one.HostPort], b.HostIP), true
		}
	}
	err = host.Do(func() error { return errors.Join(p.abort(ctx), dropUnresolved()) })
	return cnm.Wrap("abort early connections", errors.Join(err, host.Close()))
}

// proxiedPorts lists the host ports on which a container's proxies listen, and the container ports to which they connect.
type proxiedPorts struct {
	listeners map[uint16][]netip.Addr
	targets   map[uint16]bool
}

func (p proxiedPorts) listensAt(local netip.AddrPort) bool {
	return slices.ContainsFunc(p.listeners[local.Port()], func(a netip.Addr) bool {
		return a == local.Addr() || (a.IsUnspecified() && a.Is4() == local.Addr().Is4())
	})
}

// abort keeps resetting the proxy's connection attempts until it has dropped the clients that it had when abort began.
// Resetting only those clients is not enough, because the proxy could still read and relay the data that they have sent.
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

// reset aborts the handshakes on both sides of the proxy. It returns the proxy's clients.
func (p proxiedPorts) reset() (clients []netip.AddrPort, _ error) {
	const states = 1<<netlink.TCP_ESTABLISHED | 1<<netlink.TCP_SYN_SENT | 1<<netlink.TCP_SYN_RECV | 1<<netlink.TCP_CLOSE_WAIT
	unresolved, err := unresolvedOnBridges()
	if err != nil {
		return nil, err
	}
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		messages, err := socketDump(family, netstate.TCP, states).Execute(unix.NETLINK_SOCK_DIAG, 0)
		if err != nil {
			return nil, err
		}
		for _, m := range slices.DeleteFunc(messages, func(m []byte) bool { return len(m) < diagMessageSize }) {
			local, remote := socketEnd(m, diagAddress, diagPort), socketEnd(m, diagPeerAddress, diagPeerPort)
			toContainer := p.targets[remote.Port()] && unresolved[remote.Addr()] != nil
			switch state := m[diagState]; {
			case toContainer && state == netlink.TCP_SYN_SENT, p.listensAt(local) && state == netlink.TCP_SYN_RECV:
				if err := resetSocket(local, remote); err != nil {
					return nil, err
				}
			case p.listensAt(local):
				clients = append(clients, remote)
			}
		}
	}
	return clients, nil
}

// unresolvedOnBridges returns the neighbour entries that are still unresolved, by address. It skips our own bridges, which
// it recognises by their interface group.
func unresolvedOnBridges() (map[netip.Addr]*netlink.Neigh, error) {
	neighbours, err := netlink.NeighList(0, netlink.FAMILY_ALL)
	out := make(map[netip.Addr]*netlink.Neigh)
	for _, n := range neighbours {
		if n.State != netlink.NUD_INCOMPLETE {
			continue
		}
		link, err := netlink.LinkByIndex(n.LinkIndex) // it may be gone
		if err == nil && link.Type() == "bridge" && link.Attrs().Group == 0 {
			address, _ := netip.AddrFromSlice(n.IP)
			out[address.Unmap()] = &n
		}
	}
	return out, err
}

// dropUnresolved drops the packets that are queued for unresolved neighbours on other programs' bridges. These packets have
// already passed the firewall, so new rules would not stop them.
func dropUnresolved() error {
	unresolved, err := unresolvedOnBridges()
	for _, n := range unresolved {
		if err := netlink.NeighDel(n); err != nil && !errors.Is(err, unix.ENOENT) {
			return err
		}
	}
	return err
}
