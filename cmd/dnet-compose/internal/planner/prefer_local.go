package planner

import (
	"strconv"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
)

func prefersLocal(labels map[string]string) bool {
	on, _ := strconv.ParseBool(labels[project.LabelPreferLocal])
	return on
}

// planPreferLocal checks the option prefer-local, and plans to turn it off for the services that no longer have it.
// That must precede the rollout: only the old containers' labels show that it was on, so after an interruption the next
// command could not tell.
func (p *planner) planPreferLocal() {
	for _, name := range p.Services {
		s := p.project.Services[name]
		inHostsFile := p.project.HasServiceOption(name, project.OptPreferLocal)
		_, hasOwnLabel := s.Labels[project.LabelPreferLocal]
		balancer, _ := p.overrides.BalancerOf(s)

		switch {
		case inHostsFile && hasOwnLabel && !prefersLocal(s.Labels):
			p.Refuse("service %q has prefer-local in %s, and its label %s says otherwise; remove one",
				name, p.project.FileName(), project.LabelPreferLocal)
		case inHostsFile && balancer == "":
			p.Warn("service %q: prefer-local has no effect, because it is not load-balanced between hosts", name)
		case !inHostsFile && !hasOwnLabel:
			if balancers := p.findPreferLocalBalancers(name); len(balancers) > 0 {
				p.Add(plan.EndPreferLocal{Service: name, Balancers: balancers})
			}
		}
	}
}

// findPreferLocalBalancers returns the dnet services, as NAME.NETWORK, for which a Compose service's existing
// containers have turned prefer-local on.
func (p *planner) findPreferLocalBalancers(service string) (balancers []string) {
	for _, h := range p.ListedHosts() {
		for _, container := range h.ContainersOf(p.project, service) {
			for network := range container.NetworkSettings.Networks {
				if n, _ := h.FindNetwork(network); n.OverlayName() != "" && prefersLocal(container.Labels) {
					suffix := "." + n.OverlayName() // the label may or may not end with it
					labelled := strings.TrimSuffix(container.Labels[project.LabelService], suffix)
					balancers = append(balancers, p.overrides.NameOn(n.OverlayName(), labelled)+suffix)
				}
			}
		}
	}

	return lists.SortUnique(balancers)
}
