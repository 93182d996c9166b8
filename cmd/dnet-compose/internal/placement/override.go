package placement

import (
	"bytes"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"
)

const (
	// LabelService is the container label that names the dnet service of which it is a backend.
	LabelService = "dnet.service"
	// labelLocal keeps a service's ports to the hosts of its backends.
	labelLocal = LabelService + ".publish-local"
	// LabelPublish is the container label that lists a service's published ports.
	LabelPublish = LabelService + ".publish"
	// maxPorts is how many ports or ranges the daemon lets a service publish.
	maxPorts = 64
	// maxHolder is the longest value of the endpoint option "holder".
	maxHolder = 255
)

// reset, if true, removes a key from the project.
type reset bool

// MarshalYAML implements yaml.Marshaler.
func (reset) MarshalYAML() (any, error) {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!reset", Value: "null"}, nil
}

// replaced is a value that takes the place of the project's, instead of being merged with it.
type replaced[T any] struct{ value T }

// MarshalYAML implements yaml.Marshaler.
func (r replaced[T]) MarshalYAML() (any, error) {
	var node yaml.Node
	err := node.Encode(r.value)
	node.Tag = "!override"
	return &node, err
}

// added is a value that Compose merges with the project's.
type added[T any] struct{ value T }

// MarshalYAML implements yaml.Marshaler.
func (a added[T]) MarshalYAML() (any, error) { return a.value, nil }

// override is a Compose file. Only that of HashOverride has an environment; the others hold no secret.
type override struct {
	Name     string                     `yaml:"name,omitempty"`
	Services map[string]serviceOverride `yaml:"services"`
	Networks map[string]networkOverride `yaml:"networks,omitempty"`
}

type networkOverride struct {
	Driver  string                      `yaml:"driver"`
	Options replaced[map[string]string] `yaml:"driver_opts"`
	IPAM    replaced[map[string]string] `yaml:"ipam"`
}

type serviceOverride struct {
	Scale       *int                                 `yaml:"scale,omitempty"`
	Deploy      map[string]int                       `yaml:"deploy,omitempty"`
	PullPolicy  string                               `yaml:"pull_policy,omitempty"`
	Hostname    string                               `yaml:"hostname,omitempty"`
	NetworkMode string                               `yaml:"network_mode,omitempty"`
	Pid         reset                                `yaml:"pid,omitempty"`
	Ipc         reset                                `yaml:"ipc,omitempty"`
	VolumesFrom reset                                `yaml:"volumes_from,omitempty"`
	Volumes     yaml.Marshaler                       `yaml:"volumes,omitempty"`
	Labels      map[string]string                    `yaml:"labels,omitempty"`
	Ports       *replaced[[]types.ServicePortConfig] `yaml:"ports,omitempty"`
	Networks    map[string]attachmentOverride        `yaml:"networks,omitempty"`

	// Only HashOverride sets these.
	Profiles    reset                   `yaml:"profiles,omitempty"`
	EnvFile     reset                   `yaml:"env_file,omitempty"`
	Environment types.MappingWithEquals `yaml:"environment,omitempty"`
}

type attachmentOverride struct {
	Aliases []string          `yaml:"aliases,omitempty"`
	Options map[string]string `yaml:"driver_opts,omitempty"`
	IPv4    reset             `yaml:"ipv4_address,omitempty"`
	IPv6    reset             `yaml:"ipv6_address,omitempty"`
}

// Override returns the Compose override file that limits the project to the services placed on a host. A host that is
// not listed in compose.hosts gets no containers.
func (p *Placement) Override(host string) ([]byte, error) {
	return p.buildOverride(p.project.Name, host).encode()
}

// NamelessOverride is like Override, but omits the project's name. It is for the file that Compose loads automatically,
// which must not affect how Compose names the project.
func (p *Placement) NamelessOverride(host string) ([]byte, error) {
	return p.buildOverride("", host).encode()
}

// buildOverride returns a host's override. It turns bridge networks into overlays, and scales other hosts' services to
// zero. An empty projectName is omitted.
func (p *Placement) buildOverride(projectName, host string) override {
	out := override{Name: projectName, Services: map[string]serviceOverride{}, Networks: map[string]networkOverride{}}

	for key := range p.project.Networks {
		if p.convertsToOverlay(key) {
			n := networkOverride{Driver: driverPlugin}
			n.Options.value = p.pluginOptions(key)
			n.IPAM.value = map[string]string{"driver": "null"} // dnet assigns the addresses, not Docker
			out.Networks[key] = n
		}
	}

	for name, s := range p.services {
		if !p.IsPlacedOn(host, name) {
			out.Services[name] = overrideAbsentService(s)
			continue
		}

		// In a rollback, the service also mounts the saved ("pinned") copies of its earlier files.
		out.Services[name] = p.addPinnedMounts(p.overrideOwnService(s), Replica{Host: host, Service: name})
		out.Services[name] = p.addReplicaName(out.Services[name], Replica{Host: host, Service: name})
		if label := p.mountLabels[Replica{Host: host, Service: name}]; label != "" {
			out.Services[name].Labels[LabelMounts] = label
		}
	}

	return out
}

func (o override) encode() ([]byte, error) { return encodeComposeFile(o) }

// encodeComposeFile returns the text of a generated Compose file.
func encodeComposeFile[T any](file T) ([]byte, error) {
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)

	if err := encoder.Encode(file); err != nil {
		return nil, err
	}
	if err := encoder.Close(); err != nil {
		return nil, err
	}

	// The values have been interpolated once already.
	return bytes.ReplaceAll(text.Bytes(), []byte("$"), []byte("$$")), nil
}

// overrideAbsentService keeps another host's service in the project, because depends_on may name it, but gives it no
// container and no volume.
func overrideAbsentService(s types.ServiceConfig) serviceOverride {
	out := serviceOverride{Scale: new(0), PullPolicy: types.PullPolicyNever}
	if s.Deploy != nil { // Compose refuses a scale that differs from deploy.replicas
		out.Deploy = map[string]int{"replicas": 0}
	}
	if len(s.Volumes) > 0 {
		out.Volumes = &replaced[[]types.ServiceVolumeConfig]{}
	}

	// Drop references to other services' namespaces and volumes, because Compose looks for their containers even at
	// scale 0.
	out.Pid = s.Pid != ""
	out.Ipc = s.Ipc != ""
	out.VolumesFrom = len(s.VolumesFrom) > 0
	if s.NetworkMode != "" {
		out.NetworkMode = "none"
	}
	return out
}

// overrideOwnService returns the override of a service on one of its hosts: its networks, and its dnet service.
func (p *Placement) overrideOwnService(s types.ServiceConfig) serviceOverride {
	out := serviceOverride{Labels: map[string]string{}, Networks: map[string]attachmentOverride{}}
	for key := range s.Networks {
		if p.overlays[key] != "" {
			out.Networks[key] = p.overrideAttachment(s, key)
		}
	}
	if p.hasServiceOption(s.Name, optDockerAPI) {
		out.Volumes = &added[[]types.ServiceVolumeConfig]{dockerAPIMounts(s.Volumes)}
	}

	balancer, publishes := p.balancerOf(s)
	if balancer != s.Labels[LabelService] { // the user's own label needs no override
		out.Labels[LabelService] = balancer
	}
	if balancer != "" && p.hasServiceOption(s.Name, optPreferLocal) {
		out.Labels[labelPreferLocal] = "true"
	}
	if balancer != "" && p.UsesDNSRR(s.Name) {
		out.Labels[labelEndpointMode] = optDNSRR
	}

	// The dnet service takes over the ports that it can publish, and Docker keeps the rest.
	published, kept := splitPorts(s.Ports)
	if publishes && len(published) > 0 {
		out.Labels[LabelPublish] = strings.Join(published, ",")
		out.Ports = &replaced[[]types.ServicePortConfig]{kept}
		if !p.publishesEverywhere(s.Name) { // it has a dnet service only for start-first, so other hosts open no port
			out.Labels[labelLocal] = "true"
		}
	}
	return out
}

// overrideAttachment returns a service's settings for one of its overlay networks. Docker's IPAM is off there, so fixed
// addresses are reset, and passed in the driver option "ip" instead.
func (p *Placement) overrideAttachment(s types.ServiceConfig, key string) attachmentOverride {
	original := attachmentOf(s, key)
	options := map[string]string{}

	// The holder is the name under which dnet keeps an address for the service's next container.
	if original.DriverOpts["holder"] == "" {
		holder := p.project.Name + "-" + s.Name
		options["holder"] = holder[:min(len(holder), maxHolder)]
	}
	if addresses := p.fixedAddresses(s, key); len(addresses) > 0 && original.DriverOpts["ip"] == "" {
		options["ip"] = strings.Join(addresses, ",")
	}

	return attachmentOverride{
		Aliases: p.findLinkAliases(s.Name, key),
		Options: options,
		IPv4:    original.Ipv4Address != "",
		IPv6:    original.Ipv6Address != "",
	}
}

// findLinkAliases returns the names that "links" give a service on a network. Docker resolves them only on its host.
func (p *Placement) findLinkAliases(service, key string) []string {
	var aliases []string
	for _, client := range p.services {
		for _, link := range client.Links {
			target, alias, _ := strings.Cut(link, ":")
			hasAlias := alias != "" && alias != target
			if isOnNetwork(client, key) && target == service && hasAlias {
				aliases = append(aliases, alias)
			}
		}
	}
	slices.Sort(aliases)

	return slices.Compact(aliases)
}
