package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file checks that a policy or a service lasts from its creation until somebody deletes it.

// object is a policy or a service. Their names never collide.
type object struct{ networkID, name string }

// promises tracks the policies and services that users can rely on.
type promises struct {
	// confirmed has the firewall number of each policy that was created without a warning.
	confirmed map[object]uint32
	// declared has the ID of each declared service that the store has had.
	declared map[object]string
	// deleting counts the deletions under way, and deletions all that have begun.
	deleting, deletions map[object]int
	// doomed has the IDs of the services that somebody has tried to delete. That may take effect much later.
	doomed map[string]bool
}

func newPromises() promises {
	return promises{
		confirmed: make(map[object]uint32),
		declared:  make(map[object]string),
		deleting:  make(map[object]int),
		deletions: make(map[object]int),
		doomed:    make(map[string]bool),
	}
}

// createPolicy creates a policy, and asks which hosts lack it, as "dnet policy create" does.
func (s *simulation) createPolicy(h *host, n *engine.Network, e event) {
	policy := object{networkID: n.ID, name: e.policyName()}
	ended := s.deletions[policy] - s.deleting[policy]
	draft, err := engine.NewPolicy(policy.name, "app="+e.to, []string{"app=" + e.from})
	s.fail(err)

	var confirmed *engine.Policy
	s.begin(h, e.kind, func(d *engine.Engine) error {
		if err := d.CreatePolicy(s.ctx, n, draft); err != nil {
			return err
		}
		if changed := d.View().Network(n.ID); changed != nil {
			if late, err := d.Shared.Acks.Lagging(s.ctx, changed); err == nil && len(late) == 0 {
				confirmed = changed.Policy(policy.name)
			}
		}
		return nil
	}, func(error) {
		if confirmed != nil && s.deletions[policy] == ended && !s.restored {
			s.confirmed[policy] = confirmed.Number
		}
	})
}

// beginDeletion ends the promises about an object. Call the result when the deletion has returned.
func (s *simulation) beginDeletion(h *host, o object) func(error) {
	s.deletions[o]++
	s.deleting[o]++

	delete(s.confirmed, o)
	for _, c := range s.containers {
		delete(c.policies, o)
	}
	for _, service := range h.Services(s.ctx, o.networkID) {
		if slices.Contains(service.Names, o.name) {
			s.doomed[service.ID] = true
		}
	}
	return func(error) { s.deleting[o]-- }
}

// confirmedFor returns the confirmed policies that select a container. A restored store may lack any of them.
func (s *simulation) confirmedFor(c *container) map[object]uint32 {
	policies := maps.Clone(s.confirmed)
	maps.DeleteFunc(policies, func(o object, _ uint32) bool {
		return s.restored || o.networkID != c.network.ID || !strings.HasSuffix(o.name, "-to-"+c.app)
	})
	return policies
}

// checkPolicies checks that a container which another host can reach has every policy that was confirmed before it
// started. That holds across a restore too.
func (s *simulation) checkPolicies() error {
	for _, c := range s.containers {
		if c.attached == nil || c.stopping || c.host.removed {
			continue
		}

		reaches := func(h *host) bool { return h != c.host && s.connected(c, h) }
		for policy, number := range c.policies {
			if !c.restrictedBy(number) && slices.ContainsFunc(s.order, reaches) {
				return fmt.Errorf("%s is reachable without the policy %s", c, policy.name)
			}
		}
	}
	return nil
}

func (c *container) restrictedBy(number uint32) bool {
	owner := c.attached.Endpoint.Owner()
	restricts := func(i netstate.Intent) bool { return i.Kind == netstate.Restrict && i.PolicyNumber == number }
	return slices.ContainsFunc(c.host.Observed(), func(part netstate.Part) bool {
		return part.Owner == owner && slices.ContainsFunc(part.Intents, restricts)
	})
}

// checkServices checks that a declared service leaves the store only by its deletion, or after a restore.
func (s *simulation) checkServices(endpoints []storedEndpoint) error {
	before := s.declared
	s.declared = make(map[object]string)
	for _, e := range endpoints {
		if e.Service && !e.Implied {
			s.declared[object{networkID: e.NetworkID, name: e.Name}] = e.id
		}
	}

	for service, id := range before {
		if s.declared[service] != id && !s.doomed[id] && !s.restored {
			return fmt.Errorf("the declared service %s is lost, though nobody has deleted it", service.name)
		}
	}
	return nil
}
