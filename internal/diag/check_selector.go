package diag

import (
	"strings"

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
		warnings := cluster.PolicyWarnings(v, n, e.Inside().Elsewhere)
		for i := range n.Policies {
			out = append(out, warnings(&n.Policies[i])...)
		}
	}
	return out
}

func (x *examination) checkSelectors() (out []complaint) {
	for _, text := range x.unmatched {
		fix := "correct the selector, or start a container with these labels"
		switch {
		case strings.Contains(text, "hosts file"):
			fix = "add the address to the policy"
		case strings.Contains(text, "earlier release"):
			fix = "upgrade these hosts"
		}
		out = append(out, warn(fix, "%s", text))
	}
	return out
}
