package kernel

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/kernel/conntrack"
	"github.com/docker/libnetwork/internal/kernel/fastpath"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// observe reads each link's fast path state from the kernel and adds it to p, which must already hold the FDB entries.
func (f *fastPaths) observe(ctx context.Context, conn *rtnl.Conn, p *picture) error {
	qdiscs, err := conn.Blocks(ctx)
	if err != nil {
		return err
	}
	entries, running, err := f.read(ctx, conn, p.links)
	if err != nil {
		return err
	}
	aging, err := agingPorts(ctx, conn, entries)
	if err != nil {
		return err
	}
	for _, index := range slices.Sorted(maps.Keys(p.links)) {
		link, own := p.links[index], entries[index]
		blocks, has := qdiscs[index]
		attached, isPort := blocks == f.blocks(link), link.Master != 0 && p.owners[index] != ""
		found := netstate.FastPath{Link: link.Name, Blocked: true}
		if attached || len(own) > 0 {
			found = p.fastPath(link, own)
			found.Aging = aging[index]
			programsRun := attached && running.learner && (!isPort || running.forwarder)
			found.Damaged = found.Damaged || !programsRun
		} else if !has || (!isPort && link.Kind != string(netstate.Bridge)) {
			continue
		}
		part := p.part(p.owners[index])
		part.FastPaths = append(part.FastPaths, found)
	}
	return nil
}

// agingPorts reports, for each bridge port on the fast path, whether its container's MAC address lacks a static FDB
// entry.
func agingPorts(ctx context.Context, conn *rtnl.Conn, entries map[int][]fastpath.Entry) (map[int]bool, error) {
	var ports []int
	var requests []rtnl.Request
	pinned := make([]bool, len(entries))
	for port, own := range entries {
		if e := own[0]; e.Address.IsValid() && !e.MAC.IsZero() {
			requests = append(requests, rtnl.GetPinned(port, e.MAC, &pinned[len(ports)]))
			ports = append(ports, port)
		}
	}
	_, err := conn.ExecuteAll(ctx, requests...) // a failed lookup means that there is no entry
	aging := make(map[int]bool, len(ports))
	for i, port := range ports {
		aging[port] = !pinned[i]
	}
	return aging, err
}

// programs records which of the fast path's eBPF programs are attached to their tc blocks.
type programs struct{ learner, forwarder bool }

// read returns the fast path table's entries by link index, and which programs are attached. It also deletes the
// entries of links that no longer exist, because nothing else would.
func (f *fastPaths) read(ctx context.Context, conn *rtnl.Conn, known map[int]rtnl.Link) (map[int][]fastpath.Entry, programs, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.find(ctx, conn); err != nil || f.table == nil {
		return nil, programs{}, err
	}
	running, err := f.running(ctx, conn)
	if err != nil {
		return nil, programs{}, err
	}
	entries, err := f.table.All()
	if err != nil {
		return nil, programs{}, err
	}
	return entries, running, f.prune(ctx, conn, entries, known)
}

// running reports which programs are attached. The caller holds mu, and f.table must not be nil.
func (f *fastPaths) running(ctx context.Context, conn *rtnl.Conn) (programs, error) {
	blocks := f.blocks(rtnl.Link{})
	learner, err := conn.Program(ctx, blocks.Egress, fastpath.Version)
	if err != nil {
		return programs{}, err
	}
	forwarder, err := conn.Program(ctx, blocks.Ingress, fastpath.Version)
	return programs{learner == f.table.Learner().ID, f.table.Uses(forwarder)}, err
}

// yield takes a link off the fast path if another program has deleted the link's qdisc or tc filter. If the link stayed
// on, only one direction of its connections would bypass conntrack, and conntrack would treat the other direction as
// invalid. The qdisc is not restored here, because the other program is probably about to add its own. A later repair
// restores the qdisc.
func (f *fastPaths) yield(ctx context.Context, links map[int]rtnl.Link) error {
	s, err := f.h.space("")
	if err != nil {
		return err
	}
	defer s.release()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.table == nil {
		return nil
	}
	entries, err := f.table.All()
	maps.DeleteFunc(entries, func(index int, _ []fastpath.Entry) bool { return links[index].Index == 0 })
	if err != nil || len(entries) == 0 {
		return err // if the links have no map entries, we took them off the fast path and removed the qdisc ourselves
	}
	qdiscs, err := s.conn.Blocks(ctx)
	if err != nil {
		return err
	}
	running, err := f.running(ctx, s.conn)
	if err != nil {
		return err
	}
	var left []fastpath.Entry
	for index, own := range entries {
		if want := f.blocks(links[index]); qdiscs[index] != want || !running.learner || (want.Ingress != 0 && !running.forwarder) {
			f.h.log.Info("another program has removed a link's qdisc or tc filter; it takes the full path", "link", links[index].Name)
			left = append(left, own...)
		}
	}
	defer f.h.firewall.connections.switched(left)
	defer f.h.flowCache.invalidate()
	return f.table.Delete(left...)
}

func (f *fastPaths) prune(ctx context.Context, conn *rtnl.Conn, entries map[int][]fastpath.Entry, known map[int]rtnl.Link) error {
	stale := maps.Clone(entries)
	maps.DeleteFunc(stale, func(index int, _ []fastpath.Entry) bool { return known[index].Index != 0 })
	if len(stale) == 0 {
		return nil
	}
	links, err := conn.Links(ctx) // links may have been created since known was read
	if err != nil {
		return err
	}
	for _, link := range links {
		delete(stale, link.Index)
	}
	return f.table.Delete(slices.Concat(slices.Collect(maps.Values(stale))...)...)
}

// fastPath reconstructs a link's netstate.FastPath from the link's entries in the BPF map. If those entries are
// incomplete or inconsistent, it sets the result's Damaged field.
func (p *picture) fastPath(link rtnl.Link, entries []fastpath.Entry) netstate.FastPath {
	out, bridge := netstate.FastPath{Link: link.Name}, 0
	there := make(map[fastpath.Entry]bool, len(entries))
	for _, e := range entries {
		there[e] = true
		if e.Receiver {
			continue
		}
		bridge, out.Bridge = e.Bridge, p.links[e.Bridge].Name
		if !e.MAC.IsZero() {
			out.MAC, out.TCPOnly, out.Direct = e.MAC, e.TCPOnly, e.Direct
		}
		if e.Address.IsValid() {
			out.Addresses = append(out.Addresses, e.Address)
		}
	}
	slices.SortFunc(out.Addresses, netip.Addr.Compare)
	want := fastpath.Entries(out, link.Index, bridge)
	for _, to := range p.part(p.owners[link.Index]).Forwards {
		if to.Link == link.Name && !to.MAC.IsZero() {
			want = append(want, fastpath.Remote(to.MAC, link.Index, bridge))
		}
	}
	bypassesQueue, bridgeGone := out.Direct && hasQueue(link), bridge != 0 && out.Bridge == ""
	out.Damaged = bypassesQueue || bridgeGone || len(want) != len(there) || slices.ContainsFunc(want, func(e fastpath.Entry) bool { return !there[e] })
	return out
}

// switched queues the deletion of conntrack entries for links on which the fast path was just enabled or disabled. Open
// connections on those links switch between the fast path and the bridge. With br_netfilter, conntrack then sees only
// some of their packets. Without the deletion, conntrack would treat later packets as invalid, or never see the
// connections end.
//
// The caller holds fastPaths.mu. The lock ensures that forgetNeighbours finds each link in the BPF map or in the queue.
func (c *connections) switched(entries []fastpath.Entry) {
	c.order(nil, func() { c.changedPath = append(c.changedPath, entries...) }, len(entries))
}

// pendingSwitches returns the BPF map entries of the links that are queued for the next batch of conntrack deletions. A
// link is queued when its fast path is enabled or disabled.
func (c *connections) pendingSwitches() []fastpath.Entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.changedPath)
}

// forgetNeighbours deletes the conntrack entries of connections between containers on the same bridge. It covers the
// bridges of the links in switched, on which the fast path was enabled or disabled.
func (f *fastPaths) forgetNeighbours(ctx context.Context, tracker *conntrack.Conn, switched []fastpath.Entry) error {
	s, err := f.h.space("")
	if err != nil {
		return err
	}
	defer s.release()
	var members map[int][]fastpath.Entry
	f.mu.Lock()
	if f.table != nil {
		members, err = f.table.All()
	}
	// Also include the links that are queued for the next batch of conntrack deletions. A connection may run between
	// link A of this batch and link B of the next. The next batch could miss that connection, because by then A may be
	// in neither the BPF map nor the queue.
	pending := f.h.firewall.connections.pendingSwitches()
	f.mu.Unlock()
	if err != nil {
		return err
	}
	remote, err := s.conn.Neighbors(ctx)
	bridges, groups := make(map[int]bool), make(map[netip.Addr]int)
	for _, e := range switched {
		bridges[e.Link], bridges[e.Bridge] = true, true
	}
	for _, e := range slices.Concat(append(slices.Collect(maps.Values(members)), switched, pending)...) {
		if e.Receiver && e.Address.IsValid() && bridges[e.Bridge] {
			groups[e.Address] = e.Bridge
		}
	}
	for _, n := range remote {
		if n.Protocol == rtnl.Protocol && bridges[n.Link] {
			groups[n.IP] = n.Link
		}
	}
	if err == nil {
		_, err = tracker.Between(ctx, groups)
	}
	return err
}
