package placement

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/httpapi"
)

const (
	// optDNSRR is a service's option in compose.hosts, and the value of deploy.endpoint_mode that means the same.
	optDNSRR = httpapi.ModeDNSRR
	// labelEndpointMode is the container label that makes the name of its dnet service resolve to the backends.
	labelEndpointMode = LabelService + ".endpoint-mode"
	// minDNSRR is the first dnet that knows labelEndpointMode.
	minDNSRR = "0.9"
)

// UsesDNSRR reports whether a service's name resolves to its containers even if it has a VIP. Its clients then choose
// a container themselves, and may keep that address for a while.
func (p *Placement) UsesDNSRR(service string) bool {
	return slices.Contains(p.listEndpointModes(p.services[service]), optDNSRR)
}

// listEndpointModes returns the distinct endpoint modes that compose.hosts, the key deploy.endpoint_mode and the user's
// own label ask for.
func (p *Placement) listEndpointModes(s types.ServiceConfig) (modes []string) {
	if p.hasServiceOption(s.Name, optDNSRR) {
		modes = append(modes, optDNSRR)
	}
	if s.Deploy != nil && s.Deploy.EndpointMode != "" {
		addOnce(&modes, s.Deploy.EndpointMode)
	}
	if label, given := s.Labels[labelEndpointMode]; given {
		addOnce(&modes, label)
	}
	return modes
}

// checkEndpointModes checks the endpoint mode of each of the command's services.
func (p *planner) checkEndpointModes() {
	for _, name := range p.Services {
		s := p.services[name]
		modes := p.listEndpointModes(s)
		balancer, _ := p.balancerOf(s)

		switch {
		case len(modes) == 0:
			p.announceVIP(s, balancer)
		case len(modes) > 1:
			p.refuse("service %q has the endpoint modes %q and %q; remove one from %s, deploy.endpoint_mode or its labels",
				name, modes[0], modes[1], FileName)
		case modes[0] != optDNSRR && modes[0] != httpapi.ModeVIP:
			p.refuse("service %q has the unknown endpoint mode %q; want vip or dnsrr", name, modes[0])
		case modes[0] == httpapi.ModeVIP && balancer == "":
			p.warn("service %q: endpoint_mode vip has no effect, because it is not load-balanced between hosts", name)
		case modes[0] == optDNSRR && balancer != "":
			p.checkDNSRR(s)
		}
	}
}

// announceVIP tells the user if a service with several containers on a host is about to get a VIP. With Docker alone,
// its name lists the containers, and clients such as nginx with ip_hash rely on that.
func (p *planner) announceVIP(s types.ServiceConfig, balancer string) {
	isUsersOwn := s.Labels[LabelService] != ""
	if balancer == "" || isUsersOwn || p.scaleOf(s.Name) < 2 {
		return
	}

	var existing []Container
	for _, h := range p.listedHosts() {
		existing = append(existing, p.containersOf(h, s.Name)...)
	}
	if slices.ContainsFunc(existing, func(c Container) bool { return c.Labels[LabelService] != "" }) {
		return
	}

	text := fmt.Sprintf("the name %q will resolve to one VIP instead of each container; "+
		"if its clients choose a container, as nginx does with ip_hash, add this line to %s: service %[1]s: %[3]s",
		s.Name, FileName, optDNSRR)
	if len(existing) > 0 {
		p.warn("%s", text)
	} else {
		p.note("%s", text)
	}
}

// checkDNSRR checks a load-balanced service that uses DNS round robin. An older daemon rejects the label, so its
// containers would not become backends. It also gives its own clients the VIP.
func (p *planner) checkDNSRR(s types.ServiceConfig) {
	for _, h := range p.listedHosts() {
		member := p.findMember(h)
		switch {
		case member == nil || !isVersionBefore(cmp.Or(h.Version, member.Release), minDNSRR):
		case p.IsPlacedOn(h.Name, s.Name):
			p.refuse("service %q: %s needs dnet %s or later for dnsrr; upgrade that host", s.Name, h.Name, minDNSRR)
		default:
			p.warn("service %q: on %s, its name resolves to the VIP until that host has dnet %s or later",
				s.Name, h.Name, minDNSRR)
		}
	}

	if p.hasServiceOption(s.Name, optPreferLocal) || prefersLocal(s.Labels) {
		p.warn("service %q: with dnsrr, prefer-local applies only to its published ports", s.Name)
	}
}
