package kernel

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/conntrack"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/netstate"
)

// openStates has a bit for each TCP state in which data may still be sent or acknowledged: ESTABLISHED, FIN_WAIT1, FIN_WAIT2,
// CLOSE_WAIT, LAST_ACK and CLOSING (include/net/tcp_states.h).
const openStates = 1<<1 | 1<<4 | 1<<5 | 1<<8 | 1<<9 | 1<<11

// Track implements Firewall. It lists the container's open TCP connections to its neighbours, and creates conntrack
// entries for them on the host.
func (f *firewall) Track(ctx context.Context, namespace string, addresses []netip.Addr, isNeighbour func(netip.Addr) bool) error {
	addresses, err := f.bridgeFiltered(addresses)
	if err != nil || len(addresses) == 0 {
		return err
	}
	f.connections.wait() // wait until the entries left behind by the fast path are deleted
	// Bypass the host's cache of open namespaces. This namespace may belong to another container engine, so it must not
	// be kept open.
	container, err := netns.Open(namespace)
	if err != nil {
		return err
	}
	var open []conntrack.Connection
	var isAccepted map[conntrack.Connection]bool
	err = container.Do(func() (err error) {
		if open, err = outgoingConnections(ctx, addresses); err == nil {
			isAccepted, err = findAccepted(addresses)
		}
		return err
	})
	err = errors.Join(err, container.Close())
	open = slices.DeleteFunc(open, func(c conntrack.Connection) bool {
		return !slices.Contains(addresses, c.From.Addr()) || !isNeighbour(c.To.Addr())
	})
	if err != nil || len(open) == 0 {
		return err
	}

	// An entry's direction says who has opened the connection, which EndOutbound relies on.
	for i, c := range open {
		if isAccepted[c] {
			open[i].From, open[i].To = c.To, c.From
		}
	}

	return f.inside(func() error {
		tracker, err := conntrack.Dial()
		if err != nil {
			return err
		}
		return errors.Join(tracker.Establish(ctx, open), tracker.Close())
	})
}

// bridgeFiltered returns the addresses whose bridged traffic conntrack can see. That depends on whether br_netfilter is
// enabled for the address's IP family. For the other addresses, conntrack would never see a connection end.
func (f *firewall) bridgeFiltered(addresses []netip.Addr) ([]netip.Addr, error) {
	s, err := f.h.space("")
	if err != nil {
		return nil, err
	}
	defer s.release()
	return slices.DeleteFunc(slices.Clone(addresses), func(address netip.Addr) bool {
		key := "net/bridge/bridge-nf-call-iptables"
		if address.Is6() {
			key = "net/bridge/bridge-nf-call-ip6tables"
		}
		value, err := s.sysctls.Read(key)
		return err != nil || value == "0" // the key exists only with br_netfilter
	}), nil
}

// outgoingConnections returns the open TCP connections whose local address is one of addresses, in the calling thread's
// namespace. It describes them as their packets leave the namespace: From is the local end, and To is the remote end
// after any DNAT from a VIP.
func outgoingConnections(ctx context.Context, addresses []netip.Addr) ([]conntrack.Connection, error) {
	open, err := listConnections(openStates)
	if err != nil {
		return nil, err
	}
	return translateConnections(ctx, slices.DeleteFunc(open, func(c conntrack.Connection) bool { return !slices.Contains(addresses, c.From.Addr()) }))
}

// listConnections returns the TCP sockets of the calling thread's namespace whose state is in a bit mask. From is the local end.
func listConnections(states uint32) ([]conntrack.Connection, error) {
	var open []conntrack.Connection
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		messages, err := socketDump(family, netstate.TCP, states).Execute(unix.NETLINK_SOCK_DIAG, 0)
		if err != nil {
			return nil, fmt.Errorf("list TCP sockets, which needs CONFIG_INET_DIAG: %w", err)
		}
		for _, m := range messages {
			if len(m) >= diagMessageSize {
				local := socketEnd(m, diagAddress, diagPort)
				open = append(open, conntrack.Connection{Protocol: unix.IPPROTO_TCP, From: local, To: socketEnd(m, diagPeerAddress, diagPeerPort)})
			}
		}
	}
	return open, nil
}

// translateConnections returns connections of the calling thread's namespace as they are after DNAT, in the same order.
func translateConnections(ctx context.Context, open []conntrack.Connection) ([]conntrack.Connection, error) {
	tracker, err := conntrack.Dial()
	if err != nil {
		return nil, err
	}
	open, err = tracker.Translate(ctx, open)
	return open, errors.Join(err, tracker.Close())
}
