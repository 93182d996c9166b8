package placement

import (
	"slices"
	"strconv"
	"strings"
)

const (
	// optPreferLocal is a service's option in compose.hosts, which gives its containers the label labelPreferLocal.
	optPreferLocal   = "prefer-local"
	labelPreferLocal = LabelService + "." + optPreferLocal
)

// EndPreferLocal turns the option prefer-local off. A dnet service keeps an option when the label that set it is gone.
type EndPreferLocal struct {
	Service string
	// Balancers are the dnet services of the Compose service, as NAME.NETWORK.
	Balancers []string
}

// Describe implements Action.
func (a EndPreferLocal) Describe() (string, []string) {
	return "", phrase("turn off prefer-local for %s", a.Service)
}

func prefersLocal(labels map[string]string) bool {
	on, _ := strconv.ParseBool(labels[labelPreferLocal])
	return on
}

// planPreferLocal checks the option prefer-local, and plans to turn it off for the services that no longer have it.
// That must precede the rollout: only the old containers' labels show that it was on, so after an interruption the next
// command could not tell.
func (p *planner) planPreferLocal() {
	for _, name := range p.Services {
		s := p.services[name]
		inHostsFile := p.hasServiceOption(name, optPreferLocal)
		_, hasOwnLabel := s.Labels[labelPreferLocal]
		balancer, _ := p.balancerOf(s)

		switch {
		case inHostsFile && hasOwnLabel && !prefersLocal(s.Labels):
			p.refuse("service %q has prefer-local in %s, and its label %s says otherwise; remove one",
				name, FileName, labelPreferLocal)
		case inHostsFile && balancer == "":
			p.warn("service %q: prefer-local has no effect, because it is not load-balanced between hosts", name)
		case !inHostsFile && !hasOwnLabel:
			if balancers := p.findPreferLocalBalancers(name); len(balancers) > 0 {
				p.addActions(EndPreferLocal{Service: name, Balancers: balancers})
			}
		}
	}
}

// findPreferLocalBalancers returns the dnet services, as NAME.NETWORK, for which a Compose service's existing
// containers have turned prefer-local on.
func (p *planner) findPreferLocalBalancers(service string) (balancers []string) {
	for _, h := range p.listedHosts() {
		for _, container := range p.containersOf(h, service) {
			for network := range container.NetworkSettings.Networks {
				if n, _ := h.findNetwork(network); n.overlayName() != "" && prefersLocal(container.Labels) {
					suffix := "." + n.overlayName() // the label may or may not end with it
					balancers = append(balancers, strings.TrimSuffix(container.Labels[LabelService], suffix)+suffix)
				}
			}
		}
	}

	slices.Sort(balancers)
	return slices.Compact(balancers)
}
