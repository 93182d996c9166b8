package netplan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// checkSelector refuses a policy that selects none of the project's services on its network. After a renaming or a typo, the
// service that it was meant for would be open.
func (p *Planner) checkSelector(network, name string, policy httpapi.DeclaredPolicy) {
	if p.Kind == plan.Restore || p.project.Partial { // the files may lack the service
		return
	}

	key, selector := "to", policy.To
	if policy.Egress != nil {
		key, selector = "for", policy.Egress.For
	}

	for networkKey, overlay := range p.overrides.Overlays {
		selects := func(service string) bool {
			return project.IsOnNetwork(p.project.Services[service], networkKey) && p.selectsService(selector, service, networkKey)
		}
		if overlay == network && slices.ContainsFunc(p.project.All(), selects) {
			return
		}
	}

	p.Refuse("policy %s: \"%s: %s\" selects no service of the project on network %s; correct it, or remove the policy; "+
		"declare a policy for other containers with dnet apply", name, key, cnm.FormatSelector(selector), network)
}

// selectsService reports whether a selector matches a container of a service on one of the project's networks.
func (p *Planner) selectsService(selector map[string]string, service, key string) bool {
	s := p.project.Services[service]
	names := slices.Concat(
		[]string{service, s.ContainerName, s.Hostname, p.overrides.FindBalancerOn(service, key), p.project.Name + "-" + service},
		project.AttachmentOf(s, key).Aliases,
		p.overrides.ListLinkAliases(service, key),
	)
	for number := range max(p.ScaleOf(s), 1) {
		names = append(names, strings.Join([]string{p.project.Name, service, fmt.Sprint(number + 1)}, p.project.Separator))
	}

	labels := map[string]string{}
	for _, h := range p.HostsOf(p.project, service) {
		if p.project.HasServiceOption(service, project.OptNamed) {
			names = append(names, project.Replica{Host: h.Name, Service: service}.LastingName())
		}
		if image := h.Images.Find(p.project.ImageOf(service)); image != nil { // such a label may close a container
			maps.Copy(labels, image.Config.Labels)
		}
	}

	labels[cnm.LabelName] = strings.Join(names, "\n")
	if s.Build != nil {
		maps.Copy(labels, s.Build.Labels)
	}
	maps.Copy(labels, s.Labels)
	maps.Copy(labels, p.overrides.LabelsOf(service))
	maps.Copy(labels, map[string]string{project.LabelProject: p.project.Name, project.LabelComposeService: service})

	// Compose's other labels tell the containers of a service apart.
	selector = maps.Clone(selector)
	maps.DeleteFunc(selector, func(label, _ string) bool {
		return strings.HasPrefix(label, "com.docker.compose.") && labels[label] == ""
	})

	return cnm.Selected(selector, labels)
}
