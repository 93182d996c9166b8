package egress

import (
	"context"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
)

// DNSProblems returns a description of each local Docker container that the named policy selects, but whose DNS queries
// bypass that policy.
func (f *Feature) DNSProblems(ctx context.Context, networkID, policy string) []string {
	v := f.Core.View()
	endpoints := v.EndpointsOf(networkID)

	found := make([][]string, len(endpoints))
	var group sync.WaitGroup
	for i, ep := range endpoints {
		sb := v.Sandbox(ep.SandboxID)
		if sb == nil || sb.Namespace.Kind != cnm.Handover {
			continue
		}

		egress := cnm.EgressOf(v, sb)
		isOtherPolicy := func(p cnm.EgressPolicy) bool { return p.Name != policy || p.Network.ID != networkID }
		egress.Policies = slices.DeleteFunc(egress.Policies, isOtherPolicy)
		if len(egress.Policies) > 0 {
			// Run concurrently, because each check may wait for a DNS probe.
			group.Go(func() { found[i] = f.describeDNSBypass(ctx, v, sb, egress) })
		}
	}

	group.Wait()
	return slices.Concat(found...)
}
