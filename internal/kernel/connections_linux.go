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
	"github.com/docker/libnetwork/internal/netstate"
)

// connections makes the kernel forget connections that became obsolete when published
// ports changed or a container was deleted. To find them the kernel walks over its whole
// table, for up to 10 ms: so that is done in the background, once for all changes that
// came meanwhile. Until then no container gets an address to which such connections still
// lead.
type connections struct {
	h *host

	mu             sync.Mutex // guards what follows
	removed, added []conntrack.Publication
	released       []netip.Addr
	changedPath    []fastpath.Entry
	// leading holds the addresses to which obsolete connections may still lead.
	leading map[netip.Addr]bool
	// backends are this host's TCP backends of published services, whose connections have a bit of serviceMask in their mark.
	// The map is replaced, never changed.
	backends    map[netip.Addr]bool
	serviceMask uint32
	// idle is closed when the worker has ended; nil while there is none.
	idle chan struct{}
	// unable is set once the kernel was found not to support this.
	unable bool
	conn   *conntrack.Conn
}

// follow notes changes of the packet filter. When a TCP port goes from one container to
// another, new connections go there, and those that the first one has begun to answer go
// on until it is done with them or leaves its network: no client is cut off.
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
			// Clients of other protocols that got no answer begin a new connection.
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

// followIngress deletes the conntrack entries of UDP flows to a published service that do not lead to one of this host's backends,
// when a port gets its first backend or loses one. A client that keeps sending would otherwise never be balanced again. This includes
// flows that this host forwards to others, and flows that others forward to it.
func (c *connections) followIngress(before, after *netstate.Ingress) {
	if after == nil {
		return
	}
	was := make(map[netip.AddrPort]netstate.IngressPort)
	for _, p := range cmp.Or(before, &netstate.Ingress{}).Ports {
		if p.Protocol == netstate.UDP {
			was[netip.AddrPortFrom(p.Floating, p.Port)] = p
		}
	}
	var valid []conntrack.Publication
	for _, p := range after.Ports {
		old := was[netip.AddrPortFrom(p.Floating, p.Port)]
		opens := len(p.IPv4) > len(old.IPv4) || len(p.IPv6) > len(old.IPv6) || old.Closed && !p.Closed || old.PortEnd != p.PortEnd ||
			!slices.Equal(old.Addresses, p.Addresses)
		loses := slices.ContainsFunc(old.Backends, func(b netstate.IngressBackend) bool { return !slices.Contains(p.Backends, b) })
		if p.Protocol != netstate.UDP || !opens && !loses {
			continue
		}
		// Flows to the userland proxy stay, and so each family has a publication.
		targets := []netip.AddrPort{netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), p.Port), netip.AddrPortFrom(netip.IPv6Loopback(), p.Port)}
		for _, b := range p.Backends {
			if b.Target.IsValid() {
				targets = append(targets, b.Target)
			}
		}
		for _, t := range slices.DeleteFunc(targets, func(t netip.AddrPort) bool { return p.Floating.IsValid() && p.Floating.Is4() != t.Addr().Is4() }) {
			valid = append(valid, conntrack.Publication{
				Protocol: uint8(p.Protocol), HostAddr: p.Floating, HostPort: p.Port, HostPortEnd: p.PortEnd, Target: t.Addr(), TargetPort: t.Port(), MarkMask: after.Mask,
			})
		}
	}
	c.order(nil, func() { c.added = append(c.added, valid...) }, len(valid))
}

// hostPorts are TCP ports of the host that are published together.
type hostPorts struct {
	host       netip.Addr
	first, end uint16
}

// taken returns the TCP ports that containers get by the changes.
func taken(changes netstate.Changes) map[hostPorts]bool {
	ports := make(map[hostPorts]bool)
	for _, change := range changes {
		if i, ok := change.Object.(netstate.Intent); ok && change.Verb == netstate.Add && i.Kind == netstate.Publish && i.Protocol == netstate.TCP {
			ports[hostPorts{i.Host, i.Port, i.PortEnd}] = true
		}
	}
	return ports
}

// release notes the addresses of deleted containers.
func (c *connections) release(addresses []netip.Addr) {
	c.order(addresses, func() { c.released = append(c.released, addresses...) }, len(addresses))
}

// order adds connections to be forgotten, and starts the worker if there is none.
// Connections may lead to the addresses until then.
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

// work forgets until there is nothing left to forget.
func (c *connections) work() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.removed)+len(c.added)+len(c.released)+len(c.changedPath) > 0 {
		removed, added, released, changedPath := c.removed, c.added, c.released, c.changedPath
		c.removed, c.added, c.released, c.changedPath = nil, nil, nil, nil
		c.mu.Unlock()
		err := c.forget(removed, added, released)
		if err == nil && len(changedPath) > 0 {
			err = c.h.fastPaths.forgetNeighbours(context.Background(), c.conn, changedPath)
		}
		c.mu.Lock()
		switch {
		case errors.Is(err, cnm.Unsupported) && c.unable:
			// This was logged once.
		case err != nil:
			c.unable = errors.Is(err, cnm.Unsupported)
			c.h.log.Error("cannot flush conntrack entries; connections to removed or new container ports and addresses may keep their old destination", "error", err)
		}
	}
	clear(c.leading)
	close(c.idle)
	c.idle = nil
}

// forget is called by the worker alone.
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

// waitForForgetting waits for pending conntrack deletions if the changes add an address that they concern, or publish a port at
// one. Stale entries would lead to the address's new owner, and a late deletion would cut the port's new connections.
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

// wait returns when all that was ordered is forgotten. That needs the host to be open.
func (c *connections) wait() {
	c.mu.Lock()
	idle := c.idle
	c.mu.Unlock()
	if idle != nil {
		<-idle
	}
}

// close waits for what is under way. Nothing is added any more.
func (c *connections) close() {
	c.wait()
	if c.conn != nil {
		// Closing an idle socket returns no error of interest.
		_ = c.conn.Close()
	}
}
