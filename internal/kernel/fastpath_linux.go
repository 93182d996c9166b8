package kernel

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/fastpath"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// fastPaths manages the host's eBPF fast path, which forwards frames directly between bridge ports. The eBPF programs
// are attached to two shared tc blocks, ingress and egress. Each port's clsact qdisc uses both blocks. The bridge
// itself uses the egress block, which also keeps the BPF map alive with no ports and no running daemon.
type fastPaths struct {
	h *host

	mu sync.Mutex // guards the fields below; held for a few system calls at most
	// table is the fast path's BPF map. It is nil until an existing one is found or a new one is created.
	table *fastpath.Table
	// looked is true once the kernel has been searched for a fast path BPF map that an earlier process left behind.
	looked bool
	// unable is the reason why this host cannot use the fast path, once that is known.
	unable error
	// countsDirect reports whether the kernel includes packets delivered by bpf_redirect_peer in the link's statistics.
	countsDirect func() bool
}

// blocks returns the shared tc blocks that a link should have. Their indexes are derived from the instance name.
func (f *fastPaths) blocks(link rtnl.Link) rtnl.Blocks {
	if link.Kind == string(netstate.Bridge) {
		return rtnl.Blocks{Egress: f.h.group}
	}
	return rtnl.Blocks{Ingress: f.h.group + 1, Egress: f.h.group}
}

// find opens the fast path's BPF map if an earlier process left one in the kernel. The caller holds mu.
func (f *fastPaths) find(ctx context.Context, conn *rtnl.Conn) error {
	if f.looked {
		return nil
	}
	for _, version := range fastpath.Versions() {
		id, err := conn.Program(ctx, f.h.group, version)
		if err != nil && !errors.Is(err, unix.EOPNOTSUPP) {
			return err
		}
		if id == 0 {
			continue
		}
		if f.table, err = fastpath.Open(id); err == nil && version != fastpath.Version {
			err = f.upgrade(ctx, conn)
		}
		if err != nil {
			f.h.log.Warn("cannot take over the fast path of an earlier process; replacing it", "error", err)
		}
		break
	}
	f.looked = true
	return nil
}

// upgrade replaces the programs of an earlier release, which use the same maps, in one step for all ports. The learner
// comes last, because its name tells the next process that the upgrade is done. The caller holds mu.
func (f *fastPaths) upgrade(ctx context.Context, conn *rtnl.Conn) error {
	if err := f.table.Reload(); err != nil {
		f.table.Close()
		f.table = nil
		return err
	}
	qdiscs, err := conn.Blocks(ctx)
	if err != nil {
		return err
	}
	blocks := f.blocks(rtnl.Link{})
	var requests []rtnl.Request
	if slices.Contains(slices.Collect(maps.Values(qdiscs)), blocks) { // without a port there is no ingress block
		forwarder, err := f.table.Forwarder(func() (uint32, error) { return 0, nil })
		if err != nil {
			return err
		}
		requests = append(requests, rtnl.SetProgram(blocks.Ingress, forwarder.FD, fastpath.Version))
	}
	return conn.Execute(ctx, append(requests, rtnl.SetProgram(blocks.Egress, f.table.Learner().FD, fastpath.Version))...)
}

// newCache loads a flow cache that shares the fast path's maps.
func (f *fastPaths) newCache(ctx context.Context, conn *rtnl.Conn, options fastpath.CacheOptions) (*fastpath.Cache, error) {
	f.mu.Lock()
	err := f.prepare(ctx, conn)
	var shared fastpath.Maps
	if err = errors.Join(err, f.unable); err == nil {
		shared = f.table.Maps()
	}
	f.mu.Unlock()
	if err != nil {
		return nil, err
	}
	return fastpath.NewCache(shared, options) // without the lock, which every container's start needs
}

// prepare finds or creates the fast path's BPF map, unless the host does not support the fast path. The caller holds
// mu.
func (f *fastPaths) prepare(ctx context.Context, conn *rtnl.Conn) error {
	if err := f.find(ctx, conn); err != nil || f.table != nil || f.unable != nil {
		return err
	}
	var err error
	if f.table, err = fastpath.New(); err != nil {
		f.giveUp(err)
	}
	return nil
}

func (f *fastPaths) giveUp(err error) {
	rights := "root"
	if !atLeast(Release(), "5.11") {
		rights = "Linux 5.10, root, CAP_SYS_RESOURCE or an unlimited RLIMIT_MEMLOCK"
	}
	f.unable = cnm.E("fast path", cnm.Unsupported,
		fmt.Errorf("it needs %s, CONFIG_BPF_SYSCALL, CONFIG_NET_CLS_BPF and CONFIG_NET_SCH_INGRESS: %w", rights, err))
	f.h.log.Debug("all packets take the full path", "reason", f.unable)
}

// available returns nil if the host supports the fast path, and otherwise an error that says why not.
func (f *fastPaths) available() error {
	s, err := f.h.space("")
	if err != nil {
		return err
	}
	defer s.release()
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.prepare(context.Background(), s.conn); err != nil {
		return err
	}
	return f.unable
}

func (f *fastPaths) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.table != nil {
		f.table.Close()
	}
	f.table, f.looked, f.unable = nil, true, cnm.E("", cnm.Unavailable, errors.New("the host is closed"))
}

// applyFastPath adds, updates or removes a link's fast path.
func (a *applier) applyFastPath(c netstate.Change, want netstate.FastPath) error {
	if err := a.lookUp(slices.DeleteFunc([]string{want.Link, want.Bridge}, func(name string) bool {
		_, known := a.known[a.key(name)]
		return known || name == ""
	})); err != nil {
		return err
	}
	link, bridge := a.known[a.key(want.Link)], a.known[a.key(want.Bridge)]
	if c.Verb == netstate.Remove {
		return a.removeFastPath(c, want, link, bridge)
	}
	if link.Index == 0 || (want.Bridge != "" && bridge.Index == 0) {
		return nil // the link is gone; the repair that re-creates it adds its fast path
	}
	newPort := !link.Up && link.Kind == string(netstate.Veth)
	if !newPort {
		if err := a.flush(); err != nil {
			return err
		}
	}
	f := &a.h.fastPaths
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.prepare(a.ctx, a.space.conn); err != nil || f.unable != nil {
		return err
	}
	want.Direct = want.Direct && a.maySkipQueue(link)
	entries := fastpath.Entries(want, link.Index, bridge.Index)
	if want.Bridge != "" && !want.MAC.IsZero() { // add a static FDB entry (see netstate.FastPath.Aging); if that fails, a later repair retries
		a.add(step{change: c, request: rtnl.PinMAC(link.Index, want.MAC), tolerate: func(error) bool { return true }}, false)
	}
	if c.Verb == netstate.Update {
		if _, member := f.table.Find(entries[0]); !member {
			return nil
		}
		return f.table.Put(entries...)
	}
	requests, err := f.attachment(a.ctx, a.space.conn, link)
	if err != nil {
		return err
	}
	if !newPort {
		return a.addToLink(requests, entries, link, bridge)
	}
	// Attach the eBPF programs in the same netlink datagram that brings the port up, and ignore errors. If attaching
	// fails, the port's traffic goes through the bridge and firewall as usual until a repair tries again.
	for _, r := range requests {
		a.add(step{change: c, request: r, tolerate: func(error) bool { return true }}, false)
	}
	return f.put(entries)
}

// maySkipQueue reports whether frames may bypass a link's transmit queue. They may not on an adopted bridge, because its
// queue belongs to the operator.
func (a *applier) maySkipQueue(link rtnl.Link) bool {
	if link.Kind == string(netstate.Bridge) {
		return !hasQueue(link) && !a.isForeign(link)
	}
	return !hasQueue(link) && a.h.fastPaths.countsDirect()
}

// hasQueue reports whether a link has a root qdisc, which a veth or bridge lacks by default.
func hasQueue(link rtnl.Link) bool { return link.Queue != "noqueue" && link.Queue != "noop" }

// addToLink enables the fast path on an existing link, which may already have a qdisc, FDB entries and open
// connections.
func (a *applier) addToLink(requests []rtnl.Request, entries []fastpath.Entry, link, bridge rtnl.Link) error {
	f := &a.h.fastPaths
	if attached, err := f.attach(a.ctx, a.space.conn, link, requests); err != nil || !attached {
		return err
	}
	if link.Kind == string(netstate.VXLAN) {
		forwards, err := a.space.conn.Forwards(a.ctx, link.Index)
		if err != nil {
			return err
		}
		for _, to := range forwards {
			if !to.MAC.IsZero() {
				entries = append(entries, fastpath.Remote(to.MAC, link.Index, bridge.Index))
			}
		}
	}
	if link.Up {
		defer a.h.firewall.connections.switched(entries)
	}
	return f.put(entries)
}

// put adds the entries to the fast path table. If the table is full, it adds none of them.
func (f *fastPaths) put(entries []fastpath.Entry) error {
	if err := f.table.Put(entries...); !errors.Is(err, unix.E2BIG) {
		return err
	}
	return f.table.Delete(entries...)
}

// attachment returns the netlink requests that add a clsact qdisc to a link and attach the fast path's programs to the
// qdisc's tc blocks. The programs are always attached, because that is cheaper than checking whether they already are.
func (f *fastPaths) attachment(ctx context.Context, conn *rtnl.Conn, link rtnl.Link) ([]rtnl.Request, error) {
	blocks := f.blocks(link)
	out := []rtnl.Request{rtnl.AddBlocks(link.Index, blocks), rtnl.SetProgram(blocks.Egress, f.table.Learner().FD, fastpath.Version)}
	if blocks.Ingress == 0 {
		return out, nil
	}
	forwarder, err := f.table.Forwarder(func() (uint32, error) { return conn.Program(ctx, blocks.Ingress, fastpath.Version) })
	return append(out, rtnl.SetProgram(blocks.Ingress, forwarder.FD, fastpath.Version)), err
}

// attach sends the netlink requests that attach the fast path's eBPF programs to a link. It reports false if the kernel
// lacks support, or if other software has already installed a conflicting qdisc on the link.
func (f *fastPaths) attach(ctx context.Context, conn *rtnl.Conn, link rtnl.Link, requests []rtnl.Request) (attached bool, err error) {
	if err = conn.Execute(ctx, requests[0]); errors.Is(err, unix.EEXIST) {
		var all map[int]rtnl.Blocks
		if all, err = conn.Blocks(ctx); err != nil || all[link.Index] != f.blocks(link) {
			return false, err
		}
	}
	if err == nil {
		err = conn.Execute(ctx, requests[1:]...)
	}
	switch {
	case errors.Is(err, unix.ENODEV):
		return false, nil
	case errors.Is(err, unix.ENOENT), errors.Is(err, unix.EOPNOTSUPP):
		f.giveUp(err)
		_ = conn.Execute(ctx, rtnl.RemoveBlocks(link.Index)) // the qdisc may not exist
		return false, nil
	}
	return err == nil, err
}

// removeFastPath deletes a link's table entries, even if the link is gone. It also deletes the qdisc, unless the link
// is about to be deleted.
func (a *applier) removeFastPath(c netstate.Change, have netstate.FastPath, link, bridge rtnl.Link) error {
	gone := link.Index == 0 || (a.deletes(have.Link) && (have.Bridge != "" || !a.isForeign(link)))
	f := &a.h.fastPaths
	f.mu.Lock()
	entries, err := f.remove(a.ctx, a.space.conn, have, link.Index, bridge.Index)
	if err == nil && !gone {
		a.h.firewall.connections.switched(entries)
	}
	f.mu.Unlock()
	a.h.flowCache.invalidate()
	if err != nil || gone {
		return err
	}
	if a.blocks == nil {
		if a.blocks, err = a.space.conn.Blocks(a.ctx); err != nil {
			return err
		}
	}
	if a.blocks[link.Index] == a.h.fastPaths.blocks(link) {
		a.add(step{change: c, request: rtnl.RemoveBlocks(link.Index), tolerate: notThere}, false)
	}
	return nil
}

// isForeign reports whether a link belongs to another program, as a pre-existing bridge does. A netstate.Delete change
// does not delete such a link.
func (a *applier) isForeign(link rtnl.Link) bool {
	_, ours := a.h.owner(link)
	return !ours
}

// deletes reports whether the current Apply call deletes the named link in the host's namespace.
func (a *applier) deletes(name string) bool {
	if a.deleted == nil {
		a.deleted = make(map[string]bool)
		for _, c := range a.all {
			if c.Verb == netstate.Delete && c.Namespace == "" {
				a.deleted[netstate.LinkOf(c.Object)] = true
			}
		}
	}
	return a.deleted[name]
}

// remove deletes a link's fast path table entries and returns them. If the link's or bridge's index is unknown (zero),
// some entries may remain until [fastPaths.prune] deletes them. The caller holds mu.
func (f *fastPaths) remove(ctx context.Context, conn *rtnl.Conn, have netstate.FastPath, link, bridge int) ([]fastpath.Entry, error) {
	if err := f.find(ctx, conn); err != nil || f.table == nil {
		return nil, err
	}
	entries := fastpath.Entries(have, link, bridge)
	if last := entries[len(entries)-1]; link == 0 && last.Receiver { // the port was deleted with its container
		if found, there := f.table.Find(last); there {
			entries = fastpath.Entries(have, found.Link, bridge)
		}
	} else if have.Damaged || len(have.Addresses) == 0 || (have.Bridge != "" && bridge == 0) {
		all, err := f.table.All()
		if err != nil {
			return nil, err
		}
		entries = all[link]
	}
	return entries, f.table.Delete(entries...)
}

// followForward mirrors a change to a tunnel's FDB in the fast path table, if the tunnel is on the fast path.
func (a *applier) followForward(verb netstate.Verb, tunnel rtnl.Link, mac netstate.MAC) error {
	f := &a.h.fastPaths
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.find(a.ctx, a.space.conn); err != nil || f.table == nil || mac.IsZero() {
		return err
	}
	own, member := f.table.Find(fastpath.Entry{Link: tunnel.Index})
	if !member {
		return nil
	}
	if verb == netstate.Remove {
		return f.table.Delete(fastpath.Remote(mac, own.Link, own.Bridge))
	}
	return f.put([]fastpath.Entry{fastpath.Remote(mac, own.Link, own.Bridge)})
}
