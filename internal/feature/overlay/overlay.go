// Package overlay is the feature that leads frames to containers on other hosts: for each endpoint that
// another host has in an overlay network, this host has an entry in the tunnel's forwarding table, and one in
// the bridge's table of neighbours, by which it answers when containers ask for the address.
//
// Nothing follows from single messages of other hosts. Each time that their endpoints change, the entries are
// computed anew, and the difference is applied.
package overlay

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/undo"
)

// Options are what the feature works with.
type Options struct {
	Core *core.Core
	// Plan and Network are those of a network's driver.
	Plan    func(*cnm.Network) (cnm.Plan, error)
	Network func(*cnm.Network) ([]netstate.Part, error)
	// Places returns the endpoints that other hosts have in a network, by id; nil before they are known.
	Places func(networkID string) map[string]*cluster.Place
	// Permits returns by which policies of the network the containers at these places may reach those of this host.
	Permits func(n *cnm.Network, places map[string]*cluster.Place) []netstate.Intent
	// Sources returns the addresses by which a host may send that takes frames at this one; nil before they are known.
	Sources func(host netip.Addr) []netip.Addr
	// Live reports whether Places is up to date, and not the last view of an earlier process.
	Live func() bool
	// Applying returns a function to call when there are entries for all endpoints that Places returns now, under the policies of
	// that revision.
	Applying func(networkID string, policies int) (applied func())
	// Connect makes the other hosts of a network reachable, and returns which ones are; nil are all, as where nothing has
	// to be done for that.
	Connect func(context.Context, *cnm.Network) (map[netip.Addr]bool, error)
	// Protect has all that this host sends to others in Channeled networks, and gets from there, encrypted. It is called before
	// entries lead to these hosts.
	Protect func(context.Context, []netip.Addr) error
}

// Feature implements cnm.Feature.
type Feature struct {
	Options

	refreshing sync.Mutex // held from when entries are computed until they are applied

	mu sync.Mutex // guards what follows
	// created are the ids of networks whose tunnel this process has created.
	created map[string]bool
	// entries are what the records of other hosts came to when they were last applied, by network.
	entries map[string]entries
	// left has the hosts that have endpoints in a network, by network; those that have none any more with the time
	// since when. What is sent to a container that has moved from there comes by them, until all senders know.
	left map[string]map[netip.Addr]time.Time
	// protected says that there was a Channeled network when Protect was called last.
	protected bool
}

// entries are those of a network for other hosts, but for its policies.
type entries struct {
	netstate.Part
	// places are the endpoints that the part was made of.
	places map[string]*cluster.Place
}

// relayTime is how long hosts take frames from one that has no endpoints any more.
const relayTime = 30 * time.Second

// New returns the feature. After Start it keeps the machine up to date with other hosts.
func New(options Options) *Feature {
	return &Feature{Options: options, created: make(map[string]bool), entries: make(map[string]entries), left: make(map[string]map[netip.Addr]time.Time)}
}

// Numbers below firstID are left to networks that are made by hand.
const (
	firstID = 1 << 12
	lastID  = cluster.LastNetworkTunnelID
)

// Reserve implements cnm.Feature: it gives a new network the number of its tunnel, which follows from its id.
func (f *Feature) Reserve(_ context.Context, _ *undo.Stack, v *cnm.View, c *cnm.Change) error {
	for _, p := range c.Networks {
		if p.Was != nil || p.Is == nil || p.Is.TunnelID != 0 {
			continue
		}
		plan, err := f.Plan(p.Is)
		if err != nil || !plan.Tunnel {
			continue // the driver's error is returned where addresses are allocated
		}
		taken := func(id int) bool {
			return slices.ContainsFunc(slices.Concat(v.Networks(), v.With(c).Networks()), func(n *cnm.Network) bool { return n != p.Is && n.TunnelID == id })
		}
		if p.Is.TunnelID = plan.TunnelID; p.Is.TunnelID != 0 {
			if taken(p.Is.TunnelID) {
				return cnm.E("", cnm.Exists, fmt.Errorf("tunnel %d: another network uses this VNI; choose another, or omit it", p.Is.TunnelID))
			}
			continue
		}
		sum := sha256.Sum256([]byte(p.Is.ID))
		id := firstID + int(binary.BigEndian.Uint32(sum[:])%(lastID-firstID))
		for taken(id) {
			id = firstID + (id-firstID+1)%(lastID-firstID)
		}
		p.Is.TunnelID = id
	}
	return nil
}

// Parts implements cnm.Feature.
func (f *Feature) Parts(v *cnm.View, c *cnm.Change) ([]netstate.Part, error) {
	var out []netstate.Part
	for _, id := range c.NetworkIDs() {
		if n := v.Network(id); n != nil && n.TunnelID != 0 {
			out = append(out, f.whole(n, f.part(n)))
		}
	}
	return out, nil
}

// part returns the entries of a network that were applied last.
func (f *Feature) part(n *cnm.Network) entries {
	f.mu.Lock()
	defer f.mu.Unlock()
	part, known := f.entries[n.ID]
	if !known {
		return entries{Part: netstate.Part{Owner: n.Owner(), KeepForwards: true}}
	}
	return part
}

// whole returns the entries with what follows from the policies of the network's record.
func (f *Feature) whole(n *cnm.Network, e entries) netstate.Part {
	out := e.Part
	out.Intents = append(slices.Clip(out.Intents), f.Permits(n, e.places)...)
	return out
}

// compute returns the entries for the endpoints that other hosts have now. The order is always the same.
func (f *Feature) compute(n *cnm.Network) (part entries, known bool) {
	places := f.Places(n.ID)
	part.places = places
	links, err := f.Network(n)
	plan, planErr := f.Plan(n)
	if places == nil || err != nil || planErr != nil {
		return part, false
	}
	tunnel, bridge := tunnelOf(links)
	part.Owner = n.Owner()
	hosts := make(map[netip.Addr]bool)
	for _, p := range places {
		if !p.Host.IsValid() || p.MAC.IsZero() {
			continue // it is in no container
		}
		hosts[p.Host] = true
		part.Forwards = append(part.Forwards, netstate.Forward{Link: tunnel, MAC: p.MAC, Host: p.Host})
		for _, address := range p.Addresses {
			part.Neighbors = append(part.Neighbors, netstate.Neighbor{Link: bridge, IP: address, MAC: p.MAC})
		}
	}
	if plan.Multicast {
		for host := range hosts {
			part.Forwards = append(part.Forwards, netstate.Forward{Link: tunnel, Host: host})
		}
	}
	sources := make(map[netip.Addr]bool)
	for host := range hosts {
		all := f.Sources(host)
		if all == nil { // to admit only one key of a host that has two would drop its frames
			return entries{}, false
		}
		for _, source := range all {
			sources[source] = true
		}
	}
	for _, host := range slices.SortedFunc(maps.Keys(f.admitted(n.ID, sources)), netip.Addr.Compare) {
		part.Intents = append(part.Intents, netstate.Intent{Kind: netstate.Admit, Source: host, TunnelID: n.TunnelID})
	}
	slices.SortFunc(part.Forwards, func(a, b netstate.Forward) int {
		return cmp.Or(slices.Compare(a.MAC[:], b.MAC[:]), a.Host.Compare(b.Host))
	})
	slices.SortFunc(part.Neighbors, func(a, b netstate.Neighbor) int {
		return cmp.Or(a.IP.Compare(b.IP), slices.Compare(a.MAC[:], b.MAC[:]))
	})
	return part, true
}

// admitted returns the hosts that have endpoints in a network, and those that had some a while ago.
func (f *Feature) admitted(networkID string, there map[netip.Addr]bool) map[netip.Addr]time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := make(map[netip.Addr]time.Time)
	for host := range there {
		out[host] = time.Time{}
	}
	for host, left := range f.left[networkID] {
		switch now := time.Now(); {
		case there[host]:
		case left.IsZero():
			out[host] = now
			time.AfterFunc(relayTime, func() { f.Changed(networkID) })
		case now.Sub(left) < relayTime:
			out[host] = left
		}
	}
	f.left[networkID] = out
	return out
}

// tunnelOf returns the names of a network's tunnel, and of the bridge that it is a port of.
func tunnelOf(parts []netstate.Part) (tunnel, bridge string) {
	for _, part := range parts {
		for _, link := range part.Links {
			if link.Kind == netstate.VXLAN {
				return link.Name, link.Master
			}
		}
	}
	return "", ""
}

// Follow implements cnm.Feature.
func (f *Feature) Follow(_ context.Context, _ *cnm.View, c *cnm.Change) {
	for _, p := range c.Networks {
		switch {
		case p.Is == nil:
			f.mu.Lock()
			delete(f.entries, p.Was.ID)
			delete(f.left, p.Was.ID)
			delete(f.created, p.Was.ID)
			f.mu.Unlock()
		case p.Is.TunnelID == 0:
		case p.Was == nil || c.Repair: // a link that was made anew knows no hosts
			f.mu.Lock()
			f.created[p.Is.ID] = f.created[p.Is.ID] || slices.ContainsFunc(c.Applied, func(a netstate.Change) bool {
				link, is := a.Object.(netstate.Link)
				return is && a.Verb == netstate.Create && link.Tunnel.ID == p.Is.TunnelID
			})
			f.mu.Unlock()
			f.Changed(p.Is.ID)
		case p.Was.PolicyRevision != p.Is.PolicyRevision: // for other hosts to learn that they are in force
			f.Changed(p.Is.ID)
		}
	}
}

// kind is that of a network's scope in the core's queue.
const kind = "the entries for other hosts"

// Start has the core's queue apply what other hosts change.
func (f *Feature) Start() { f.Core.Queue.HandleTogether(kind, f.apply) }

// Changed is called when other hosts have changed endpoints of a network. It does not wait.
func (f *Feature) Changed(networkID string) { f.Core.Queue.Add(kind, networkID) }

// Busy reports whether a change of other hosts is being applied.
func (f *Feature) Busy() bool { return f.Core.Queue.Busy(kind, "") }

// Applied applies the entries of a network, and returns when the kernel has them.
func (f *Feature) Applied(ctx context.Context, networkID string) error {
	if err := f.refresh(ctx, networkID); !errors.Is(err, errUnknown) {
		return err
	}
	return cnm.E("", cnm.Unavailable, errors.New("the endpoints of other hosts are not known yet"))
}

func (f *Feature) apply(ctx context.Context, ids []string) map[string]error {
	due := make(map[string]bool)
	for _, id := range ids {
		due[id] = true
	}
	// A host that reaches this one takes it for ready: so all networks have their entries before that.
	applied, errs := make(map[string]func()), f.protect(ctx, due)
	for _, id := range ids {
		n := f.Core.View().Network(id)
		if n == nil || n.TunnelID == 0 {
			continue
		}
		if applied[id] = f.Applying(id, n.PolicyRevision); errs[id] == nil {
			errs[id] = f.refresh(ctx, id)
		}
	}
	for id, acknowledge := range applied {
		if errs[id] = cmp.Or(f.connect(ctx, id), errs[id]); errs[id] == nil {
			acknowledge()
		}
	}
	return errs
}

// protect calls Protect with the hosts of all Channeled networks, and returns its error by the networks that are due.
func (f *Feature) protect(ctx context.Context, due map[string]bool) map[string]error {
	errs, hosts := make(map[string]error), make(map[netip.Addr]bool)
	protects := false
	for _, n := range f.Core.View().Networks() {
		if plan, err := f.Plan(n); err != nil || !plan.Channeled {
			continue
		}
		protects = true
		if due[n.ID] {
			errs[n.ID] = nil
			f.compute(n)
		}
		f.mu.Lock()
		for host := range f.left[n.ID] {
			hosts[host] = true
		}
		f.mu.Unlock()
	}
	if !protects && !f.protected {
		return errs
	}
	f.protected = protects
	err := f.Protect(ctx, slices.SortedFunc(maps.Keys(hosts), netip.Addr.Compare))
	for id := range errs {
		errs[id] = err
	}
	return errs
}

var errUnknown = fmt.Errorf("the endpoints of other hosts are not known yet: %w", core.ErrPending)

// connect makes the hosts reachable that have endpoints in a network.
func (f *Feature) connect(ctx context.Context, id string) error {
	n := f.Core.View().Network(id)
	if n == nil || n.TunnelID == 0 {
		return nil
	}
	reached, err := f.Connect(ctx, n)
	if err != nil || reached == nil {
		return err
	}
	for _, p := range f.Places(id) {
		if p.Host.IsValid() && !reached[p.Host] {
			return errUnknown // its record comes
		}
	}
	return nil
}

// Admit brings the entries of all encrypted networks up to date, so that they take frames from all keys that other hosts have
// now. It returns false as long as their endpoints are not known; Connect is called when they are.
func (f *Feature) Admit(ctx context.Context) (known bool, err error) {
	for _, n := range f.Core.View().Networks() {
		if plan, err := f.Plan(n); err != nil || !plan.Encrypted {
			continue
		}
		if err := f.refresh(ctx, n.ID); errors.Is(err, errUnknown) {
			return false, nil
		} else if err != nil {
			return false, err
		}
	}
	return true, nil
}

// refresh replaces the entries of a network by those that follow from what other hosts have now.
func (f *Feature) refresh(ctx context.Context, id string) error {
	f.refreshing.Lock()
	defer f.refreshing.Unlock()
	n := f.Core.View().Network(id)
	if n == nil || n.TunnelID == 0 {
		return nil
	}
	if f.part(n).KeepForwards {
		return f.begin(ctx, n)
	}
	var before, after entries
	_, err := f.Core.Do(ctx, core.Operation{
		Locks: func(*cnm.View) []core.Lock { return []core.Lock{core.OfNetwork(n)} },
		Edit: func(v *cnm.View) (*cnm.Change, error) {
			n := v.Network(id)
			if n == nil {
				return nil, nil
			}
			var known bool
			before = f.part(n)
			if after, known = f.compute(n); !known {
				return nil, errUnknown
			}
			was, is := f.whole(n, before), f.whole(n, after)
			if f.set(id, after); reflect.DeepEqual(was, is) {
				return nil, nil
			}
			return &cnm.Change{
				Networks: []cnm.Pair[cnm.Network]{{Was: n, Is: n}},
				Found:    func(wanted []netstate.Part) []netstate.Part { return replaced(wanted, is, was) },
			}, nil
		},
	})
	if err != nil && after.Owner != "" {
		f.set(id, before)
	}
	return err
}

// begin compares the entries with those that an earlier process has left. These may be newer than its last view on disk, which so
// counts only for a new tunnel, as after a boot.
func (f *Feature) begin(ctx context.Context, n *cnm.Network) error {
	f.mu.Lock()
	created := f.created[n.ID]
	f.mu.Unlock()
	if !created && !f.Live() {
		return errUnknown
	}
	part, known := f.compute(n)
	if !known {
		return errUnknown
	}
	f.set(n.ID, part)
	err := f.Core.RepairSome(ctx, &core.Repair{}, []*cnm.Network{n}, nil)
	if err != nil {
		f.set(n.ID, entries{Part: netstate.Part{KeepForwards: true}})
	}
	return err
}

func (f *Feature) set(id string, part entries) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if part.KeepForwards {
		delete(f.entries, id)
	} else {
		f.entries[id] = part
	}
}

// replaced returns the parts with another one in the place of one of them.
func replaced(parts []netstate.Part, one, by netstate.Part) []netstate.Part {
	out := slices.Clone(parts)
	for i, p := range out {
		if reflect.DeepEqual(p, one) {
			out[i] = by
		}
	}
	return out
}
