package overlay

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	overlaydriver "github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/netstate"
)

// SetIPsecKeys replaces the full set of IPsec keys for a swarm's encrypted networks. The swarm's hosts need not receive
// new keys at the same time.
func (f *Feature) SetIPsecKeys(keys []cluster.Key) error {
	if _, err := cluster.SortKeys(keys); err != nil {
		return err
	}
	f.ipsecKeys.Store(&keys)
	for _, n := range f.withIPsec(f.Core.View()) {
		f.Changed(n.ID)
	}
	return nil
}

// withIPsec returns the encrypted networks of a swarm.
func (f *Feature) withIPsec(v *cnm.View) []*cnm.Network {
	return slices.DeleteFunc(v.Tunneled(), func(n *cnm.Network) bool { return !f.Drivers.PlanOf(n).Channeled })
}

// protect commits the IPsec SAs for all hosts in encrypted swarm networks. It must run before any forwarding entry
// points to those hosts. The "due" parameter lists the IDs of the networks being updated. The result has an entry for
// each listed network that uses IPsec. The entry's value is the commit's error, or nil on success.
func (f *Feature) protect(ctx context.Context, due []string) map[string]error {
	v, errs, hosts := f.Core.View(), make(map[string]error), make(map[netip.Addr]time.Time)
	networks := f.withIPsec(v)
	for _, n := range networks {
		forwarding := v.Forwarding(n.ID)
		if slices.Contains(due, n.ID) {
			errs[n.ID], forwarding = nil, cmp.Or(f.next(v, n, time.Now()), forwarding)
		}
		if forwarding != nil {
			maps.Copy(hosts, forwarding.Admitted)
		}
	}
	var err error
	switch self := v.Self(); {
	case len(networks) == 0 && len(self.SAs) > 0: // clear the record: the kernel's SAs were deleted with the last encrypted network
		err = f.Core.SetSelf(ctx, func(self *cnm.Self) { self.SAs = []netstate.SAPair{} })
	case len(networks) > 0 && self.SwarmAddress.IsValid(): // no SAs are needed until the host has joined the swarm and has an address
		err = f.commitSAs(ctx, self, slices.Collect(maps.Keys(hosts)))
	}
	for id := range errs {
		errs[id] = err
	}
	return errs
}

func (f *Feature) commitSAs(ctx context.Context, self *cnm.Self, hosts []netip.Addr) error {
	var keys []cluster.Key
	if given := f.ipsecKeys.Load(); given != nil {
		keys = *given
	}
	wanted, err := cluster.Channels(self.SwarmAddress, hosts, overlaydriver.ClusterPort(), keys)
	if err != nil {
		return err
	}
	commit := f.Core.SetSelf
	if self.SAs == nil { // first commit: use a repair, because the kernel may still have an earlier process's SAs
		commit = f.Core.RepairWithSelf
	}
	return commit(ctx, func(self *cnm.Self) { self.SAs = append([]netstate.SAPair{}, wanted...) })
}
