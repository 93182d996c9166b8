package encrypt

import (
	"context"
	"net/netip"
	"reflect"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	overlaydriver "github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/netstate"
)

// Channels are how this host takes part in encrypted networks of a cluster's manager.
type Channels struct {
	Options
	// Address returns this host's in that cluster; the zero Addr while it has no part there.
	Address func() netip.Addr
	// keys are those that the manager has given last.
	keys atomic.Pointer[[]cluster.Key]
	// now are the channels that there are; nil before they are known.
	now atomic.Pointer[[]netstate.Channel]
}

// All returns the channels; nil before they are known.
func (c *Channels) All() []netstate.Channel {
	if now := c.now.Load(); now != nil {
		return *now
	}
	return nil
}

// SetKeys gives all keys by which the hosts of the cluster encrypt networks. Hosts may get new ones at different times.
func (c *Channels) SetKeys(keys []cluster.Key) error {
	if _, err := cluster.SortKeys(keys); err != nil {
		return err
	}
	c.keys.Store(&keys)
	for _, n := range c.channeled(c.Core.View()) {
		c.Overlay.Changed(n.ID)
	}
	return nil
}

// channeled returns the encrypted networks of a cluster's manager.
func (c *Channels) channeled(v *cnm.View) (out []*cnm.Network) {
	for _, n := range v.Networks() {
		if n.Dynamic && c.Plan(n).Channeled {
			out = append(out, n)
		}
	}
	return out
}

// Protect makes the channels those to the hosts. All encrypted networks have them in common, so none of these changes meanwhile,
// and none comes or goes.
func (c *Channels) Protect(ctx context.Context, hosts []netip.Addr) error {
	release := func() {}
	defer func() { release() }()
	before := c.now.Load()
	_, err := c.Core.Do(ctx, core.Operation{
		Locks: func(v *cnm.View) (locks []core.Lock) {
			for _, n := range c.channeled(v) {
				locks = append(locks, core.OfNetwork(n))
			}
			return locks
		},
		Edit: func(v *cnm.View) (_ *cnm.Change, err error) {
			if release, err = c.HoldParents(ctx); err != nil {
				return nil, err
			}
			networks := c.channeled(v)
			if len(networks) == 0 {
				c.now.Store(&[]netstate.Channel{}) // they went with the last one
				return nil, nil
			}
			local := c.Address()
			if !local.IsValid() {
				return nil, nil // the host takes no part, now or yet, and its containers reach no others
			}
			wanted, err := c.wantedChannels(local, hosts)
			if err != nil || before != nil && reflect.DeepEqual(wanted, *before) {
				return nil, err
			}
			found := []netstate.Part{{Owner: netstate.ChannelOwner, Channels: c.All()}}
			if before == nil {
				if found, err = c.Host.Observe(ctx, ""); err != nil {
					return nil, err
				}
			}
			c.now.Store(&wanted)
			n := networks[0]
			return &cnm.Change{
				Networks: []cnm.Pair[cnm.Network]{{Was: n, Is: n}},
				Found:    func(parts []netstate.Part) []netstate.Part { return withChannelsOf(parts, found) },
			}, nil
		},
	})
	if err != nil {
		c.now.Store(before)
	}
	return err
}

func (c *Channels) wantedChannels(local netip.Addr, hosts []netip.Addr) ([]netstate.Channel, error) {
	var keys []cluster.Key
	if given := c.keys.Load(); given != nil {
		keys = *given
	}
	wanted, err := cluster.Channels(local, hosts, overlaydriver.ClusterPort(), keys)
	if wanted == nil {
		wanted = []netstate.Channel{} // which are known
	}
	return wanted, err
}

// withChannelsOf returns the parts with those channels that others have.
func withChannelsOf(parts, others []netstate.Part) []netstate.Part {
	var out []netstate.Part
	for _, p := range parts {
		if p.Owner != netstate.ChannelOwner {
			out = append(out, p)
		}
	}
	for _, p := range others {
		if p.Owner == netstate.ChannelOwner {
			out = append(out, p)
		}
	}
	return out
}
