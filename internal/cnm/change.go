package cnm

import (
	"context"
	"reflect"
	"slices"

	"github.com/docker/libnetwork/internal/netstate"
)

// Pair holds a record before and after a change. A nil Was creates the record, and a nil Is deletes it. If both are
// equal, the record is unchanged and the kernel state is repaired to match it.
type Pair[R any] struct{ Was, Is *R }

// one returns the new record, or the old one if the pair is a deletion.
func (p Pair[R]) one() *R {
	if p.Is != nil {
		return p.Is
	}
	return p.Was
}

// Change is the set of records that one operation creates, edits or deletes. Until it is committed, the new records are
// drafts: each [Feature] may still fill in fields, such as addresses.
type Change struct {
	Networks  []Pair[Network]
	Endpoints []Pair[Endpoint]
	Sandboxes []Pair[Sandbox]
	// Self changes the record that describes this host's tunnels. The zero Pair means no change. The record is not
	// persisted: to keep one of its values across a restart, also add that value to Change.Entries.
	Self Pair[Self]
	// Entries are raw key-value pairs that are written to, or deleted from, the local store with the change.
	Entries []Pair[KeyValue]
	// Forwarding changes the overlay forwarding records. They are committed with the rest but not persisted.
	Forwarding []Pair[Forwarding]
	// Sources changes the records of which policies' sources the firewall lists. They are not persisted either.
	Sources []Pair[PolicySources]
	// Duplicated lists the IDs of the networks in which the change concerns an address that several containers hold. The policy
	// rules of those networks' other containers may then change too. The policy feature fills it in.
	Duplicated []string
	// Cluster, if not nil, replaces the record of the other hosts. It describes observed state rather than a request,
	// so it is never rolled back. The same is true of the fields Elsewhere, Programmed, RoutingMeshes, Health and Drained.
	Cluster *Cluster
	// Elsewhere holds the changes to the records that list other hosts' endpoints. There is one record per network.
	Elsewhere []Pair[RemoteEndpoints]
	// Programmed lists the networks whose kernel state has caught up with other hosts.
	Programmed []Programmed
	// RoutingMeshes updates the ports that a Docker Swarm publishes.
	RoutingMeshes []Pair[RoutingMesh]
	// Health updates the health check results of this host's backends.
	Health []Pair[Health]
	// Drained lists the service backends whose drain period is over and whose connections have been reset.
	Drained []*Endpoint
	// Messages are the outbox messages that the change adds, or removes because they no longer need delivery.
	Messages []Pair[Message]
	// Source is the path of a runtime's network namespace, which the change bind-mounts as the namespace of a sandbox.
	Source string
	// LocalOnly is true if the change applies only to this host's copies of multi-host networks and their services. The
	// copies on other hosts are not affected.
	LocalOnly bool
	// IfUnused marks the deletion of a service that must fail if the cluster store has a backend for it.
	IfUnused bool
	// Repair marks a change that leaves the records as they are and reconciles the kernel with them, as after a
	// restart. A failed step is logged and retried at the next repair; the other steps continue.
	Repair bool
	// Found, if not nil, is a function that takes the desired kernel state and returns the state actually observed in
	// the kernel. The commit then starts from the observed state, instead of from the state derived from the old
	// records.
	Found func(wanted []netstate.Part) []netstate.Part
	// Keep lists kernel state that is shared with other records and must survive a rollback of this change.
	Keep []netstate.Part
	// Gone lists the paths of namespaces that are gone, in which no kernel change may be attempted.
	Gone []string
	// Subjects maps a record's ID to the text that prefixes error messages about that record. It is set when a user
	// declares several records at once, as with "dnet apply".
	Subjects map[string]string
	// Applied lists the kernel changes that the commit made. The commit fills it in.
	Applied netstate.Changes

	backends []*Endpoint
	// egressSelected is nil until [EgressSandboxIDs] fills it in.
	egressSelected []string

	during        []func(context.Context) error
	beforePublish []func(context.Context) error
	afterPublish  []func()
	afterUnlock   []func(context.Context)
}

// About prefixes err with c.Subjects[id], the text that names a record in error messages. If there is no such text, it
// returns err unchanged.
func (c *Change) About(id string, err error) error {
	if subject := c.Subjects[id]; subject != "" {
		return Wrap(subject, err)
	}
	return err
}

// AfterPublish registers a function to call as soon as the change is committed. The function cannot fail.
func (c *Change) AfterPublish(do func()) { c.afterPublish = append(c.afterPublish, do) }

// RunAfterPublish calls the post-commit callbacks that were registered with [Change.AfterPublish], in order.
func (c *Change) RunAfterPublish() {
	for _, do := range c.afterPublish {
		do()
	}
}

// During registers a function to run concurrently with the store write and the kernel changes, so it must depend on
// neither. If it fails, the whole change is rolled back.
func (c *Change) During(do func(context.Context) error) { c.during = append(c.during, do) }

// RunDuring calls the callbacks that were registered with [Change.During] to run concurrently with the commit. It calls
// them in order, and stops at the first error.
func (c *Change) RunDuring(ctx context.Context) error {
	for _, do := range c.during {
		if err := do(ctx); err != nil {
			return err
		}
	}
	return nil
}

// BeforePublish registers a function to call once the kernel state matches the records. If it fails, the whole change is rolled
// back.
func (c *Change) BeforePublish(do func(context.Context) error) {
	c.beforePublish = append(c.beforePublish, do)
}

// RunBeforePublish calls the callbacks that were registered with [Change.BeforePublish] to run once the kernel is updated. It calls them
// in order, and stops at the first error.
func (c *Change) RunBeforePublish(ctx context.Context) error {
	for _, do := range c.beforePublish {
		if err := do(ctx); err != nil {
			return err
		}
	}
	return nil
}

// AfterUnlock registers a function to call after the change is committed and its record locks are released, but before the
// operation returns.
func (c *Change) AfterUnlock(do func(context.Context)) { c.afterUnlock = append(c.afterUnlock, do) }

// RunAfterUnlock calls the callbacks that were registered with [Change.AfterUnlock] to run once the locks are released. It also
// unregisters them, so that each runs only once.
func (c *Change) RunAfterUnlock(ctx context.Context) {
	late := c.afterUnlock
	c.afterUnlock = nil
	for _, do := range late {
		do(ctx)
	}
}

// NetworkIDs returns the sorted IDs of the networks in c.Networks.
func (c *Change) NetworkIDs() []string {
	var ids []string
	for _, p := range c.Networks {
		ids = append(ids, p.one().ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// SandboxIDs returns the sorted IDs of the sandboxes affected by the change: those in c.Sandboxes, and those that its
// endpoints are in before or after it.
func (c *Change) SandboxIDs() []string {
	var ids []string
	for _, p := range c.Sandboxes {
		ids = append(ids, p.one().ID)
	}
	for _, p := range c.Endpoints {
		for _, ep := range []*Endpoint{p.Was, p.Is} {
			if ep != nil && ep.SandboxID != "" {
				ids = append(ids, ep.SandboxID)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Owners returns the owner tag, such as "network/ID", of each record in the change. The tag marks the kernel objects
// that belong to that record.
func (c *Change) Owners() []string {
	var out []string
	for _, p := range c.Networks {
		out = append(out, p.one().Owner())
	}
	for _, p := range c.Endpoints {
		out = append(out, p.one().Owner())
	}
	for _, p := range c.Sandboxes {
		out = append(out, p.one().Owner())
	}
	if c.Self.Is != nil {
		out = append(out, SelfOwner)
	}
	return out
}

// DropUnchanged replaces each new record that equals its old version with that old version, so that Was == Is for every
// unchanged record. No pair is removed.
func (c *Change) DropUnchanged() {
	dropUnchanged(c.Networks)
	dropUnchanged(c.Endpoints)
	dropUnchanged(c.Sandboxes)
}

func dropUnchanged[R any](pairs []Pair[R]) {
	for i, p := range pairs {
		if p.Was != nil && p.Is != nil && p.Is != p.Was && reflect.DeepEqual(p.Was, p.Is) {
			pairs[i].Is = p.Was
		}
	}
}

// Since returns a sub-change with only the networks and endpoints that were appended to c after a certain point. The
// parameters are the lengths that c.Networks and c.Endpoints had at that point.
func (c *Change) Since(networks, endpoints int) *Change {
	return &Change{Networks: slices.Clip(c.Networks[networks:]), Endpoints: slices.Clip(c.Endpoints[endpoints:]), Repair: c.Repair}
}

// Take merges a sub-change returned by [Change.Since] back into c. It copies the sub-change's callbacks, outbox
// messages, health records and Keep entries.
func (c *Change) Take(part *Change) {
	c.Messages = append(c.Messages, part.Messages...)
	c.Health = append(c.Health, part.Health...)
	c.beforePublish = append(c.beforePublish, part.beforePublish...)
	c.afterPublish = append(c.afterPublish, part.afterPublish...)
	c.afterUnlock = append(c.afterUnlock, part.afterUnlock...)
	c.Keep = append(c.Keep, part.Keep...)
}

// EditEndpoint returns a mutable copy of the given current endpoint record, and adds it to the change if necessary.
func (c *Change) EditEndpoint(is *Endpoint) *Endpoint {
	for i, p := range c.Endpoints {
		if p.one().ID != is.ID {
			continue
		}
		if p.Is == p.Was {
			draft := *p.Was
			c.Endpoints[i].Is = &draft
		}
		return c.Endpoints[i].Is
	}
	draft := *is
	c.Endpoints = append(c.Endpoints, Pair[Endpoint]{Was: is, Is: &draft})
	return &draft
}

// Joins reports whether p moves the endpoint into a sandbox.
func Joins(p Pair[Endpoint]) bool {
	return p.Is != nil && p.Is.SandboxID != "" && (p.Was == nil || p.Was.SandboxID != p.Is.SandboxID)
}

// Leaves reports whether p removes the endpoint from its current sandbox.
func Leaves(p Pair[Endpoint]) bool {
	return p.Was != nil && p.Was.SandboxID != "" && (p.Is == nil || p.Is.SandboxID != p.Was.SandboxID)
}

// ChangesMembership reports whether a pair enables, disables or drains a service backend, or marks it as stopping.
func ChangesMembership(p Pair[Endpoint]) bool {
	return p.Was != nil && p.Is != nil && p.Was.Membership != p.Is.Membership
}

// DeletedFrom returns the endpoints of a network that the change deletes.
func (c *Change) DeletedFrom(networkID string) (out []*Endpoint) {
	for _, p := range c.Endpoints {
		if p.Is == nil && p.Was.NetworkID == networkID {
			out = append(out, p.Was)
		}
	}
	return out
}
