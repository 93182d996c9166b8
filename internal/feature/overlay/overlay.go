// Package overlay is the feature that forwards frames to containers on other hosts. For each remote endpoint in an
// overlay network, it installs an FDB entry on the VXLAN link, and a neighbour entry with which the bridge answers
// containers' address queries.
//
// It does not react to individual messages from other hosts. Whenever their endpoints change, it compares them with
// the ones that it has programmed, and applies the difference.
//
// The feature also encrypts the tunnels: with WireGuard in a cluster with a store, and with IPsec in a Docker Swarm.
package overlay

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Options holds the feature's dependencies and settings.
type Options struct {
	Core    *core.Core
	Host    sys.Host
	Drivers *providers.Set
	Log     *slog.Logger
}

// Feature maintains the forwarding entries and the encryption of overlay networks. It implements [cnm.Feature].
type Feature struct {
	Options
	// created is the set of IDs of the networks whose VXLAN link this process has created.
	created sync.Map
	// outdated is the set of localHolder values that wait for repairDuplicates.
	outdated sync.Map
	// peersDue is set if the WireGuard peers may differ from the records. reached has their tunnel addresses, or is nil if they
	// could not be configured. Only the queue's handler uses it.
	peersDue atomic.Bool
	reached  map[netip.Addr]bool
	// ipsecKeys holds the latest keys from the swarm manager.
	ipsecKeys atomic.Pointer[[]cluster.Key]
}

// New returns the feature. After Start, it keeps the kernel in sync with other hosts' endpoints.
func New(options Options) *Feature { return &Feature{Options: options} }

// The range of VNIs that are assigned automatically. VNIs below firstID are left for users to choose.
const (
	firstID = 1 << 12
	lastID  = cnm.LastNetworkTunnelID
)

// Reserve assigns each new overlay network its VNI: the one that the user chose, or else one derived from the network's
// ID.
func (f *Feature) Reserve(_ context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	f.configureNewLinks(u, v, c)
	for _, p := range c.Networks {
		if p.Was != nil || p.Is == nil || p.Is.TunnelID != 0 {
			continue
		}
		plan := f.Drivers.PlanOf(p.Is)
		if !plan.Tunnel {
			continue // no VNI is needed, or the driver failed; address allocation returns that error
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

// Follow queues an update of the forwarding entries and WireGuard peers of the overlay networks that the change
// affects.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	f.followPeers(v, c)
	f.noteDuplicates(v, c)
	for _, id := range c.Learned() {
		f.Changed(id)
	}
	for _, p := range c.Endpoints {
		if id := cmp.Or(p.Is, p.Was).NetworkID; (cnm.Joins(p) || cnm.Leaves(p)) && len(cnm.HoldsIn(v, id)) > 0 {
			f.Changed(id) // a held address may have become vacant, or occupied
		}
	}
	for _, p := range c.Networks {
		switch {
		case p.Is == nil:
			f.created.Delete(p.Was.ID)
		case p.Is.TunnelID == 0:
		case p.Was == nil || (c.Repair && slices.ContainsFunc(c.Applied, func(a netstate.Change) bool { return a.Verb != netstate.Write })): // a newly created link has no forwarding entries
			if slices.ContainsFunc(c.Applied, func(a netstate.Change) bool {
				link, is := a.Object.(netstate.Link)
				return is && a.Verb == netstate.Create && link.Tunnel.ID == p.Is.TunnelID
			}) {
				f.created.Store(p.Is.ID, true)
			}
			f.Changed(p.Is.ID)
		case p.Was.PolicyRevision != p.Is.PolicyRevision: // acknowledge to other hosts that the new policies are enforced
			f.Changed(p.Is.ID)
		}
	}
}

// kind names the background work (core.Scope.Kind) that updates a network's forwarding entries.
const kind = "the entries for other hosts"

// Start registers the queue handler that programs the kernel for other hosts' endpoints. That handler reports its progress
// as cnm.Change.Programmed.
func (f *Feature) Start() { f.Core.Queue.HandleTogether(kind, f.apply) }

// Changed queues an update of a network's forwarding entries.
func (f *Feature) Changed(networkID string) { f.Core.Queue.Add(kind, networkID) }

// Applied updates a network's forwarding entries, and returns once the kernel has them.
func (f *Feature) Applied(ctx context.Context, networkID string) error {
	if err := f.refresh(ctx, networkID); !errors.Is(err, errUnknown) {
		return err
	}
	return cnm.E("", cnm.Unavailable, errors.New("the endpoints of other hosts are not known yet"))
}

func (f *Feature) apply(ctx context.Context, ids []string) map[string]error {
	// Install the forwarding entries of all networks before adding WireGuard peers. Other hosts treat this host as
	// ready as soon as they can reach it.
	versions, errs := make(map[string]cnm.Programmed), f.protect(ctx, ids)
	f.beginTogether(ctx, slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return errs[id] != nil }))
	for _, id := range ids {
		n := f.Core.View().Network(id)
		if n == nil || n.TunnelID == 0 {
			continue
		}
		// Note the version first, so that it never covers a change that the kernel lacks.
		versions[id] = cnm.Programmed{NetworkID: id, Cursor: cmp.Or(f.Core.View().Elsewhere(id), &cnm.RemoteEndpoints{}).Cursor, PolicyRevision: n.PolicyRevision}
		if errs[id] == nil {
			errs[id] = f.refresh(ctx, id)
		}
	}
	connect := sync.OnceValues(func() (map[netip.Addr]bool, error) { return f.connect(ctx) }) // all networks share the peers
	var done cnm.Change
	for id, version := range versions {
		err := f.connected(id, connect)
		version.Connected = err == nil
		if errs[id] == nil && version.Cursor != nil {
			done.Programmed = append(done.Programmed, version)
		}
		errs[id] = cmp.Or(err, errs[id])
	}
	if len(done.Programmed) > 0 {
		f.Core.Learn(&done)
	}
	return errs
}

var errUnknown = fmt.Errorf("the endpoints of other hosts are not known yet: %w", core.ErrPending)

// refresh commits the forwarding entries for a network's current remote endpoints.
func (f *Feature) refresh(ctx context.Context, id string) (err error) {
	v := f.Core.View()
	n := v.Network(id)
	if n == nil || n.TunnelID == 0 {
		return nil
	}

	var isKnown bool
	switch {
	case f.mayBegin(v, id):
		err = f.begin(ctx, []string{id})
		isKnown = v.Forwarding(id) != nil
	case v.Elsewhere(id) != nil && v.Forwarding(id) != nil:
		isKnown, err = f.update(ctx, n)
	}

	if v.Forwarding(id) != nil {
		f.repairDuplicates(ctx, id) // the record leaves out some remote containers, such as those of fenced hosts
	}
	if err == nil && !isKnown && f.Core.View().Network(id) != nil {
		return errUnknown
	}
	return err
}

// mayBegin reports whether a network lacks its first forwarding record, and can get it. That repairs the kernel's entries, so
// the tunnel must be new, or the list of remote endpoints up to date. A list from the on-disk cluster snapshot may be older
// than the entries that the previous process installed.
func (f *Feature) mayBegin(v *cnm.View, id string) bool {
	if n := v.Network(id); n == nil || n.TunnelID == 0 || v.Elsewhere(id) == nil || v.Forwarding(id) != nil {
		return false
	}

	_, created := f.created.Load(id)
	return created || v.Cluster() == nil || v.Cluster().Live
}

// beginTogether gives several networks their first forwarding records at once, because each repair reads the whole host. If
// that fails, refresh tries each network alone, and reports its error.
func (f *Feature) beginTogether(ctx context.Context, ids []string) {
	v := f.Core.View()
	if ids = slices.DeleteFunc(ids, func(id string) bool { return !f.mayBegin(v, id) }); len(ids) > 1 {
		_ = f.begin(ctx, ids)
	}
}

// begin commits the first forwarding records of networks, with a repair.
func (f *Feature) begin(ctx context.Context, ids []string) error {
	for _, id := range ids {
		f.repairDuplicates(ctx, id) // before the hosts of the other holders are admitted
	}

	return f.Core.RepairWith(ctx, ids, func(v *cnm.View, c *cnm.Change, n *cnm.Network) bool {
		pair := f.nextPair(v, n)
		if pair.Is != nil {
			c.Forwarding = append(c.Forwarding, pair)
		}
		return pair.Is != nil
	})
}

// update commits the changes to a network's forwarding record. isKnown is false if the other hosts' records are not known.
func (f *Feature) update(ctx context.Context, n *cnm.Network) (isKnown bool, err error) {
	_, err = f.Core.Do(ctx, core.Operation{
		Locks: func(*cnm.View) []core.Lock { return []core.Lock{core.OfNetwork(n)} },
		Edit: func(v *cnm.View) (*cnm.Change, error) {
			if v.Network(n.ID) == nil {
				return nil, nil
			}

			pair := f.nextPair(v, n)
			if isKnown = pair.Is != nil; !isKnown || same(pair.Was, pair.Is) {
				return nil, nil
			}
			return &cnm.Change{Forwarding: []cnm.Pair[cnm.Forwarding]{pair}}, nil
		},
	})
	return isKnown, err
}

// nextPair returns a network's forwarding record and its successor, which is nil while that cannot be known. If a host has
// just begun its grace period, nextPair queues the update that ends it.
func (f *Feature) nextPair(v *cnm.View, n *cnm.Network) cnm.Pair[cnm.Forwarding] {
	now := time.Now()
	pair := cnm.Pair[cnm.Forwarding]{Was: v.Forwarding(n.ID), Is: f.next(v, n, now)}
	if pair.Is != nil && slices.Contains(slices.Collect(maps.Values(pair.Is.Admitted)), now) {
		time.AfterFunc(relayTime, func() { f.Changed(n.ID) })
	}
	return pair
}
