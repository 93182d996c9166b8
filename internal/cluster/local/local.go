// Package local connects this host's records to the cluster store and to gossip, which share records between hosts (see
// [cluster.Table]). It builds the records that this host publishes. It also queues work for the cluster agent when
// other hosts' records change, so the store and gossip need no reference to the agent.
package local

import (
	"cmp"
	"context"
	"net/netip"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/nat"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/registry/providers"
)

// These constants name the background tasks that are queued when the cluster's state changes. Package agent runs them.
const (
	// KindLearn is the task that copies other hosts' state into this host's in-memory records. It is queued with the ID
	// of the network that changed, or with an empty ID if the hosts or their liveness changed.
	KindLearn = "the records of other hosts"
	// KindNetworks is the task that updates this host's copies of the cluster's networks from the cluster store.
	KindNetworks = "the cluster's networks"
	// KindClaims is the task that frees released IP addresses in the cluster store, and reserves addresses in advance
	// for this host's future containers.
	KindClaims = "address claims"
	// KindResync is the task that compares this host's networks and reserved IP addresses with the cluster store, in case the store has
	// lost records. The task ID AfterOutage selects a cheaper comparison.
	KindResync = "the comparison with the cluster store"
	// KindAdopt is the task that stores a service transferred to this host. It is queued with an ID of the form
	// "NETWORK-ID/SERVICE-ID".
	KindAdopt = "a service from another host"
)

// AfterOutage is the ID of a KindResync task that is only a precaution: the store was unreachable, but there is no sign of data loss.
const AfterOutage = "after an outage"

// Host builds the records that this host publishes to the cluster.
type Host struct {
	Core    *core.Core
	Drivers *providers.Set
	// NAT has the results of NAT traversal, which are added to this host's record. It may be nil.
	NAT *nat.Traversal
}

// ID returns the engine ID, which identifies the host in the cluster.
func (h *Host) ID() string { return h.Core.View().Self().ID }

// EndpointsChanged tells the agent, through the queue, that a network's endpoints on other hosts have changed.
func (h *Host) EndpointsChanged(networkID string) { h.Core.Queue.Add(KindLearn, networkID) }

// HostsChanged queues a task for the cluster agent after other hosts' records or liveness have changed. The task
// refreshes all cluster networks.
func (h *Host) HostsChanged() { h.Core.Queue.Add(KindLearn, "") }

// AwaitLearned waits until the remote endpoints received so far for a network have been copied into this host's
// in-memory records.
func (h *Host) AwaitLearned(ctx context.Context, networkID string) error {
	h.Core.Queue.Wait(ctx, KindLearn, networkID)
	if ctx.Err() != nil {
		return cnm.E("", cnm.Timeout, context.Cause(ctx))
	}
	return nil
}

// Record returns the host record to publish, with this host's address, MTU, subnets and keys.
func (h *Host) Record() cluster.Host { return h.RecordOf(h.Core.View().Self()) }

// RecordOf returns the host record to publish for the given local state, which need not be committed yet.
func (h *Host) RecordOf(self *cnm.Self) cluster.Host {
	out := cluster.Host{Address: self.Address, MTU: min(self.LinkMTU, cmp.Or(self.PathMTU, self.LinkMTU)), Subnets: self.Subnets}
	out.Segments, out.Candidacies, out.Routed = self.Segments, self.Candidacies, self.Routed
	if self.Address.IsValid() {
		out.Rotation, out.Waits = self.Rotation, self.RotationWaits
		for _, link := range self.WireGuard {
			out.Keys = append(out.Keys, cluster.Peer{Key: link.PublicKey, Endpoint: netip.AddrPortFrom(self.Address, link.Port)})
		}
	}
	if h.NAT != nil {
		h.NAT.Advertise(&out)
	}
	return out
}

// Endpoints returns the shared records of this host's endpoints in all cluster networks.
func (h *Host) Endpoints() cluster.RemoteEndpoints {
	v, out := h.Core.View(), make(cluster.RemoteEndpoints)
	for _, n := range v.Networks() {
		if n.Scope != cnm.Global {
			continue
		}
		out[n.ID] = make(map[string]*cnm.RemoteEndpoint)
		for _, ep := range v.EndpointsOf(n.ID) {
			out[n.ID][ep.ID] = h.remote(v, n, ep)
		}
	}
	return out
}

// Endpoint returns the shared record of one of this host's endpoints, or nil if there is none.
func (h *Host) Endpoint(networkID, id string) *cnm.RemoteEndpoint {
	v := h.Core.View()
	n, ep := v.Network(networkID), v.Endpoint(id)
	if n == nil || n.Scope != cnm.Global || ep == nil || ep.NetworkID != networkID {
		return nil
	}
	return h.remote(v, n, ep)
}

// remote builds the record that this host publishes to other hosts for a local endpoint. Agent.Follow must detect every
// change to the data that this method reads, or the published record goes stale.
func (h *Host) remote(v *cnm.View, n *cnm.Network, ep *cnm.Endpoint) *cnm.RemoteEndpoint {
	r := &cnm.RemoteEndpoint{Schema: cluster.RecordVersion, Node: v.Self().ID, NetworkID: n.ID, Name: ep.Name}
	if ep.Yielded {
		r.Name = cnm.YieldedName(ep.Name, ep.ID)
	}
	if ep.Balanced {
		r.Declared = cnm.Declaration{Created: ep.Created, Labels: ep.Labels, Source: ep.Source}
	}
	sb := v.Sandbox(ep.SandboxID)
	if one, is := cnm.NamesOf(v, ep); is {
		r.Backend, r.Rights = !one.Service && len(ep.MemberOf()) > 0, cnm.RightsOf(ep, sb)
		r.Names, r.Addresses, r.Service, r.ServiceOptions, r.Withheld, r.Ended = one.Names, one.Addresses, one.Service, one.ServiceOptions, one.Withheld, one.Ended
		r.Implied, r.Task, r.Listing, r.NotListening = ep.Implied, ep.Task, one.Listing, one.NotListening
		if n.TunnelID != 0 && !one.Service {
			r.MAC, r.Host, r.Bits = ep.MAC, v.Self().VTEP(n, h.Drivers.PlanOf(n).Encrypted), ep.IPv4.Bits()
			r.Labels = cnm.ShareLabels(cnm.LabelsOf(ep, sb))
			r.Networks = cnm.SharedNetworks(v, ep.SandboxID, n)
		}
		r.MemberOf = ep.Service
		r.DNSRR = ep.DNSRR
		r.Reservations = ep.Reservations
		r.SetPorts(ep)
		four, six := h.Drivers.Reached(v, ep.SandboxID)
		r.Reached4, r.Reached6 = four.IsValid(), six.IsValid()
		r.OtherPolicies = r.Backend && cnm.OthersRestrict(v, ep, four)
	}
	if sb != nil {
		r.Container, r.HostAccess = sb.ContainerID, sb.Access.Kind == cnm.AccessHost
		r.ImageRights = cnm.EndingImageRights(v, sb)
		r.Unchecked = cnm.RoutesOnOverlay(v, sb.ID)
	}
	return r
}
