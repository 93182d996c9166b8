package survey

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/httpapi"
)

// ListIDs returns the IDs of some containers.
func ListIDs(containers []Container) []string {
	return lists.Map(containers, func(c Container) string { return c.ID })
}

// SelectRunning returns the containers that are Running.
func SelectRunning(containers []Container) []Container {
	return lists.Filter(containers, Container.Running)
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

// Port is a port that Docker publishes for a container, itself or through the plugin.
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
func (c Container) Service(projectName string) string {
	if c.Labels[project.LabelProject] != projectName || c.Hash() == "" || c.Labels["com.docker.compose.oneoff"] == "True" {
		return ""
	}
	return c.Labels["com.docker.compose.service"]
}

// Hash returns the checksum of the settings with which Compose has created the container.
func (c Container) Hash() string { return c.Labels[project.LabelHash] }

// Running reports whether the container has a process, or is about to get another.
func (c Container) Running() bool {
	return slices.Contains([]string{"running", "paused", "restarting"}, c.State)
}

// Verdict says whether a part of a container is as the command wants it.
type Verdict int

// The verdicts.
const (
	Unchanged Verdict = iota
	Differs
	// Undecided means that the plan cannot know yet, as before a build or a pull.
	Undecided
)

// OneOffOf returns the service for which "docker compose run" has created the container in a project, or "".
func (c Container) OneOffOf(projectName string) string {
	isCreatedByCompose := c.Labels[project.LabelProject] == projectName && c.Hash() != ""
	isRegular := c.Service(projectName) != ""
	if !isCreatedByCompose || isRegular {
		return ""
	}

	return c.Labels[project.LabelComposeService]
}

// HoldsPort reports whether a running container occupies a host port: byDocker if Docker publishes it, and byService if
// the container's dnet service does.
func (c Container) HoldsPort(port project.HostPort) (byDocker, byService bool) {
	if !c.Running() {
		return false, false
	}

	byDocker = slices.ContainsFunc(c.Ports, func(p Port) bool {
		return port.Overlaps(project.HostPort{Address: p.IP, Protocol: p.Type, Port: p.PublicPort})
	})

	for text := range strings.SplitSeq(c.Labels[project.LabelPublish], ",") {
		mapping, err := httpapi.ParsePortMapping(text)
		if err != nil { // as for the empty text of a container without the label
			continue
		}

		// A mapping may give its range of ports on the host's side, or only on the container's.
		first := int(mapping.HostPort)
		extraPorts := max(int(mapping.ContainerPortEnd)-int(mapping.ContainerPort), 0)
		last := max(int(mapping.HostPortEnd), first+extraPorts)
		if port.Port < first || port.Port > last {
			continue
		}

		held := project.HostPort{Address: mapping.HostIP.String(), Protocol: cmp.Or(mapping.Protocol, "tcp"), Port: port.Port}
		byService = byService || port.Overlaps(held)
	}
	return byDocker, byService
}

// State is a container's state, as in docker inspect.
type State struct {
	Status    string
	StartedAt time.Time
	// FinishedAt is the end of the previous run while the container is running.
	FinishedAt time.Time
	ExitCode   int
	Pid        int
	Health     struct{ Status string }
}

// BelongTo reports whether the addresses are those of a backend.
func (a Addresses) BelongTo(member httpapi.ServiceMember) bool {
	return slices.ContainsFunc(member.Addresses, func(address netip.Addr) bool {
		return address.String() == a.IPAddress || address.String() == a.GlobalIPv6Address
	})
}

// LooksWell reports whether a listed container runs, and has passed its health check if it has one.
func (c Container) LooksWell() bool {
	return c.State == "running" && !strings.Contains(c.Status, "unhealthy") && !strings.Contains(c.Status, "starting")
}

// IsStopped reports whether a container has exited as after "docker stop": with code 0, or by SIGTERM or SIGKILL.
func (s State) IsStopped() bool {
	const bySIGKILL, bySIGTERM = 128 + 9, 128 + 15

	return s.Status == "exited" && slices.Contains([]int{0, bySIGKILL, bySIGTERM}, s.ExitCode)
}

// IsBackend reports whether a container's labels make it a backend of a dnet service.
func (c Container) IsBackend() bool {
	return c.Labels[project.LabelService] != "" || c.Labels[project.LabelPublish] != ""
}

// IsOrphan reports whether a container belongs to a service that the project no longer has.
func (c Container) IsOrphan(p *project.Project) bool {
	name := c.Service(p.Name)
	_, isInFile := p.Services[name]

	return name != "" && !isInFile
}

// IsFinishedOneOff reports whether "run" has left a container behind. Compose counts it as an orphan.
func (c Container) IsFinishedOneOff(p *project.Project) bool {
	return c.Labels[project.LabelProject] == p.Name && c.Labels["com.docker.compose.oneoff"] == "True" &&
		c.State == "exited"
}

// ContainerState is what an inspection adds to Docker's list of containers. It is zero if the inspection has failed.
type ContainerState struct {
	// Problem is empty unless the container is not running, is not healthy, or keeps restarting.
	Problem   string
	StartedAt time.Time
}

// HasPort reports whether a container occupies a host port, in either way.
func (c Container) HasPort(port project.HostPort) bool {
	byDocker, byService := c.HoldsPort(port)
	return byDocker || byService
}

// ListProjectsIn returns the Compose projects that have a container on the host, and were started from a directory.
func (h *Facts) ListProjectsIn(directory string) []string {
	var projects []string
	for _, c := range h.Containers {
		name := c.Labels[project.LabelProject]
		if c.Service(name) != "" && c.Labels[project.LabelWorkingDir] == directory {
			lists.AddOnce(&projects, name)
		}
	}

	return projects
}
