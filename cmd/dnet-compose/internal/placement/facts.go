package placement

import (
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
)

// LabelProject is the label in which Compose names the project of a container or network.
const LabelProject = "com.docker.compose.project"

// LabelWorkingDir is the label in which Compose names the directory of a container's project.
const LabelWorkingDir = LabelProject + ".working_dir"

// Survey is the state of the hosts before a command.
type Survey struct {
	Cluster Cluster
	// Hosts are the hosts that have answered. Unreachable holds the error of each host in compose.hosts that was asked
	// and did not answer.
	Hosts       []*Facts
	Unreachable map[string]error
	// LocalPaths describes Placement.Paths on the local host. Files describes the local originals of the mounts that were
	// scanned on the other hosts, or is nil.
	LocalPaths map[string]PathKind
	Files      *mounted.Report
	// ComposeVersion is that of the Docker Compose that runs the steps.
	ComposeVersion string
	// Record is the project's record, or nil if the command has not read it.
	Record *versions.Record
	Now    time.Time
}

// Cluster is what the command's daemon knows.
type Cluster struct {
	// Address is the value of --host for that daemon. It is empty for the daemon of this host.
	Address   string
	Hosts     []httpapi.Host
	Endpoints []httpapi.Endpoint
	Networks  []httpapi.Network
	// Policies has the ingress and the egress policies.
	Policies []httpapi.Policy
}

// Facts is what a host has reported.
type Facts struct {
	// Name is the host's name in compose.hosts. Unlisted is true for a cluster host that the file does not list.
	Name     string
	Unlisted bool
	// IsLocal is true for the host of the command.
	IsLocal bool
	// SSH holds the arguments with which ssh reaches it, if it does.
	SSH []string
	// ID and Version are those of its dnet. Version is empty on a host without a shell.
	ID, Version                 string
	DockerVersion, Architecture string
	// DockerAPI is the socket of its read-only Docker API, or empty.
	DockerAPI string
	// Containers, Networks and Volumes are all that its Docker has.
	Containers []Container
	Networks   []Network
	Volumes    []Volume
	// Mounts describes the sources of the mounts of its services.
	Mounts MountFacts
	// Data describes the data at the paths that Placement.DataToDescribe names.
	Data map[string]datamove.Info
	// Hashes has Compose's checksum of the settings of each service, under HashOverride. It is nil unless the command
	// needs a forecast.
	Hashes map[string]string
	Images ImageFacts
	// States describes the containers of the command's services, by ID. Only "ps" reads it.
	States map[string]ContainerState
	// Paths describes those of Placement.Paths. It is nil on a host without a shell.
	Paths   map[string]PathKind
	Routes  []Route
	Sockets []agent.Socket
	// BridgeDefaults are the options that its Docker gives to a new bridge network. It is nil if they are unknown.
	BridgeDefaults map[string]string
	// Files answers Placement.FileQuery. It is nil for the host of the command, and for one that cannot receive files.
	Files *mounted.Report
}

// Route is a subnet that a host reaches.
type Route = agent.Route

// hostFacts has the facts of the hosts that have answered.
type hostFacts []*Facts

// listedHosts returns the hosts that are listed in compose.hosts and have answered.
func (hosts hostFacts) listedHosts() []*Facts {
	return filter(hosts, func(h *Facts) bool { return !h.Unlisted })
}

// findHost returns the facts of the host with this name in compose.hosts, or nil.
func (hosts hostFacts) findHost(name string) *Facts {
	if i := slices.IndexFunc(hosts, func(h *Facts) bool { return h.Name == name && !h.Unlisted }); i >= 0 {
		return hosts[i]
	}
	return nil
}

// localHost returns the facts of the command's host, or nil if its Docker has not answered.
func (hosts hostFacts) localHost() *Facts {
	if i := slices.IndexFunc(hosts, func(h *Facts) bool { return h.IsLocal }); i >= 0 {
		return hosts[i]
	}
	return nil
}

// hostsOf returns the hosts on which a service is placed.
func (hosts hostFacts) hostsOf(p *Placement, service string) []*Facts {
	return filter(hosts.listedHosts(), func(h *Facts) bool { return p.IsPlacedOn(h.Name, service) })
}

func (s Survey) listedHosts() []*Facts       { return hostFacts(s.Hosts).listedHosts() }
func (s Survey) findHost(name string) *Facts { return hostFacts(s.Hosts).findHost(name) }

// findMember returns the cluster's record of a host, or nil if the host is not in the cluster.
func (s Survey) findMember(h *Facts) *httpapi.Host {
	for i := range s.Cluster.Hosts {
		if s.Cluster.Hosts[i].ID == h.ID {
			return &s.Cluster.Hosts[i]
		}
	}

	return nil
}

// reachableHostsOf returns the hosts of a service that have answered.
func (p *planner) reachableHostsOf(service string) []*Facts {
	return hostFacts(p.Hosts).hostsOf(p.Placement, service)
}

func (p *Placement) containersOf(h *Facts, service string) []Container {
	return filter(h.Containers, func(c Container) bool { return c.Service(p.project.Name) == service })
}

// PathKind says what is at a path. It is empty if that is unknown.
type PathKind string

// Kinds of paths.
const (
	Missing   PathKind = "missing"
	Directory PathKind = "directory"
	File      PathKind = "file"
)

// Volume is an entry of Docker's list of volumes.
type Volume struct {
	Name, Driver, Mountpoint string
	Options, Labels          map[string]string
}

func (h *Facts) findVolume(name string) *Volume {
	if i := slices.IndexFunc(h.Volumes, func(v Volume) bool { return v.Name == name }); i >= 0 {
		return &h.Volumes[i]
	}
	return nil
}

// Network is an entry of Docker's list of networks.
type Network struct {
	ID, Name, Driver     string
	Internal, EnableIPv6 bool
	Options, Labels      map[string]string
	IPAM                 IPAM
}

// IPAM holds the subnets of a network.
type IPAM struct{ Config []Pool }

// Pool is one subnet of a network.
type Pool struct{ Subnet string }

func (n Network) hasSameName(other Network) bool { return n.Name == other.Name }

// overlayName returns the name of the dnet overlay behind a Docker network, or "" if the network does not span hosts.
func (n Network) overlayName() string {
	if n.Driver != driverPlugin || n.Options[optDriver] == driverBridge {
		return ""
	}
	return n.Options[optNetwork]
}

// CreatedOverlay returns the name of the dnet overlay that the plugin creates on demand for this Docker network. It
// returns "" without the option "driver": the Docker network then only refers to an existing overlay.
func (n Network) CreatedOverlay() string {
	if n.Options[optDriver] == "" {
		return ""
	}
	return n.overlayName()
}

// Container is an entry of Docker's list of containers.
type Container struct {
	ID      string `json:"Id"`
	ImageID string
	// Image is the name of its image, or the ID once that tag has moved.
	Image string
	// ImageManifestDescriptor is set only by containerd's image store.
	ImageManifestDescriptor struct{ Digest string }

	State, Status string
	// Created is in seconds since 1970.
	Created         int64
	Ports           []Port
	Names           []string
	Labels          map[string]string
	Mounts          []Mount
	NetworkSettings struct{ Networks map[string]Addresses }
}

// Addresses are those of a container on one network.
type Addresses struct{ EndpointID, IPAddress, GlobalIPv6Address string }

// Port is a port that Docker publishes for a container.
type Port struct {
	IP, Type   string
	PublicPort int
}

// Mount is a container's volume or bind mount.
type Mount struct {
	Type, Name, Source, Destination string
	RW                              bool
}

// Name returns the container's name.
func (c Container) Name() string {
	if len(c.Names) == 0 {
		return c.ID
	}
	return strings.TrimPrefix(c.Names[0], "/")
}

// Service returns the container's service in a project. That is "" for other containers, and for those of docker
// compose run. A container without a hash was not created by Compose: it has inherited the labels of an image that
// Compose has built.
func (c Container) Service(project string) string {
	if c.Labels[LabelProject] != project || c.Hash() == "" || c.Labels["com.docker.compose.oneoff"] == "True" {
		return ""
	}
	return c.Labels["com.docker.compose.service"]
}

// Hash returns the checksum of the settings with which Compose has created the container.
func (c Container) Hash() string { return c.Labels[labelHash] }

// Running reports whether the container has a process, or is about to get another.
func (c Container) Running() bool {
	return slices.Contains([]string{"running", "paused", "restarting"}, c.State)
}

// Services returns the services of a project that have containers on the host.
func (h *Facts) Services(project string) (out []string) {
	for _, c := range h.Containers {
		if name := c.Service(project); name != "" {
			out = append(out, name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(out)))
}

func (h *Facts) findNetwork(name string) (Network, bool) {
	if i := slices.IndexFunc(h.Networks, func(n Network) bool { return n.Name == name }); i >= 0 {
		return h.Networks[i], true
	}
	return Network{}, false
}
