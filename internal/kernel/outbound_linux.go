package kernel

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/kernel/conntrack"
	"github.com/docker/libnetwork/internal/netstate"
)

// EndOutbound implements Firewall. It resets the sockets first, so that their RSTs still pass the firewall and reach the
// servers. Deleting the conntrack entries then stops the other protocols.
func (f *firewall) EndOutbound(ctx context.Context, namespace string, links []string, addresses []netip.Addr, isDenied netstate.DestinationFilter) error {
	var tracker *conntrack.Conn
	if err := f.inside(func() (err error) { tracker, err = conntrack.Dial(); return err }); err != nil {
		return err
	}
	defer tracker.Close() //nolint:errcheck // all replies have been read

	isOutbound, err := tracker.Outbound(ctx, addresses)
	if err != nil {
		return err
	}

	// Decide on this thread: the function may read the host's addresses.
	var sockets, translated []conntrack.Connection
	err = container{f.h}.within("list connections", namespace, func() (err error) {
		sockets, translated, err = listOutbound(ctx, addresses, isOutbound)
		return err
	})

	var denied []conntrack.Connection
	for i, leaving := range translated {
		if isDenied(netstate.TCP, leaving.To) {
			denied = append(denied, sockets[i])
		}
	}

	resetErr := container{f.h}.within("end connections", namespace, func() (err error) {
		for i := 0; i < len(denied) && err == nil; i++ {
			err = resetSocket(denied[i].From, denied[i].To)
		}
		return err
	})

	guestErr := container{f.h}.resetGuest(ctx, namespace, func(to netip.AddrPort) bool { return isDenied(netstate.TCP, to) })

	_, forgetErr := tracker.Opened(ctx, addresses, func(c conntrack.Connection) bool { return isDenied(netstate.Protocol(c.Protocol), c.To) })
	f.h.flowCache.invalidate()
	return errors.Join(err, resetErr, guestErr, forgetErr, f.forgetBridged(ctx, links, isDenied))
}

// forgetBridged stops the flows between neighbours, which conntrack misses without br_netfilter.
func (f *firewall) forgetBridged(ctx context.Context, links []string, isDenied netstate.DestinationFilter) error {
	own, err := f.egressFilter(ctx)
	if err != nil {
		return err
	}

	return own.ForgetHeard(links, isDenied)
}

// listOutbound returns the TCP sockets that the calling thread's namespace has connected from the addresses to elsewhere, and
// the same connections after DNAT. A socket counts if its port does not listen, or if the host's conntrack table, given as
// isOutbound, says that the container has opened it. Neither test is enough alone: a process can listen on the port of its own
// connection, and conntrack misses the connections between neighbours without br_netfilter.
func listOutbound(ctx context.Context, addresses []netip.Addr, isOutbound map[conntrack.Connection]bool) (sockets, translated []conntrack.Connection, _ error) {
	const synSent = 1 << 2
	all, err := listConnections(openStates | synSent)
	if err != nil {
		return nil, nil, err
	}
	isAccepted, err := findAccepted(addresses)
	if err != nil {
		return nil, nil, err
	}
	leaving, err := translateConnections(ctx, all)
	if err != nil {
		return nil, nil, err
	}

	for i, c := range leaving {
		leaves := slices.Contains(addresses, c.From.Addr()) && !slices.Contains(addresses, c.To.Addr()) && !isOnTap(c.To.Addr())
		if leaves && (isOutbound[c] || !isAccepted[all[i]]) {
			sockets, translated = append(sockets, all[i]), append(translated, c)
		}
	}
	return sockets, translated, nil
}

// findAccepted returns the set of acceptedConnections, as sockets: From is the local end.
func findAccepted(addresses []netip.Addr) (map[conntrack.Connection]bool, error) {
	accepted, err := acceptedConnections(addresses)

	isAccepted := make(map[conntrack.Connection]bool, len(accepted))
	for _, c := range accepted {
		isAccepted[conntrack.Connection{Protocol: c.Protocol, From: c.To, To: c.From}] = true
	}
	return isAccepted, err
}
