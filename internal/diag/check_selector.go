package diag

import (
	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster"
)

// unmatchedSelectors describes the selectors of policies that match no container on any host.
func unmatchedSelectors(e *engine.Engine) (out []string) {
	v := e.View()
	for _, n := range v.Networks() {
		if len(n.Policies) == 0 {
			continue
		}
		containers := cluster.ContainerLabels(v, n.ID, e.Inside().Elsewhere(n.ID))
		for i := range n.Policies {
			out = append(out, n.PolicyWarnings(&n.Policies[i], containers)...)
		}
	}
	return out
}

func (x *examination) checkSelectors() (out []complaint) {
	for _, text := range x.unmatched {
		out = append(out, warn("correct the selector, or start a container with these labels", "%s", text))
	}
	return out
}
