package cnm

import (
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// This file has the records of other hosts. They are not stored with this host's own: internal/cluster learns them from its tables.

// Cluster is the record of the hosts that share a store with this one.
type Cluster struct {
	// Nodes are the other hosts, sorted by id; nil as long as they are not known.
	Nodes []Node
	// Live says that the records come from the store, and not from the last view on disk.
	Live bool
	// Moved says that the last view was saved at another address. This may be a clone, which must not take the original's tunnels.
	Moved bool
	// Legacy has the names of the hosts that run an earlier release.
	Legacy []string
	// Formats has the format of each other host, by name. See Requirement.
	Formats map[string]int
	// Worker is true if this host is a worker.
	Worker bool
}

// Node is another host.
type Node struct {
	ID string
	// Address is its end of unencrypted tunnels; zero if none leads there.
	Address netip.Addr
	// Peers are its ends of the encrypted tunnel, the sending one first. It has two while it changes its key.
	Peers []netstate.WireGuardPeer
	// Name is its host name, or else its short ID. Down is true if it answers no probes.
	Name string
	Down bool
	// Segments and Candidacies are those of its Self.
	Segments    []netip.Prefix
	Candidacies []Candidacy
}

// Sources returns the addresses from which the host sends encrypted, the current one first.
func (n Node) Sources() (out []netip.Addr) {
	for _, p := range n.Peers {
		out = append(out, p.Sources...)
	}
	return out
}

// Elsewhere is the record of what other hosts have in a network.
type Elsewhere struct {
	NetworkID string
	// Endpoints are their containers and services, by id.
	Endpoints map[string]*Remote
	// Down has the hosts whose containers cannot be reached, by id. Those in Fenced are cut off from the network here, because
	// addresses that they know have been reused.
	Down, Fenced map[string]bool
	// Lost has the hosts that have been down for so long that TCP connections to their backends are reset.
	Lost map[string]bool
	// Cursor says how far Endpoints reflects the cluster store. It is acknowledged to the other hosts once the kernel has the
	// endpoints. It is nil while they come from the last view on disk, or from gossip.
	Cursor map[string]int64
}

// Forwarding is the record of the remote endpoints that the kernel forwards a network's frames to. It follows Elsewhere by a commit,
// so that a concurrent change of policies starts from what the kernel has.
type Forwarding struct {
	NetworkID string
	Endpoints map[string]*Remote
	// Altered are the ids of the endpoints whose entries may differ from those of the record before.
	Altered []string
	// Hosts are the tunnel addresses of the endpoints.
	Hosts map[netip.Addr]bool
	// Admitted are the tunnel addresses that frames are accepted from, with the time since when a host has had no endpoint; zero while
	// it has one.
	Admitted map[netip.Addr]time.Time
}

// putLearned applies what a change says of other hosts. The caller holds mu.
func (r *Records) putLearned(c *Change, changes backendChanges) {
	if c.Cluster != nil {
		r.cluster = c.Cluster
	}
	for _, p := range c.Elsewhere {
		put(r.elsewhere, p, func(e *Elsewhere) string { return e.NetworkID })
		r.indexRemote(p, changes)
	}
	for _, p := range c.RoutingMeshes {
		put(r.meshes, p, func(m *RoutingMesh) string { return m.NetworkID })
	}
	for _, p := range c.Forwarding {
		put(r.forwarding, p, func(f *Forwarding) string { return f.NetworkID })
	}
	for _, p := range c.Networks {
		if p.Is == nil {
			delete(r.forwarding, p.Was.ID)
			delete(r.meshes, p.Was.ID)
		}
	}
}

// Learned returns the ids of the networks in which a change concerns other hosts.
func (c *Change) Learned() (ids []string) {
	for _, p := range c.Elsewhere {
		ids = append(ids, p.one().NetworkID)
	}
	return ids
}

// Cluster returns nil on a host that shares no store.
func (v *View) Cluster() *Cluster {
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	return v.records.cluster
}

// Legacy returns the names of the hosts that run an earlier release.
func (v *View) Legacy() []string {
	if c := v.Cluster(); c != nil {
		return c.Legacy
	}
	return nil
}

// Elsewhere returns nil as long as other hosts' endpoints in the network are not known. Nothing may be pruned then.
func (v *View) Elsewhere(networkID string) *Elsewhere {
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	return v.records.elsewhere[networkID]
}

// Remotes returns the Endpoints of Elsewhere; nil as long as they are not known.
func (v *View) Remotes(networkID string) map[string]*Remote {
	if e := v.Elsewhere(networkID); e != nil {
		return e.Endpoints
	}
	return nil
}

// Forwarding returns nil until this process has compared the network's entries with the kernel's.
func (v *View) Forwarding(networkID string) *Forwarding {
	if f, ok := laidOver(v.changes, func(c *Change) []Pair[Forwarding] { return c.Forwarding }, func(f *Forwarding) bool { return f.NetworkID == networkID }); ok {
		return f
	}
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	return v.records.forwarding[networkID]
}

// WithServices returns a view in which the services that other hosts keep are endpoints like this host's. Those of a swarm are not.
func (v *View) WithServices() *View {
	all := &Change{Self: Pair[Self]{Is: v.Self()}}
	for _, n := range v.Networks() {
		all.Networks = append(all.Networks, Pair[Network]{Is: n})
		for id, r := range v.Remotes(n.ID) {
			if r.Service && r.Task == nil && v.Endpoint(id) == nil {
				all.Endpoints = append(all.Endpoints, Pair[Endpoint]{Is: r.ServiceRecord(n, id)})
			}
		}
	}
	if len(all.Endpoints) == 0 {
		return v
	}
	for _, p := range all.Networks {
		for _, ep := range v.EndpointsOf(p.Is.ID) {
			all.Endpoints = append(all.Endpoints, Pair[Endpoint]{Is: ep})
		}
	}
	for _, sb := range v.Sandboxes() {
		all.Sandboxes = append(all.Sandboxes, Pair[Sandbox]{Is: sb})
	}
	records := NewRecords()
	records.Put(all)
	return records.View()
}
