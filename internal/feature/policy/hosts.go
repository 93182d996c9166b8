package policy

import (
	"fmt"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// checkHosts returns an error if a change of a cluster network's policies gives a container more of them than another host's
// release can enforce. The container may be on any host, because it may be recreated on that one.
func checkHosts(v *cnm.View, c *cnm.Change, p cnm.Pair[cnm.Network]) error {
	if c.LocalOnly || p.Is.Scope != cnm.Global || len(cnm.HostsWithout(v, cnm.CanManyPolicies)) == 0 {
		return nil
	}
	if err := v.Require(p.Is.Requirements(), p.Was.Requirements()); err != nil {
		return err
	}
	before, after := countPolicies(v), countPolicies(v.With(c))
	for _, name := range slices.Sorted(maps.Keys(after)) {
		was, is := before[name], after[name]
		if is.Ingress > max(was.Ingress, cnm.FewPolicies) || is.Egress > max(was.Egress, cnm.FewPolicies) {
			return v.Require([]cnm.Requirement{cnm.CanManyPolicies.For(fmt.Sprintf("more than %d policies for the container %s", cnm.FewPolicies, name))}, nil)
		}
	}
	return nil
}

// countPolicies counts the policies of all cluster networks for each container, which it names for messages.
func countPolicies(v *cnm.View) map[string]cnm.PolicyCount {
	out := make(map[string]cnm.PolicyCount)
	for _, n := range v.Networks() {
		if n.Scope != cnm.Global || len(n.Policies) == 0 {
			continue
		}
		add := func(name string, labels map[string]string) {
			more := cnm.CountPolicies(n, labels)
			out[name] = cnm.PolicyCount{Ingress: out[name].Ingress + more.Ingress, Egress: out[name].Egress + more.Egress}
		}
		for _, ep := range v.EndpointsOf(n.ID) {
			if sb := v.Sandbox(ep.SandboxID); sb != nil {
				add(fmt.Sprintf("%q", sb.Called()), cnm.LabelsOf(ep, sb))
			}
		}
		for r := range cnm.RemotesOf(v, n.ID).Values() {
			if r.Container != "" {
				add(fmt.Sprintf("%q of host %s", cnm.RemoteName(r), cluster.ShortNode(r.Node)), r.Labels)
			}
		}
	}
	return out
}
