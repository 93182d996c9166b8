package planner

import (
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// checkImageRights refuses to replace a container that a policy allows only by a label of its image. The container is older
// than its host's distrust of such labels, and its successor would be cut off.
func (p *planner) checkImageRights() {
	var checked []string

	for _, e := range p.Cluster.Endpoints {
		service := e.ComposeService
		i := slices.IndexFunc(e.ImageRights, p.stillNeedsImageRight)
		if e.ComposeProject != p.project.Name || i < 0 || slices.Contains(checked, service) || !p.mayCreateContainer(service) {
			continue
		}

		checked = append(checked, service)
		p.Refuse("service %q: policy %s allows it by the label %s, which comes from its image, but policies ignore an image's labels on a new container; "+
			"let the policy select a label that only the Compose file sets, such as %s=%[1]s",
			service, e.ImageRights[i].Policy, e.ImageRights[i].Labels, cnm.LabelComposeService)
	}
}

// mayCreateContainer reports whether the actions so far may give a service a new container.
func (p *planner) mayCreateContainer(service string) bool {
	return slices.ContainsFunc(p.Actions, func(action plan.Action) bool {
		start, _ := action.(plan.Start) // other actions have no forecasts
		return slices.ContainsFunc(start.Forecasts, func(f plan.Forecast) bool {
			return f.Service == service && (f.Outcome == plan.Created || f.Outcome == plan.Recreated)
		})
	})
}

// stillNeedsImageRight reports whether a policy selects the image's labels after the deployment too.
func (p *planner) stillNeedsImageRight(right httpapi.ImageRight) bool {
	isOwn := slices.ContainsFunc(p.Cluster.Policies, func(policy httpapi.Policy) bool {
		return policy.Name+"."+policy.Network == right.Policy && p.project.OwnsPolicy(policy)
	})
	if !isOwn {
		return true
	}

	for _, policies := range p.Policies {
		for _, policy := range policies {
			selectors := append([]string{cnm.FormatSelector(policy.To)}, policy.From...)
			if policy.Egress != nil {
				selectors = slices.Concat([]string{cnm.FormatSelector(policy.Egress.For)}, policy.Egress.Allow)
			}
			if slices.ContainsFunc(selectors, func(selector string) bool { return mentionsLabels(selector, right.Labels) }) {
				return true
			}
		}
	}

	return false
}

// mentionsLabels reports whether a policy's source or destination, such as "network:back,app=db:5432", has all of some labels.
func mentionsLabels(selector, labels string) bool {
	selector = "," + strings.ReplaceAll(selector, " ", "") + ","

	for label := range strings.SplitSeq(strings.ReplaceAll(labels, " ", ""), ",") {
		if !strings.Contains(selector, ","+label+",") && !strings.Contains(selector, ","+label+":") {
			return false
		}
	}

	return true
}
