package cnm

import (
	"context"
	"reflect"
	"slices"

	"github.com/docker/libnetwork/internal/netstate"
)

// Pair is a record before and after a change. If Was is nil the record is created, if Is is
// nil it is deleted; if both are equal the record stays, and the machine is repaired to match
// it.
type Pair[R any] struct{ Was, Is *R }

// one returns the record of a pair, the new one if there is one.
func (p Pair[R]) one() *R {
	if p.Is != nil {
		return p.Is
	}
	return p.Was
}

// Change is the set of records that an operation changes. Until it is committed, the new
// records are drafts that features complete.
type Change struct {
	Networks  []Pair[Network]
	Endpoints []Pair[Endpoint]
	Sandboxes []Pair[Sandbox]
	// Self is committed like these, unless it is zero. Its fields are stored as Entries, in the formats of their owners.
	Self    Pair[Self]
	Entries []Pair[KeyValue]
	// Forwarding is committed like these, and not stored.
	Forwarding []Pair[Forwarding]
	// Cluster, if it is not nil, and the four lists below are facts, which are learned and never rolled back.
	Cluster       *Cluster
	Elsewhere     []Pair[Elsewhere]
	RoutingMeshes []Pair[RoutingMesh]
	Health        []Pair[Health]
	// Drained are the backends whose connections have been reset at the end of their drains.
	Drained []*Endpoint
	// Messages are those to other processes that begin to wait for delivery, or need no
	// delivery any more.
	Messages []Pair[Message]
	// Source is the path of the namespace that a sandbox is bound to by the change.
	Source string
	// Here says of networks of global scope, and of their services, that only this host's copies come or go.
	Here bool
	// Repair says that the records stay, and that the machine is made to match them, as after
	// a restart. What fails is logged and tried again at the next repair; the rest goes on.
	Repair bool
	// Found, if it is not nil, returns what the machine holds of wanted parts, in place of
	// what it holds by the records before.
	Found func(wanted []netstate.Part) []netstate.Part
	// Keep are parts that other records have too, which stay if the change is taken back.
	Keep []netstate.Part
	// Gone are the paths of namespaces in which nothing must be done any more.
	Gone []string
	// Subjects are what errors about records begin with, by their ids, where a user has declared several at once.
	Subjects map[string]string
	// Applied are the changes that were made to the machine, when the change is committed.
	Applied netstate.Changes

	backends []*Endpoint

	beside []func(context.Context) error
	then   []func(context.Context) error
	done   []func()
	late   []func(context.Context)
}

// About gives an error about a record its subject, if there is one.
func (c *Change) About(id string, err error) error {
	if subject := c.Subjects[id]; subject != "" {
		return Wrap(subject, err)
	}
	return err
}

// Done adds a function that is called as soon as the change is committed. It cannot fail.
func (c *Change) Done(do func()) { c.done = append(c.done, do) }

// DoDone calls the functions of Done, in order.
func (c *Change) DoDone() {
	for _, do := range c.done {
		do()
	}
}

// Beside adds a function that is called while the records and the machine are changed, and needs neither. If
// it fails, the whole change is rolled back.
func (c *Change) Beside(do func(context.Context) error) { c.beside = append(c.beside, do) }

// DoBeside calls the functions of Beside, in order.
func (c *Change) DoBeside(ctx context.Context) error {
	for _, do := range c.beside {
		if err := do(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Then adds a function that is called when the machine matches the records. If it fails, the
// whole change is rolled back.
func (c *Change) Then(do func(context.Context) error) { c.then = append(c.then, do) }

// DoThen calls the functions of Then, in order.
func (c *Change) DoThen(ctx context.Context) error {
	for _, do := range c.then {
		if err := do(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Later adds a function that is called when the change is committed and the locks of its
// records are released, before the operation returns.
func (c *Change) Later(do func(context.Context)) { c.late = append(c.late, do) }

// DoLate calls the functions of Later, once.
func (c *Change) DoLate(ctx context.Context) {
	late := c.late
	c.late = nil
	for _, do := range late {
		do(ctx)
	}
}

// NetworkIDs returns the ids of the networks that the change concerns, sorted.
func (c *Change) NetworkIDs() []string {
	var ids []string
	for _, p := range c.Networks {
		ids = append(ids, p.one().ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// SandboxIDs returns the ids of the sandboxes that the change concerns, sorted: its own, and
// those that its endpoints are in, or were.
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

// Owners returns the owners of what the change's records describe.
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

// DropUnchanged turns pairs whose drafts equal the old records into pairs that keep them.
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

// Since returns the part of the change that was added after an earlier state of it.
func (c *Change) Since(networks, endpoints int) *Change {
	return &Change{Networks: slices.Clip(c.Networks[networks:]), Endpoints: slices.Clip(c.Endpoints[endpoints:]), Repair: c.Repair}
}

// Take adds the functions that features registered while they processed a part of the change.
func (c *Change) Take(part *Change) {
	c.Messages = append(c.Messages, part.Messages...)
	c.Health = append(c.Health, part.Health...)
	c.then = append(c.then, part.then...)
	c.done = append(c.done, part.done...)
	c.late = append(c.late, part.late...)
	c.Keep = append(c.Keep, part.Keep...)
}

// EditEndpoint returns the draft of an endpoint's record, which becomes part of the change if
// it is not yet. Is is the current record.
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

// Joins reports whether a pair puts the endpoint into a sandbox that it is not in.
func Joins(p Pair[Endpoint]) bool {
	return p.Is != nil && p.Is.SandboxID != "" && (p.Was == nil || p.Was.SandboxID != p.Is.SandboxID)
}

// Leaves reports whether a pair takes the endpoint out of the sandbox that it is in.
func Leaves(p Pair[Endpoint]) bool {
	return p.Was != nil && p.Was.SandboxID != "" && (p.Is == nil || p.Is.SandboxID != p.Was.SandboxID)
}

// ChangesMembership reports whether a pair enables, disables or drains a service backend.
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
