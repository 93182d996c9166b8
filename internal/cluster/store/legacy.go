package store

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/intervals"
)

// This file supports clusters in which some hosts still run one of two old releases (0.2.0 and 0.1.0).
// Such hosts use heartbeats instead of liveness probes. They do not acknowledge address releases or policies. A host
// that runs 0.1.0 also writes no host record to the cluster store.

// Legacy returns the sorted names of the hosts that run an old release, from before 0.3.0.
func (t *Table) Legacy() (names []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, h := range t.others {
		if !h.Current() {
			names = append(names, cmp.Or(h.Name, cluster.ShortNode(h.ID)))
		}
	}
	for node := range t.ofFirstVersion {
		if _, reports := t.others[keyHost+node]; !reports && node != t.Node && !restricted(t.admissions, node) {
			names = append(names, cluster.ShortNode(node))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// AdmitsLegacy returns an error if the cluster uses a feature that a joining host of an old release (see [Table.Legacy])
// would mishandle. These features are hosts behind NAT, host access, egress policies, and services published on a single
// address. An old host would publish such a service on all addresses.
func (t *Table) AdmitsLegacy() error {
	refuse := func(format, name string) error {
		return cnm.E("", cnm.Forbidden, fmt.Errorf(format+", which this host's release does not support; upgrade it before it joins", name))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, h := range t.others {
		if h.Reach != nil && h.Reach.NAT {
			return refuse("host %q is behind NAT", h.Name)
		}
	}
	for _, n := range t.networks {
		if n != nil && n.HostAccess {
			return refuse("network %q has host access", n.Name)
		}
		if n.HasEgress() {
			return refuse("network %q has egress policies", n.Name)
		}
	}
	for _, places := range t.places {
		for _, p := range places {
			if slices.ContainsFunc(p.IngressPorts, func(b cnm.PortBinding) bool { return b.HostIP.IsValid() }) {
				return refuse("service %q is published on one address", cmp.Or(p.MemberOf, p.Name))
			}
		}
	}
	return nil
}

// can reports whether a host has an ability. One without a host record has none.
func (t *Table) can(node string, a cnm.Ability) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return node == t.Node || t.others[keyHost+node].Can(a)
}

// needs returns an Unsupported error if a host lacks an ability. The what parameter names the action in the message.
func (t *Table) needs(node string, a cnm.Ability, what string) error {
	if t.can(node, a) {
		return nil
	}
	return cnm.E("", cnm.Unsupported, fmt.Errorf("host %q runs an earlier release, which cannot %s; upgrade it to %s or later, or remove it",
		t.NameOf(node), what, a.Release()))
}

// LegacyTime is how long a host of an old release is given to see a change that a request waits for.
const LegacyTime = time.Second

// legacyKnows guesses whether a host has seen a change that was made at the given time. The guess is for hosts of old
// releases, which send no acknowledgements. It returns true if the host has sent a heartbeat since the change. If
// "urgent" is set, it also returns true if the change is at least LegacyTime old and the host's heartbeats are on time.
func (t *Table) legacyKnows(node string, changed time.Time, urgent bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if urgent && time.Since(changed) >= LegacyTime && time.Since(t.others[keyHost+node].Seen) < intervals.Get().Overdue {
		return true
	}
	return !changed.IsZero() && t.heard[keyHost+node].After(changed)
}

// placeVersion returns the lowest record format version that can represent an endpoint. The first format version holds
// only names and addresses. Hosts of an old release (0.1.0) read that version.
func placeVersion(p *cluster.RemoteEndpoint) int {
	if p.Service || !p.MAC.IsZero() || len(p.IngressPorts) > 0 {
		return cluster.RecordVersion
	}
	return cluster.FirstVersion
}

// networkVersion returns the lowest record version that can represent a network.
func networkVersion(n *cnm.Network) int {
	if n.OneInterface() {
		return cnm.CanOneInterface.Format()
	}
	if n.HasEgress() {
		return cnm.CanEgress.Format()
	}
	later := n.TunnelID != 0 || n.PolicyRevision > 0 || len(n.Policies) > 0 || n.ConfigOnly || n.ConfigFrom != "" || n.IPv6FromMAC || n.Temporary ||
		n.BalancerIP.IsValid() || n.IPAM.Driver == cnm.DHCP
	if later {
		return cluster.RecordVersion
	}
	return cluster.FirstVersion
}
