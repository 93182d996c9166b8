package kernel

import (
	"bytes"
	"context"
	"maps"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// drift returns the space-separated names of the attributes that another program has changed on one of our host links.
// It checks only the attributes that we always set to a fixed value.
func (h *host) drift(link rtnl.Link) string {
	names := strings.Fields(link.Drift + " " + link.PortDrift)
	if h.leftGroup(link) {
		names = append(names, "group")
	}
	return strings.Join(names, " ")
}

// leftGroup reports whether a link was created in our interface group and is now in a different group. The peer end of
// a veth pair and adopted links were never in our group.
func (h *host) leftGroup(link rtnl.Link) bool {
	_, ours := h.owner(link)
	isPeer := link.Kind == string(netstate.Veth) && link.Master == 0
	return ours && link.Group != h.group && h.adoptedName(link) == "" && !isPeer
}

// undoDrift resets the link attributes that another program has changed (see host.drift). It skips bridge port
// attributes, because every update of the link sets those anyway.
func (a *applier) undoDrift(c netstate.Change, existing rtnl.Link, want netstate.Link) {
	if _, ours := a.h.owner(existing); !ours || a.space.name != "" || want.Kind == netstate.Adopted {
		return
	}
	if existing.Drift != "" {
		a.add(step{change: c, request: rtnl.ResetOptions(existing)}, false)
	}
	existing.Master = a.known[a.key(want.Master)].Index
	if a.h.leftGroup(existing) {
		a.add(step{change: c, request: rtnl.SetLinkGroup(existing.Index, a.h.group)}, false)
	}
}

// linkTracker detects changes that other programs make to our host links. It starts to track a link when the link comes
// up. We finish configuring a link before we bring it up, so our own changes do not trigger a repair.
type linkTracker struct {
	h     *host
	links map[int]rtnl.Link // by index
	// parents holds other programs' links that are up, by index. Any of them may be the parent of a macvlan or ipvlan
	// network.
	parents map[int]parentState
	// lost collects the owners (networks and endpoints) whose links were changed or deleted, and so need a repair.
	lost map[string]bool
	// unhooked collects the links that may have lost the fast path's qdisc or programs, by index.
	unhooked map[int]rtnl.Link
}

// scan reads all host links and compares them with the tracked ones. It runs at startup, and after netlink events were
// dropped.
func (t *linkTracker) scan(ctx context.Context) error {
	s, err := t.h.space("")
	if err != nil {
		return err
	}
	defer s.release()
	links, err := s.conn.Links(ctx)
	if err != nil {
		return err
	}
	present := make(map[int]bool, len(links))
	for _, link := range links {
		present[link.Index] = true
		t.follow(rtnl.LinkEvent{Index: link.Index, Link: &link})
	}
	for index := range t.links {
		if !present[index] {
			t.follow(rtnl.LinkEvent{Index: index, Deleted: true})
		}
	}
	maps.DeleteFunc(t.parents, func(index int, _ parentState) bool { return !present[index] })
	return nil
}

// parentState holds the attributes that decide whether a link can be a network's parent.
type parentState struct {
	name        string
	mtu, master int
}

// followParent reports when another program's link may have become usable as a macvlan or ipvlan parent. We need to know,
// because the kernel deletes such links along with their parent, and sends no event for them in the host's namespace. A
// parent counts only once it is up, or our repair would bring it up while its owner is still renaming or configuring it.
func (t *linkTracker) followParent(e rtnl.LinkEvent) {
	if e.Deleted || (e.Link != nil && !e.Link.Up) {
		delete(t.parents, e.Index)
		return
	}
	if e.Link == nil {
		return
	}
	is := parentState{e.Link.Name, e.Link.MTU, e.Link.Master}
	if _, ours := t.h.owner(*e.Link); !ours && t.parents[e.Index] != is {
		t.parents[e.Index], t.lost["link/"+is.name] = is, true
	}
}

// followHooks handles the deletion of a fast path qdisc or filter. It adds the affected links to t.unhooked.
func (t *linkTracker) followHooks(e rtnl.LinkEvent) {
	if ours := t.h.fastPaths.blocks(rtnl.Link{}); e.Block == ours.Ingress || e.Block == ours.Egress {
		maps.Copy(t.unhooked, t.links)
	} else if link, tracked := t.links[e.Index]; tracked {
		t.unhooked[e.Index] = link
	}
}

// yield disables the eBPF fast path for the links that have lost their tc qdisc or filter. If that fails, it requests a
// repair.
func (t *linkTracker) yield(ctx context.Context) {
	if len(t.unhooked) > 0 && t.h.fastPaths.yield(ctx, t.unhooked) != nil {
		t.lost[""] = true
	}
	clear(t.unhooked)
}

func (t *linkTracker) follow(e rtnl.LinkEvent) {
	if e.Unhooked || e.Block != 0 {
		t.followHooks(e)
		return
	}
	t.followParent(e)
	was, tracked := t.links[e.Index]
	is := was
	if e.Link != nil {
		is = *e.Link
		is.Settings = nil
	} else if e.Port != nil {
		is.SetPort(e.Port)
	}
	if !e.Deleted && t.h.isUnchecked(was, is) {
		t.h.notePorts(nft.PortsUnchecked)
	}
	if tracked && (damages(e, was) || !sameAttributes(was, is)) {
		owner, _ := t.h.owner(was)
		t.lost[owner] = true
	}
	// Update the tracked copy of the link. If another program has overwritten the link's alias, keep the old copy,
	// because its alias still names the link's owner.
	owner, _ := t.h.owner(is)
	if e.Deleted || !is.Up {
		delete(t.links, e.Index)
	} else if owner != "" {
		t.links[e.Index] = is
	}
}

// damages reports whether an event means that one of our links needs a repair, even if the link's attributes look right.
func damages(e rtnl.LinkEvent, was rtnl.Link) bool {
	// A new qdisc needs a repair in two cases. The first is that it replaces our bandwidth limit. The second is that
	// the link is a bridge or its port, because the eBPF fast path must then stop bypassing the qdisc.
	isPort := was.Kind == string(netstate.Veth) && was.Master != 0
	requeued := e.Queue && (was.Queue == bucketKind || isPort || was.Kind == string(netstate.Bridge))
	unpinned := e.Unpinned && isPort
	return e.Deleted || e.ReversePath || requeued || unpinned
}

func sameAttributes(a, b rtnl.Link) bool {
	return a.Name == b.Name && a.Alias == b.Alias && a.Group == b.Group && a.Up == b.Up && a.Master == b.Master &&
		a.MTU == b.MTU && bytes.Equal(a.MAC, b.MAC) && a.NoIPv6 == b.NoIPv6 && a.Mode == b.Mode && a.Flag == b.Flag &&
		a.Tunnel == b.Tunnel && a.Port == b.Port && a.Drift == b.Drift && a.PortDrift == b.PortDrift
}
