package engine_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// plannedContainers returns the number of containers whose kernel state is computed when a policy is created.
func plannedContainers(t *testing.T, e *engine.Engine, networkID string, policy engine.Policy) int {
	t.Helper()
	was := e.View().Network(networkID)
	is := *was
	is.Policies = append([]engine.Policy{policy}, was.Policies...) // its name sorts first
	is.NumberPolicies(e.View())
	change := &cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Was: was, Is: &is}}}
	if err := engine.CoreOf(e).Commit(t.Context(), change); err != nil {
		t.Fatal(err)
	}

	parts, err := engine.CoreOf(e).Parts(e.View(), change)
	if err != nil {
		t.Fatal(err)
	}
	planned := make(map[string]bool)
	for _, part := range parts {
		if id := core.OwnerID("endpoint", part.Owner); id != "" {
			planned[id] = true
		}
	}
	return len(planned)
}

func TestPolicyPlansOnlyItsContainers(t *testing.T) {
	kinds := map[string]func(name, job, peer string) (engine.Policy, error){
		"egress": func(name, job, peer string) (engine.Policy, error) {
			return engine.NewEgressPolicy(name, "job="+job, "job="+peer+":80", "example.org:443")
		},
		"ingress": func(name, job, peer string) (engine.Policy, error) {
			return engine.NewPolicy(name, "job="+job, []string{"job=" + peer}, "80")
		},
	}
	for kind, newPolicy := range kinds {
		for _, jobs := range []int{4, 40} {
			e := openFake(t, engine.Config{})
			n, err := e.EnsureNetwork(t.Context(), "ci")
			if err != nil {
				t.Fatal(err)
			}
			for i := range jobs {
				job := fmt.Sprint("job", i)
				policy, err := newPolicy(job, job, job)
				if err == nil {
					err = e.CreatePolicy(t.Context(), n, policy)
				}
				if err == nil {
					_, err = e.AddContainer(t.Context(), job, engine.WithNetwork(n, engine.WithEndpointLabel("job", job)))
				}
				if err != nil {
					t.Fatal(err)
				}
			}

			policy, err := newPolicy("another", "job1", "job2")
			if err != nil {
				t.Fatal(err)
			}
			if policy.Egress == nil { // with a list of sources that no other policy has
				policy.From = append(policy.From, engine.PolicyPeer{Labels: map[string]string{"job": "none"}})
			}
			if got := plannedContainers(t, e, n.ID, policy); got != 2 {
				t.Errorf("an %s policy that selects one of %d containers and allows another plans %d", kind, jobs, got)
			}
		}
	}
}

// drawPolicy returns a policy whose selectors are so few that policies often share them.
func drawPolicy(w *walk, name string) engine.Policy {
	to := rapid.SampledFrom([]string{"", "app=a", "app=b", "app=a,tier=x", "name=web", "app=none"}).Draw(w.T, "selector")
	var policy engine.Policy
	var err error
	if rapid.Bool().Draw(w.T, "egress") {
		destinations := rapid.SampledFrom([]string{"app=a", "app=b:80", "service:web", "network:two,app=a", "192.0.2.0/24"})
		if policy, err = engine.NewEgressPolicy(name, to, rapid.SliceOfNDistinct(destinations, 0, 2, rapid.ID).Draw(w.T, "allow")...); err == nil {
			policy.Egress.Audit = rapid.Bool().Draw(w.T, "audit")
		}
	} else {
		sources := rapid.SampledFrom([]string{"app=a", "tier=x", "network:two", "192.0.2.0/24"})
		policy, err = engine.NewPolicy(name, to, rapid.SliceOfNDistinct(sources, 0, 2, rapid.ID).Draw(w.T, "from"))
	}
	if err != nil {
		w.Fatal(err)
	}
	return policy
}

// addLabelled adds a container with random labels to one or both networks.
func addLabelled(w *walk, id string, networks []*engine.Network) {
	var options []engine.ContainerOption
	for _, n := range rapid.SliceOfNDistinct(rapid.SampledFrom(networks), 1, 2, rapid.ID).Draw(w.T, "networks") {
		labels := rapid.SampledFrom([]map[string]string{
			{"app": "a"}, {"app": "b"}, {"app": "a", "tier": "x"}, {"dnet.image.app": "b", "tier": "x"}, {cnm.LabelRuntimeLabels: cnm.LabelsPending},
		}).Draw(w.T, "labels")
		alias := rapid.SampledFrom([]string{"web", "other"}).Draw(w.T, "alias")
		options = append(options, engine.WithNetwork(n, engine.WithAlias(alias), func(ep *engine.Endpoint) error {
			ep.Labels = labels
			return nil
		}))
	}
	if _, err := w.AddContainer(context.Background(), id, options...); err != nil {
		w.Fatal(err)
	}
}

// A change of policies plans only some containers, so a container that is wrongly left out would keep its old rules.
func TestPolicyWalks(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		ctx := context.Background()
		w := &walk{T: r, host: machine{kerneltest.NewFake()}, store: records{memory.New()}, run: t.TempDir()}
		w.open(nil)
		defer w.Close()

		var networks []*engine.Network
		for _, name := range []string{"one", "two"} {
			n, err := w.EnsureNetwork(ctx, name)
			if err != nil {
				w.Fatal(err)
			}
			networks = append(networks, n)
		}
		for i := range 4 {
			addLabelled(w, fmt.Sprint("c", i), networks)
		}

		for range 12 {
			name := rapid.SampledFrom([]string{"p", "q", "r", "s"}).Draw(r, "policy")
			n := w.View().Network(networks[rapid.SampledFrom([]int{0, 0, 0, 1}).Draw(r, "network")].ID)
			var err error
			switch old := n.Policy(name); {
			case old == nil:
				err = w.CreatePolicy(ctx, n, drawPolicy(w, name))
			case rapid.Bool().Draw(r, "delete"):
				err = w.DeletePolicy(ctx, n, name)
			default: // an edit keeps the policy's number
				edited := drawPolicy(w, name)
				edited.Number = old.Number
				err = engine.CoreOf(w.inside).EditPolicies(ctx, n.ID, func(all []engine.Policy) ([]engine.Policy, error) {
					all[slices.IndexFunc(all, func(p engine.Policy) bool { return p.Name == name })] = edited
					return all, nil
				})
			}
			w.allowed(err)

			if found, err := w.Repair(ctx, engine.RepairOptions{DryRun: true}); err != nil || len(found) > 0 {
				w.Fatalf("after a change of policy %s of network %s, there is something to repair: %v, %v", name, n.Name, found, err)
			}
		}
	})
}
