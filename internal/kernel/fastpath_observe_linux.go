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

// observe adds the fast paths to a picture of the host that has its forwarding tables.
func (f *fastPaths) observe(ctx context.Context, conn *rtnl.Conn, p *picture) error {
	qdiscs, err := conn.Blocks(ctx)
	if err != nil {
		return err
	}
	entries, running, err := f.read(ctx, conn, p.links)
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
			found.Damaged = found.Damaged || !attached || !running.learner || isPort && !running.forwarder
		} else if !has || !isPort && link.Kind != string(netstate.Bridge) {
			continue
		}
		part := p.part(p.owners[index])
		part.FastPaths = append(part.FastPaths, found)
	}
	return nil
}

// programs says which of the table's programs are in their blocks.
type programs struct{ learner, forwarder bool }

// read returns the entries by link, and prunes those of links that no longer exist, which nobody could name to remove them.
func (f *fastPaths) read(ctx context.Context, conn *rtnl.Conn, known map[int]rtnl.Link) (map[int][]fastpath.Entry, programs, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.find(ctx, conn); err != nil || f.table == nil {
		return nil, programs{}, err
	}
	blocks := f.blocks(rtnl.Link{})
	learner, err := conn.Program(ctx, blocks.Egress, fastpath.Version)
	if err != nil {
		return nil, programs{}, err
	}
	forwarder, err := conn.Program(ctx, blocks.Ingress, fastpath.Version)
	if err != nil {
		return nil, programs{}, err
	}
	entries, err := f.table.All()
	if err != nil {
		return nil, programs{}, err
	}
	return entries, programs{learner == f.table.Learner().ID, f.table.Uses(forwarder)}, f.prune(ctx, conn, entries, known)
}

func (f *fastPaths) prune(ctx context.Context, conn *rtnl.Conn, entries map[int][]fastpath.Entry, known map[int]rtnl.Link) error {
	stale := maps.Clone(entries)
	if maps.DeleteFunc(stale, func(index int, _ []fastpath.Entry) bool { return known[index].Index != 0 }); len(stale) == 0 {
		return nil
	}
	links, err := conn.Links(ctx) // some may be newer than those that are known
	if err != nil {
		return err
	}
	for _, link := range links {
		delete(stale, link.Index)
	}
	return f.table.Delete(slices.Concat(slices.Collect(maps.Values(stale))...)...)
}

// fastPath describes a link by its entries. It is damaged unless they are exactly those that the description leads to.
func (p *picture) fastPath(link rtnl.Link, entries []fastpath.Entry) netstate.FastPath {
	out, bridge := netstate.FastPath{Link: link.Name}, 0
	there := make(map[fastpath.Entry]bool, len(entries))
	for _, e := range entries {
		if there[e] = true; e.Receiver {
			continue
		}
		bridge, out.Bridge, out.MAC, out.TCPOnly, out.Direct = e.Bridge, p.links[e.Bridge].Name, e.MAC, e.TCPOnly, e.Direct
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
	out.Damaged = out.Direct && hasQueue(link) || bridge != 0 && out.Bridge == "" ||
		len(want) != len(there) || slices.ContainsFunc(want, func(e fastpath.Entry) bool { return !there[e] })
	return out
}

// switched notes that links with open connections have entered or left the fast path. With br_netfilter, conntrack has seen only
// a part of those connections, and would take the rest for invalid or never see them end. The caller holds fastPaths.mu,
// so that forgetNeighbours finds a link that has just left either in the table or here.
func (c *connections) switched(entries []fastpath.Entry) {
	c.order(nil, func() { c.changedPath = append(c.changedPath, entries...) }, len(entries))
}

// pendingSwitches returns the entries that were noted after the worker took its current batch.
func (c *connections) pendingSwitches() []fastpath.Entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.changedPath)
}

// forgetNeighbours deletes the conntrack entries between the members of the bridges that the switched entries are of.
func (f *fastPaths) forgetNeighbours(ctx context.Context, tracker *conntrack.Conn, switched []fastpath.Entry) error {
	s, err := f.h.space("")
	if err != nil {
		return err
	}
	defer s.release()
	var members map[int][]fastpath.Entry
	if f.mu.Lock(); f.table != nil {
		members, err = f.table.All()
	}
	// A link of the next batch counts as a member. By then, this batch's links are neither members nor switched.
	pending := f.h.firewall.connections.pendingSwitches()
	if f.mu.Unlock(); err != nil {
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
