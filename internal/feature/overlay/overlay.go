// Package overlay is the feature that leads frames to containers on other hosts: for each endpoint that
// another host has in an overlay network, this host has an entry in the tunnel's forwarding table, and one in
// the bridge's table of neighbours, by which it answers when containers ask for the address.
//
// Nothing follows from single messages of other hosts. Each time that their endpoints change, the entries are
// computed anew, and the difference is applied.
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
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/event"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Options are what the feature works with.
type Options struct {
	Core    *core.Core
	Host    sys.Host
	Drivers *providers.Set
	Events  *event.Feature
	// RotateAfter is the age at which the WireGuard key is replaced; zero keeps it until a rotation is requested.
	RotateAfter time.Duration
	Log         *slog.Logger
}

// Feature implements cnm.Feature.
type Feature struct {
	Options
	// table is nil without a cluster store. Start sets it.
	table *store.Table
	// created has the ids of networks whose tunnel this process has created.
	created  sync.Map
	rotation rotation
	// ipsecKeys are the last ones from the swarm's manager.
	ipsecKeys atomic.Pointer[[]cluster.Key]
}

// New returns the feature. After Start it keeps the machine up to date with other hosts.
func New(options Options) *Feature {
	f := &Feature{Options: options}
	f.rotation.Feature, f.rotation.wake = f, make(chan struct{}, 1)
	return f
}

// Numbers below firstID are left to networks that are made by hand.
const (
	firstID = 1 << 12
	lastID  = cnm.LastNetworkTunnelID
)

// Reserve implements cnm.Feature: it gives a new network the number of its tunnel, which follows from its id.
func (f *Feature) Reserve(_ context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	f.configureNewLinks(u, v, c)
	for _, p := range c.Networks {
		if p.Was != nil || p.Is == nil || p.Is.TunnelID != 0 {
			continue
		}
		plan := f.Drivers.PlanOf(p.Is)
		if !plan.Tunnel {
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

// Follow implements cnm.Feature.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	if c.Cluster != nil {
		f.rotation.notify()
	}
	f.followPeers(v, c)
	for _, id := range c.Learned() {
		f.Changed(id)
	}
	for _, p := range c.Networks {
		switch {
		case p.Is == nil:
			f.created.Delete(p.Was.ID)
		case p.Is.TunnelID == 0:
		case p.Was == nil || c.Repair: // a link that was made anew knows no hosts
			if slices.ContainsFunc(c.Applied, func(a netstate.Change) bool {
				link, is := a.Object.(netstate.Link)
				return is && a.Verb == netstate.Create && link.Tunnel.ID == p.Is.TunnelID
			}) {
				f.created.Store(p.Is.ID, true)
			}
			f.Changed(p.Is.ID)
		case p.Was.PolicyRevision != p.Is.PolicyRevision: // for other hosts to learn that they are in force
			f.Changed(p.Is.ID)
		}
	}
}

// kind is that of a network's scope in the core's queue.
const kind = "the entries for other hosts"

// Start has the core's queue apply the changes of other hosts, and acknowledge them in the table. That is nil in a Docker Swarm.
func (f *Feature) Start(table *store.Table) {
	f.table = table
	f.Core.Queue.HandleTogether(kind, f.apply)
}

// Changed queues the entries of a network.
func (f *Feature) Changed(networkID string) { f.Core.Queue.Add(kind, networkID) }

// Applied applies the entries of a network, and returns when the kernel has them.
func (f *Feature) Applied(ctx context.Context, networkID string) error {
	if err := f.refresh(ctx, networkID); !errors.Is(err, errUnknown) {
		return err
	}
	return cnm.E("", cnm.Unavailable, errors.New("the endpoints of other hosts are not known yet"))
}

func (f *Feature) apply(ctx context.Context, ids []string) map[string]error {
	// A host that reaches this one takes it for ready: so all networks have their entries before that.
	applied, errs := make(map[string]func()), f.protect(ctx, ids)
	for _, id := range ids {
		n := f.Core.View().Network(id)
		if n == nil || n.TunnelID == 0 {
			continue
		}
		if applied[id] = f.acknowledgement(n); errs[id] == nil {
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

// acknowledgement returns a function that tells other hosts that the kernel has what the view has of a network now.
func (f *Feature) acknowledgement(n *cnm.Network) func() {
	remote := f.Core.View().Elsewhere(n.ID)
	return func() {
		if f.table != nil && remote != nil {
			f.table.Acks.Applied(n.ID, remote.Cursor, n.PolicyRevision)
		}
	}
}

var errUnknown = fmt.Errorf("the endpoints of other hosts are not known yet: %w", core.ErrPending)

// refresh commits the entries of a network that follow from what other hosts have now.
func (f *Feature) refresh(ctx context.Context, id string) (err error) {
	v := f.Core.View()
	n := v.Network(id)
	if n == nil || n.TunnelID == 0 {
		return nil
	}
	pair, now := cnm.Pair[cnm.Forwarding]{}, time.Now()
	edit := func(v *cnm.View, c *cnm.Change) bool {
		pair = cnm.Pair[cnm.Forwarding]{Was: v.Forwarding(id), Is: f.next(v, n, now)}
		if pair.Was != nil && pair.Is != nil {
			pair.Is.Altered = altered(pair.Was.Endpoints, pair.Is.Endpoints)
		}
		c.Forwarding = append(c.Forwarding, pair)
		return pair.Is != nil
	}
	_, created := f.created.Load(id)
	switch hosts := v.Cluster(); {
	case v.Elsewhere(id) == nil:
	case v.Forwarding(id) != nil:
		_, err = f.Core.Do(ctx, core.Operation{
			Locks: func(*cnm.View) []core.Lock { return []core.Lock{core.OfNetwork(n)} },
			Edit: func(v *cnm.View) (*cnm.Change, error) {
				if c := new(cnm.Change); v.Network(id) != nil && edit(v, c) && !same(pair.Was, pair.Is) {
					return c, nil
				}
				return nil, nil
			},
		})
	case created || hosts == nil || hosts.Live:
		// The entries of an earlier process may be newer than its last view on disk, which so counts only for a new tunnel.
		err = f.Core.RepairWith(ctx, id, edit)
	}
	if err == nil && pair.Is == nil && f.Core.View().Network(id) != nil {
		return errUnknown
	}
	if pair.Is != nil && slices.Contains(slices.Collect(maps.Values(pair.Is.Admitted)), now) {
		time.AfterFunc(relayTime, func() { f.Changed(id) })
	}
	return err
}
