// Package placement computes what dnet compose does with a project and its compose.hosts: each host's override, the
// reasons not to start, and the list of actions. It reads no file and asks no host.
//
// A service is "placed" on the hosts that compose.hosts gives it. The "local" host is the one on which the command
// runs. A network's "key" is its name within the Compose file, without the project's prefix.
package placement

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// Placement is a project whose services have their hosts.
type Placement struct {
	hostsFile
	project *types.Project
	// services includes those of inactive profiles.
	services types.Services
	// hostsByService holds each service's hosts, in the file's order.
	hostsByService map[string][]string
	// overlays maps the keys of the networks that span the hosts to dnet's names for them.
	overlays map[string]string
	// servers lists the services that were serving before the command.
	servers []string
	// mountLabels has the values of LabelMounts.
	mountLabels map[Replica]string
	// keptBalancers has, by service, the dnet services that the hosts already have.
	keptBalancers map[string]keptBalancer
	// withholdsNames is set by WithholdReplicaNames.
	withholdsNames bool

	// ComposeFiles are the project's Compose files. Separator joins the parts of the names of containers and built
	// images.
	ComposeFiles []string
	Separator    string
	// Partial is true if the Compose files lack services or networks that compose.hosts names; see NewPartial.
	Partial bool
	// Rollback is nil unless the project has earlier versions of some services.
	Rollback *Rollback
	// Checkout is nil if the command runs on a host, and the project has the same path there as on the others.
	Checkout *Checkout
}

func invalid(format string, args ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, args...))
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

func joinWithCommas(names []string) string { return strings.Join(names, ", ") }

// New places a project by the text of its compose.hosts. It refuses a placement that cannot work.
func New(project *types.Project, text string) (*Placement, error) {
	file, err := parseHosts(text)
	if err != nil {
		return nil, err
	}

	return newPlacement(project, file)
}

func newPlacement(project *types.Project, file hostsFile) (*Placement, error) {
	p := &Placement{
		hostsFile: file, project: project, services: project.AllServices(),
		hostsByService: map[string][]string{}, overlays: map[string]string{}, Separator: "-",
	}
	if err := p.assignHosts(); err != nil {
		return nil, err
	}

	problems := slices.Concat(p.checkNetworkOptions(), p.assignOverlays(), p.checkServiceOptions(), p.checkNamed())
	for _, name := range sortedKeys(p.services) {
		problems = append(problems, p.checkService(p.services[name]), p.checkHookPartners(p.services[name]))
	}
	if err := errors.Join(problems...); err != nil {
		return nil, cnm.E("", cnm.Invalid, err)
	}
	return p, nil
}

// assignHosts fills p.hostsByService. The first host gets the services that no line names.
func (p *Placement) assignHosts() error {
	for _, h := range p.Hosts {
		for _, name := range h.services {
			if err := p.CheckNames(name); err != nil {
				return lineError(h.line, "%v", err)
			}
			if p.IsPlacedOn(h.Name, name) {
				return lineError(h.line, "service %q is named twice; for more containers on each host, use scale", name)
			}
			p.hostsByService[name] = append(p.hostsByService[name], h.Name)
		}
	}

	for name := range p.services {
		if p.hostsByService[name] == nil {
			p.hostsByService[name] = []string{p.Hosts[0].Name}
		}
	}

	return nil
}

// CheckNames returns an error unless the project has these services.
func (p *Placement) CheckNames(services ...string) error {
	for _, name := range services {
		if err := p.checkNotJob(name); err != nil {
			return err
		}
		if _, known := p.services[name]; !known {
			return invalid("the project has no service %q; %s", name, spelling.Hint(name, sortedKeys(p.services)))
		}
	}
	return nil
}

// IsPlacedOn reports whether compose.hosts places a service on a host. The service need not have a container there.
func (p *Placement) IsPlacedOn(host, service string) bool {
	return slices.Contains(p.hostsByService[service], host)
}

// ServicesOn narrows a list of services to the ones that compose.hosts places on a host.
func (p *Placement) ServicesOn(host string, services []string) []string {
	return filter(services, func(name string) bool { return p.IsPlacedOn(host, name) })
}

// Replicated reports whether a service has several hosts.
func (p *Placement) Replicated(service string) bool { return len(p.hostsByService[service]) > 1 }

// hostsOfServices returns the hosts of the services that a function selects, in the file's order.
func (p *Placement) hostsOfServices(selects func(types.ServiceConfig) bool) (hosts []string) {
	services := filter(sortedKeys(p.services), func(name string) bool { return selects(p.services[name]) })
	for _, h := range p.Hosts {
		if len(p.ServicesOn(h.Name, services)) > 0 {
			hosts = append(hosts, h.Name)
		}
	}
	return hosts
}

// sharedServicesOf returns the services whose namespaces or volumes a service shares.
func sharedServicesOf(s types.ServiceConfig) (services []string) {
	for _, mode := range []string{s.NetworkMode, s.Pid, s.Ipc} {
		if name, namesService := strings.CutPrefix(mode, types.ServicePrefix); namesService {
			services = append(services, name)
		}
	}
	for _, from := range s.VolumesFrom {
		if !strings.HasPrefix(from, types.ContainerPrefix) {
			name, _, _ := strings.Cut(from, ":")
			services = append(services, name)
		}
	}
	return services
}

// checkService returns an error if a service cannot work on the hosts that it has.
func (p *Placement) checkService(s types.ServiceConfig) error {
	for _, host := range p.hostsByService[s.Name] {
		for _, partner := range sharedServicesOf(s) {
			if !p.IsPlacedOn(host, partner) {
				return fmt.Errorf("service %q shares a namespace or volumes with %q, which %s does not run; "+
					"give both the same hosts",
					s.Name, partner, host)
			}
		}
	}

	if !p.Replicated(s.Name) {
		return nil
	}

	for _, key := range sortedKeys(s.Networks) {
		// Replicas would have the same address, which works only if each host has a bridge of its own.
		if hasFixedAddress(s, key) && !p.hasNetworkOption(key, optLocal) {
			return fmt.Errorf("service %q has a fixed address on network %q, and the hosts %s; give it one host",
				s.Name, key, joinWithCommas(p.hostsByService[s.Name]))
		}
	}

	// The replicas' ports go to one dnet service, for which the daemon has a limit.
	if published, _ := splitPorts(s.Ports); len(published) > maxPorts {
		return fmt.Errorf("service %q publishes more than %d ports or ranges, counting IPv4 and IPv6 apart; "+
			"give it one host",
			s.Name, maxPorts)
	}
	return nil
}

// Starter returns the text of a first compose.hosts for the user to edit. It lists the hosts without services, so
// everything stays on the first one. Its comments name the services that look stateless. Without hosts, the file is
// for a machine outside the cluster.
func Starter(project *types.Project, hosts []string) string {
	var stateless []string
	for _, name := range sortedKeys(project.Services) {
		if s := project.Services[name]; len(s.Ports) > 0 && !slices.ContainsFunc(s.Volumes, holdsData) {
			stateless = append(stateless, name)
		}
	}

	lines := []string{
		"# Each line is a host and its services. The first host also runs whatever no line names.",
		"# Services: " + joinWithCommas(sortedKeys(project.AllServices())),
	}
	if len(stateless) > 0 {
		lines = append(lines, "# With ports, and without a writable volume in the file: "+joinWithCommas(stateless))
	}

	if len(hosts) == 0 {
		lines = append(lines, "# Add each server's SSH login, such as root@192.0.2.1, on a line of its own.",
			DirectoryLine(project.Name))
	}
	for _, host := range hosts {
		if !hostName.MatchString(host) { // the name comes from that host, so an odd one is quoted and commented out
			host = fmt.Sprintf("# %q", host)
		}
		lines = append(lines, host)
	}
	return strings.Join(lines, "\n") + "\n"
}
