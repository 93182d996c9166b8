package kernel

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/conntrack"
	"github.com/docker/libnetwork/internal/kernel/fastpath"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// connections is a queue of conntrack cleanups. It deletes the entries that become stale when published ports change or
// a container is deleted. Each deletion scans the whole conntrack table, for up to 10 ms, so a background worker
// handles them in batches. A container address is not reused while stale entries still point to it.
type connections struct {
	h *host

	mu             sync.Mutex // guards the fields below
	removed, added []conntrack.Publication
	released       []netip.Addr
	changedPath    []fastpath.Entry
	// gained lists the floating addresses that the host has just taken. gainedMask is netstate.Floating.Mask.
	gained     []netip.Addr
	gainedMask uint32
	// leading is the set of container addresses that stale conntrack entries may still point to.
	leading map[netip.Addr]bool
	// backends is the set of this host's TCP backends of published services. Connections to them have a bit of
	// serviceMask set in their conntrack mark. The map is replaced, never modified.
	backends    map[netip.Addr]bool
	serviceMask uint32
	// idle is closed when the worker exits. It is nil while no worker runs.
	idle chan struct{}
	// unable is set once a deletion has failed because the kernel cannot delete conntrack entries.
	unable bool
	conn   *conntrack.Conn
}

// follow queues the deletion of the conntrack entries that become stale when the changes publish or unpublish ports. A
// published TCP port that moves to another container is an exception: only new connections go there. Established ones
// stay with the old container until they end or it leaves its network, so no client is cut off.
func (c *connections) follow(changes netstate.Changes) {
	moved := taken(changes)
	var removed, added []conntrack.Publication
	for _, change := range changes {
		i, ok := change.Object.(netstate.Intent)
		if !ok || i.Kind != netstate.Publish {
			continue
		}
		p := conntrack.Publication{
			Protocol: uint8(i.Protocol), HostAddr: i.Host, HostPort: i.Port, HostPortEnd: i.PortEnd,
			Target: i.Target, TargetPort: i.TargetPort,
		}
		switch {
		case change.Verb == netstate.Remove:
			if i.Protocol != netstate.TCP || !moved[hostPorts{i.Host, i.Port, i.PortEnd}] {
				removed = append(removed, p)
			}
		case i.Protocol == netstate.UDP:
			// Flows that began before the port was published would never reach the container, so delete them. Only UDP
			// needs this: with other protocols, a client that gets no answer opens a new connection.
			added = append(added, p)
		}
	}
	var targets []netip.Addr
	for _, p := range removed {
		targets = append(targets, p.Target)
	}
	c.order(targets, func() {
		c.removed, c.added = append(c.removed, removed...), append(c.added, added...)
	}, len(removed)+len(added))
}

// followIngress queues the deletion of stale UDP conntrack entries when a published service port gets its first
// backend, or loses a backend. Without the deletion, a client that keeps sending would never be assigned a new backend.
// Entries that lead to a current backend are kept, on this host or on another.
func (c *connections) followIngress(before, after *netstate.Ingress) {
	if after == nil {
		return
	}

	oldPorts := make(map[netip.AddrPort]netstate.IngressPort)
	for _, p := range cmp.Or(before, &netstate.Ingress{}).Ports {
		if p.Protocol == netstate.UDP {
			oldPorts[netip.AddrPortFrom(p.Floating, p.Port)] = p
		}
	}

	var flowsToKeep []conntrack.Publication
	for _, p := range after.Ports {
		old, existed := oldPorts[netip.AddrPortFrom(p.Floating, p.Port)]
		gainsSlots := len(p.IPv4) > len(old.IPv4) || len(p.IPv6) > len(old.IPv6)
		bindingChanged := old.PortEnd != p.PortEnd || !slices.Equal(old.Addresses, p.Addresses)
		admitsNewFlows := gainsSlots || bindingChanged || (old.Closed && !p.Closed)
		losesBackend := slices.ContainsFunc(old.Backends, func(b netstate.IngressBackend) bool {
			return !slices.Contains(p.Backends, b)
		})
		if p.Protocol != netstate.UDP || (!admitsNewFlows && !losesBackend) {
			continue
		}

		kept := keptLocalFlows(p, after.Mask)
		if !existed || !bindingChanged { // otherwise, a forwarded flow may use an address that is no longer published
			kept = append(kept, keptForwardedFlows(p, after.Mask)...)
		}
		for _, flows := range kept {
			if !p.Floating.IsValid() || p.Floating.Is4() == flows.Target.Is4() {
				flowsToKeep = append(flowsToKeep, flows)
			}
		}
	}

	c.order(nil, func() { c.added = replaceQueuedPorts(c.added, flowsToKeep) }, len(flowsToKeep))
}

// keptLocalFlows describes the flows of a service port that lead to a backend on this host, or to the userland proxy at
// a loopback address. Listing both loopback addresses also makes the deletion scan both IP families.
func keptLocalFlows(p netstate.IngressPort, mask uint32) []conntrack.Publication {
	kept := []conntrack.Publication{flowsTo(p, mask, proxyAddress(p, false)), flowsTo(p, mask, proxyAddress(p, true))}
	for _, b := range p.Backends {
		if b.Target.IsValid() {
			kept = append(kept, flowsTo(p, mask, b.Target))
		}
	}

	return kept
}

// keptForwardedFlows describes the flows of a service port that are forwarded to another host with a backend.
func keptForwardedFlows(p netstate.IngressPort, mask uint32) (kept []conntrack.Publication) {
	for _, b := range p.Backends {
		if b.Host != 0 {
			flows := flowsTo(p, mask, proxyAddress(p, b.IPv6)) // the target only selects the IP family
			flows.ForwardMark = nft.ForwardMark(b.Host, mask)
			kept = append(kept, flows)
		}
	}

	return kept
}

func proxyAddress(p netstate.IngressPort, ipv6 bool) netip.AddrPort {
	if ipv6 {
		return netip.AddrPortFrom(netip.IPv6Loopback(), p.Port)
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), p.Port)
}

func flowsTo(p netstate.IngressPort, mask uint32, target netip.AddrPort) conntrack.Publication {
	return conntrack.Publication{
		Protocol:    uint8(p.Protocol),
		HostAddr:    p.Floating,
		HostPort:    p.Port,
		HostPortEnd: p.PortEnd,
		Target:      target.Addr(),
		TargetPort:  target.Port(),
		MarkMask:    mask,
	}
}

// replaceQueuedPorts appends the current backends of some service ports to the queue. It drops the backends that were
// queued earlier for these ports, which would keep the flows of a backend that has left since.
func replaceQueuedPorts(queued, current []conntrack.Publication) []conntrack.Publication {
	portOf := func(p conntrack.Publication) conntrack.Publication {
		return conntrack.Publication{HostAddr: p.HostAddr, HostPort: p.HostPort, HostPortEnd: p.HostPortEnd, MarkMask: p.MarkMask}
	}

	isReplaced := make(map[conntrack.Publication]bool)
	for _, p := range current {
		isReplaced[portOf(p)] = true
	}
	queued = slices.DeleteFunc(queued, func(p conntrack.Publication) bool { return isReplaced[portOf(p)] })

	return append(queued, current...)
}

// hostPorts is a range of TCP host ports that are published together.
type hostPorts struct {
	host       netip.Addr
	first, end uint16
}

// taken returns the TCP host ports that the changes publish.
func taken(changes netstate.Changes) map[hostPorts]bool {
	ports := make(map[hostPorts]bool)
	for _, change := range changes {
		if i, ok := change.Object.(netstate.Intent); ok && change.Verb == netstate.Add && i.Kind == netstate.Publish && i.Protocol == netstate.TCP {
			ports[hostPorts{i.Host, i.Port, i.PortEnd}] = true
		}
	}
	return ports
}

// release queues the deletion of the conntrack entries for the addresses of deleted containers.
func (c *connections) release(addresses []netip.Addr) {
	c.order(addresses, func() { c.released = append(c.released, addresses...) }, len(addresses))
}

// gain queues the deletion of the conntrack entries of flows that reached the host before it had a floating address. NAT
// rules see only a flow's first packet, so a client that keeps sending would otherwise never be served.
func (c *connections) gain(address netip.Addr, mask uint32) {
	c.order(nil, func() { c.gained, c.gainedMask = append(c.gained, address), mask }, 1)
}

// order queues conntrack deletions, and starts the worker goroutine if needed. The "add" callback must append the
// deletions to the queue; it runs with c.mu held. The "count" parameter is the number of deletions; if it is zero,
// order does nothing. The given container addresses cannot be reused until the worker has finished the deletions.
func (c *connections) order(addresses []netip.Addr, add func(), count int) {
	if count == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	add()
	if c.leading == nil {
		c.leading = make(map[netip.Addr]bool)
	}
	for _, a := range addresses {
		c.leading[a] = true
	}
	if c.idle == nil {
		c.idle = make(chan struct{})
		go c.work()
	}
}

// work deletes conntrack entries in batches until the queue is empty.
func (c *connections) work() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.removed)+len(c.added)+len(c.released)+len(c.changedPath)+len(c.gained) > 0 {
		removed, added, released, changedPath := c.removed, c.added, c.released, c.changedPath
		gained, mask := c.gained, c.gainedMask
		c.removed, c.added, c.released, c.changedPath, c.gained = nil, nil, nil, nil, nil
		c.mu.Unlock()
		err := c.forget(removed, added, released)
		if c.conn != nil && len(gained) > 0 {
			_, gainErr := c.conn.Unserved(context.Background(), gained, mask)
			err = errors.Join(err, gainErr)
		}
		if err == nil && len(changedPath) > 0 {
			err = c.h.fastPaths.forgetNeighbours(context.Background(), c.conn, changedPath)
		}
		c.h.flowCache.invalidate()
		c.mu.Lock()
		switch {
		case errors.Is(err, cnm.Unsupported) && c.unable:
			// The kernel cannot delete conntrack entries, and that has already been logged.
		case err != nil:
			c.unable = errors.Is(err, cnm.Unsupported)
			c.h.log.Error("cannot flush conntrack entries; connections to removed or new container ports and addresses may keep their old destination", "error", err)
		}
	}
	clear(c.leading)
	close(c.idle)
	c.idle = nil
}

// forget deletes one batch of conntrack entries. Only the worker calls it.
func (c *connections) forget(removed, added []conntrack.Publication, released []netip.Addr) error {
	ctx := context.Background()
	if c.conn == nil {
		err := c.h.firewall.inside(func() (err error) {
			c.conn, err = conntrack.Dial()
			return err
		})
		if err != nil {
			return err
		}
	}
	_, removeErr := c.conn.Removed(ctx, removed)
	resetErr := c.resetReleased(ctx, released)
	_, releaseErr := c.conn.Released(ctx, released)
	err := errors.Join(removeErr, resetErr, releaseErr)
	if len(added) == 0 {
		return err
	}
	local, localErr := c.local(ctx)
	if localErr != nil {
		return errors.Join(err, localErr)
	}
	_, addErr := c.conn.Added(ctx, added, local)
	return errors.Join(err, addErr)
}

// local returns a function that reports whether an address is the host's.
func (c *connections) local(ctx context.Context) (func(netip.Addr) bool, error) {
	s, err := c.h.space("")
	if err != nil {
		return nil, err
	}
	defer s.release()
	addrs, err := s.conn.Addrs(ctx)
	own := make(map[netip.Addr]bool, len(addrs))
	for _, a := range addrs {
		own[a.Prefix.Addr()] = true
	}
	return func(a netip.Addr) bool { return a.IsLoopback() || own[a] }, err
}

// waitForForgetting delays changes that reuse a container address to which stale conntrack entries still point. It
// blocks until the queued deletions are done. A change reuses an address if it assigns the address or publishes a port
// to it. Without the wait, stale entries would send traffic to the address's new container, and a late deletion would
// cut the port's new connections.
func (c *connections) waitForForgetting(ctx context.Context, changes netstate.Changes) error {
	c.mu.Lock()
	idle := c.idle
	meets := idle != nil && slices.ContainsFunc(changes, func(change netstate.Change) bool {
		switch object := change.Object.(type) {
		case netstate.Addr:
			return change.Verb == netstate.Add && c.leading[object.Prefix.Addr()]
		case netstate.Intent:
			return change.Verb == netstate.Add && object.Kind == netstate.Publish && c.leading[object.Target]
		}
		return false
	})
	c.mu.Unlock()
	if !meets {
		return nil
	}
	select {
	case <-idle:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// wait blocks until all queued conntrack deletions are done. It must be called before the kernel.Host is closed.
func (c *connections) wait() {
	c.mu.Lock()
	idle := c.idle
	c.mu.Unlock()
	if idle != nil {
		<-idle
	}
}

// close waits for queued deletions and closes the conntrack socket. Nothing may be queued afterwards.
func (c *connections) close() {
	c.wait()
	if c.conn != nil {
		// Ignore the error: the socket is idle, so nothing can be lost.
		_ = c.conn.Close()
	}
}
