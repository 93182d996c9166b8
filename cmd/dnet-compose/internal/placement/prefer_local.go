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

// planPreferLocal checks the option, and turns it off for the services that no longer have it. That precedes the
// rollout, because only the old containers' labels tell an interrupted command's successor that it was on.
func (p *planner) planPreferLocal() {
	for _, name := range p.Services {
		s := p.services[name]
		asked := p.hasServiceOption(name, optPreferLocal)
		_, labelled := s.Labels[labelPreferLocal]
		balancer, _ := p.balancerOf(s)

		switch {
		case asked && labelled && !prefersLocal(s.Labels):
			p.refuse("service %q has prefer-local in %s, and its label %s says otherwise; remove one", name, FileName, labelPreferLocal)
		case asked && balancer == "":
			p.warn("service %q: prefer-local has no effect, because it is not load-balanced between hosts", name)
		case !asked && !labelled:
			if balancers := p.findPreferLocalBalancers(name); len(balancers) > 0 {
				p.addActions(EndPreferLocal{Service: name, Balancers: balancers})
			}
		}
	}
}

// findPreferLocalBalancers returns the dnet services for which a Compose service's present containers have turned prefer-local on.
func (p *planner) findPreferLocalBalancers(service string) (out []string) {
	for _, h := range p.listedHosts() {
		for _, container := range p.containersOf(h, service) {
			for network := range container.NetworkSettings.Networks {
				if n, _ := h.findNetwork(network); n.overlayName() != "" && prefersLocal(container.Labels) {
					suffix := "." + n.overlayName()
					out = append(out, strings.TrimSuffix(container.Labels[LabelService], suffix)+suffix)
				}
			}
		}
	}

	slices.Sort(out)
	return slices.Compact(out)
}
