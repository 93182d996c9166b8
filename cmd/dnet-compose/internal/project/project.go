package project

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// HostsOfContainer returns the hosts of the service to which a container's name belongs, or nil. The name is the
// service's container_name if it has one, and otherwise PROJECT-SERVICE-NUMBER.
func (p *Project) HostsOfContainer(name string) []string {
	for _, service := range p.All() {
		explicitName := p.Services[service].ContainerName
		number, hasPrefix := strings.CutPrefix(name, p.Name+p.Separator+service+p.Separator)
		_, err := strconv.ParseUint(number, 10, 32)
		isNumbered := hasPrefix && err == nil

		if (explicitName != "" && explicitName == name) || (explicitName == "" && isNumbered) {
			return p.HostsByService[service]
		}
	}

	return nil
}

// IsMisplaced reports whether the labels of a container on a host name a service that does not belong there.
func (p *Project) IsMisplaced(host string, labels map[string]string) bool {
	return !p.IsPlacedOn(host, labels[LabelComposeService])
}

// Project is a Compose project whose services have their hosts. It never changes after New has returned it. Its methods
// named With... return a changed copy, and its fields are only for reading.
type Project struct {
	hostsFile
	// Name is the project's name.
	Name string
	// Model is the Compose project. Its Services are only those of the active profiles.
	Model *types.Project
	// Services includes those of inactive profiles.
	Services types.Services
	// HostsByService holds each service's hosts, in the file's order.
	HostsByService map[string][]string
	// DeclaredOverlays maps the keys of the networks that span the hosts to dnet's names for them. It lacks the external
	// networks, because only the hosts know which of them are overlays.
	DeclaredOverlays map[string]string

	// ComposeFiles are the project's Compose files. Separator joins the parts of the names of containers and built
	// images.
	ComposeFiles []string
	Separator    string
	// Partial is true if the Compose files lack services or networks that compose.hosts names; see File.PlacePartial.
	Partial bool
	// Rollback is empty unless the project has earlier versions of some services.
	Rollback Rollback
	// Configuration is empty until a survey has found it. readOnly is set by WithReadOnly.
	Configuration Configuration
	readOnly      []string
	// Checkout is in place until WithCheckout has moved the project's paths.
	Checkout Checkout
}

// Invalidf returns an error for a mistake in the project's files or in the command line.
func Invalidf(format string, args ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, args...))
}

// New is File.Place for the text of a compose.hosts.
func New(project *types.Project, text string) (*Project, error) {
	return File{Text: text}.Place(project)
}

func newPlacement(project *types.Project, file hostsFile) (*Project, error) {
	p := &Project{
		hostsFile:        file,
		Name:             project.Name,
		Model:            project,
		Services:         project.AllServices(),
		HostsByService:   map[string][]string{},
		DeclaredOverlays: map[string]string{},
		Separator:        "-",
		Checkout:         Checkout{Directory: project.WorkingDir, IsInPlace: true},
	}
	if err := p.assignHosts(); err != nil {
		return nil, err
	}

	problems := slices.Concat(p.checkNetworkOptions(), p.assignOverlays(), p.checkServiceOptions(), p.checkNamed())
	for _, name := range lists.SortedKeys(p.Services) {
		problems = append(problems, p.checkService(p.Services[name]), p.checkHookPartners(p.Services[name]))
	}
	if err := errors.Join(problems...); err != nil {
		return nil, cnm.E("", cnm.Invalid, err)
	}
	return p, nil
}

// WithFiles returns the project with the names of its Compose files. If isCompatible is set, its containers are named as in
// Compose 1: app_web_1.
func (p Project) WithFiles(files []string, isCompatible bool) *Project {
	p.ComposeFiles = files
	if isCompatible {
		p.Separator = "_"
	}

	return &p
}

// assignHosts fills p.HostsByService. The first host gets the services that no line names.
func (p *Project) assignHosts() error {
	for _, h := range p.Hosts {
		for _, name := range h.services {
			if err := p.CheckNames(name); err != nil {
				return lineError(p.FileName(), h.line, "%v", err)
			}
			if p.IsPlacedOn(h.Name, name) {
				return lineError(p.FileName(), h.line, "service %q is named twice; for more containers on each host, use scale", name)
			}
			p.HostsByService[name] = append(p.HostsByService[name], h.Name)
		}
	}

	for name := range p.Services {
		if p.HostsByService[name] == nil {
			p.HostsByService[name] = []string{p.Hosts[0].Name}
		}
	}

	return nil
}

// CheckNames returns an error unless the project has these services.
func (p *Project) CheckNames(services ...string) error {
	for _, name := range services {
		if err := p.checkNotJob(name); err != nil {
			return err
		}
		if _, known := p.Services[name]; !known {
			return Invalidf("the project has no service %q; %s", name, spelling.Hint(name, lists.SortedKeys(p.Services)))
		}
	}
	return nil
}

// IsPlacedOn reports whether compose.hosts places a service on a host. The service need not have a container there.
func (p *Project) IsPlacedOn(host, service string) bool {
	return slices.Contains(p.HostsByService[service], host)
}

// ServicesOn narrows a list of services to the ones that compose.hosts places on a host.
func (p *Project) ServicesOn(host string, services []string) []string {
	return lists.Filter(services, func(name string) bool { return p.IsPlacedOn(host, name) })
}

// Replicated reports whether a service has several hosts.
func (p *Project) Replicated(service string) bool { return len(p.HostsByService[service]) > 1 }

// HostsOfServices returns the hosts of the services that a function selects, in the file's order.
func (p *Project) HostsOfServices(selects func(types.ServiceConfig) bool) (hosts []string) {
	services := lists.Filter(lists.SortedKeys(p.Services), func(name string) bool { return selects(p.Services[name]) })
	for _, h := range p.Hosts {
		if len(p.ServicesOn(h.Name, services)) > 0 {
			hosts = append(hosts, h.Name)
		}
	}
	return hosts
}

// SharedServicesOf returns the services whose namespaces or volumes a service shares.
func SharedServicesOf(s types.ServiceConfig) (services []string) {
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
func (p *Project) checkService(s types.ServiceConfig) error {
	for _, host := range p.HostsByService[s.Name] {
		for _, partner := range SharedServicesOf(s) {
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

	for _, key := range lists.SortedKeys(s.Networks) {
		// Replicas would have the same address, which works only if each host has a bridge of its own.
		if hasFixedAddress(s, key) && !p.HasNetworkOption(key, OptLocal) {
			return fmt.Errorf("service %q has a fixed address on network %q, but runs on the hosts %s; give it one host",
				s.Name, key, lists.Join(p.HostsByService[s.Name]))
		}
	}

	// The replicas' ports go to one dnet service, for which the daemon has a limit.
	if published, _ := SplitPorts(s.Ports); len(published) > MaxPorts {
		return fmt.Errorf("service %q publishes more than %d ports or ranges, counting IPv4 and IPv6 separately; "+
			"give it one host",
			s.Name, MaxPorts)
	}
	return nil
}

// HasService reports whether the Compose files define a service.
func (p *Project) HasService(name string) bool { return p.CheckNames(name) == nil }

// CheckHostName returns an error unless compose.hosts lists a host.
func (p *Project) CheckHostName(name string) error {
	names := lists.Map(p.Hosts, func(h Host) string { return h.Name })
	if slices.Contains(names, name) {
		return nil
	}

	return cnm.E("", cnm.NotFound, fmt.Errorf("%s has no host %q; %s", p.FileName(), name, spelling.Hint(name, names)))
}

// checkHookPartners returns an error if a pre_start hook refers to the namespaces or volumes of a service of another
// host, and its service does not.
func (p *Project) checkHookPartners(s types.ServiceConfig) error {
	for _, hook := range s.PreStart {
		for _, partner := range SharedServicesOf(types.ServiceConfig{ContainerSpec: hook.ContainerSpec}) {
			isElsewhere := slices.ContainsFunc(p.HostsByService[s.Name], func(host string) bool { return !p.IsPlacedOn(host, partner) })
			if isElsewhere && !slices.Contains(SharedServicesOf(s), partner) {
				return fmt.Errorf("a pre_start hook of service %q shares a namespace or volumes with %q; give both the same hosts",
					s.Name, partner)
			}
		}
	}

	return nil
}

// checkNotJob returns an error if a name is that of a top-level job, which has no host.
func (p *Project) checkNotJob(name string) error {
	if _, isJob := p.Model.AllJobs()[name]; isJob {
		return Invalidf("%q is under jobs, which dnet compose does not support; make it a service with a profile", name)
	}

	return nil
}

// IsProvider reports whether Compose runs a program for a service, instead of a container.
func (p *Project) IsProvider(name string) bool { return p.Services[name].Provider != nil }
