package why

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/runtimes/containerstate"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// This file finds containers on all hosts by the names that people use, and names them in messages.

// Labels that Compose gives its containers.
const labelProject, labelService = "com.docker.compose.project", "com.docker.compose.service"

// container is a container on any host.
type container struct {
	// id is the container ID, and name is the container's name in its runtime.
	id, name string
	// host is the engine ID of the container's host. It is empty for this host, and sandbox is then set.
	host    string
	sandbox *cnm.Sandbox
	// project and service are the container's Compose project and service, or empty.
	project, service string
	// aliases and addresses are set only for a container on another host. They come from one of its networks.
	aliases   []string
	addresses []netip.Addr
}

func localContainer(sb *cnm.Sandbox) container {
	return container{
		id:      sb.ContainerID,
		name:    sb.Called(),
		sandbox: sb,
		project: sb.Runtime.Labels[labelProject],
		service: sb.Runtime.Labels[labelService],
	}
}

// isRemote reports whether the container runs on another host.
func (c container) isRemote() bool { return c.host != "" }

// allContainers returns the connected containers that the asker may see, with this host's first. A container on another
// host occurs once for each of its networks.
func (s *snapshot) allContainers() []container {
	if s.containerCache != nil {
		return s.containerCache
	}

	for _, sb := range s.Records.Sandboxes {
		if len(s.Members[sb.ID]) > 0 && !s.isHidden(sb.ID) {
			s.containerCache = append(s.containerCache, localContainer(sb))
		}
	}

	localCount := len(s.containerCache)
	for _, n := range s.Records.Networks {
		for _, remote := range s.remoteEndpoints(n.ID) {
			if !remote.Service && len(remote.Names) > 0 {
				s.containerCache = append(s.containerCache, container{
					id:        remote.Container,
					name:      diag.Plain(cmp.Or(cnm.RemoteName(remote), remote.Names[0])),
					host:      remote.Node,
					project:   diag.Plain(remote.Labels[labelProject]),
					service:   remote.Labels[labelService],
					aliases:   remote.Names,
					addresses: remote.Addresses,
				})
			}
		}
	}

	slices.SortStableFunc(s.containerCache[localCount:], func(a, b container) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.host, b.host))
	})
	return s.containerCache
}

// containerAt returns the container that has an address, if the asker may see it.
func (s *snapshot) containerAt(address netip.Addr) (container, bool) {
	if ep := s.Holder(address); ep != nil {
		return localContainer(s.Sandboxes[ep.SandboxID]), !s.isHidden(ep.SandboxID)
	}
	all := s.allContainers()
	if i := slices.IndexFunc(all, func(c container) bool { return slices.Contains(c.addresses, address) }); i >= 0 {
		return all[i], true
	}
	return container{}, false
}

// hostName returns the name of the host with an engine ID, or of this host for "". It returns "" outside a cluster.
func (s *snapshot) hostName(id string) string {
	switch e := s.options.Engine; {
	case e.Shared == nil:
		return ""
	case id == "":
		return e.Self().Name
	default:
		return diag.Plain(e.Shared.NameOf(id))
	}
}

// onHostSuffix returns ` on host "NAME"` for a host ID, to follow a container's name. It returns "" outside a cluster.
func (s *snapshot) onHostSuffix(id string) string {
	if name := s.hostName(id); name != "" {
		return fmt.Sprintf(" on host %q", name)
	}
	return ""
}

func (s *snapshot) describeContainer(c container) string {
	return fmt.Sprintf("%q%s", c.name, s.onHostSuffix(c.host))
}

// describeAll lists the first few containers, with their projects if they differ.
func (s *snapshot) describeAll(all []container) string {
	const maxListed = 8
	var texts []string
	for _, c := range all[:min(len(all), maxListed)] {
		text := s.describeContainer(c)
		if c.project != "" && len(projectsOf(all)) > 1 {
			text += fmt.Sprintf(" (project %q)", c.project)
		}
		texts = append(texts, text)
	}

	if len(all) > maxListed {
		texts = append(texts, fmt.Sprintf("and %d more", len(all)-maxListed))
	}
	return strings.Join(texts, ", ")
}

func projectsOf(all []container) (projects []string) {
	for _, c := range all {
		if c.project != "" && !slices.Contains(projects, c.project) {
			projects = append(projects, c.project)
		}
	}
	return projects
}

// findContainers returns the containers that a name may mean, with this host's first. If a local container has exactly
// that name or ID, it is the only result.
func (s *snapshot) findContainers(name string) (found []container) {
	// A name such as "db" is also a valid ID prefix. It counts as one only if nothing else has that name.
	byPrefix := !s.isServiceOrRemoteName(name)
	for _, sb := range s.findSandboxes(name, byPrefix) {
		found = append(found, localContainer(sb))
	}
	if len(found) == 1 && (found[0].name == name || found[0].id == name) {
		return found
	}

	for _, c := range s.allContainers() {
		isSame := func(other container) bool { return other.id == c.id && other.host == c.host }
		if c.isCalled(name) && !slices.ContainsFunc(found, isSame) {
			found = append(found, c)
		}
	}
	return found
}

// isCalled reports whether name is the container's name, ID, Compose service or alias.
func (c container) isCalled(name string) bool {
	if c.id == "" || name == "" {
		return false
	}
	sameID := cnm.ShortenID(c.id) == cnm.ShortenID(name)
	return c.name == name || sameID || c.service == name || containsName(c.aliases, name)
}

// notFoundError returns the error for a name that no container has. It says what became of the container that last had
// the name, or that Docker runs it on another network, or else suggests similar names.
func (s *snapshot) notFoundError(ctx context.Context, name string) error {
	var state containerstate.Description
	if !s.SharedOnly { // another host learns only about the containers of cluster networks
		state = s.options.FindRunning(ctx, name)
	}
	elsewhere := func(advice string) error {
		return cnm.E("", cnm.NotFound, fmt.Errorf("container %q: %s, and so %s", name, state.Text, advice))
	}

	switch state.Cause {
	case containerstate.HostNetwork:
		return elsewhere(`is on none of dnet's networks, and resolves no container's name; let it use a published port, and trace that with "host" as the source`)
	case containerstate.SharedNetwork:
		return elsewhere("has that container's networks; name that one as the source")
	}

	if d, found := s.findDeparture(func(d cnm.Departure) bool { return containsName(d.Names, name) }); found {
		what, advice := s.describeGone(ctx, d)
		return cnm.E("", cnm.NotFound, fmt.Errorf("container %q: not found: %s; %s", name, what, advice))
	}

	if state.IsRunning() {
		return elsewhere("is on none of dnet's networks; connect it to one")
	}

	validNames := []string{diag.PlaceHost, diag.PlaceOutside}
	for _, c := range s.allContainers() {
		validNames = append(validNames, cnm.ShortenID(c.name))
		if c.service != "" {
			validNames = append(validNames, diag.Plain(c.service))
		}
	}

	return cnm.E("", cnm.NotFound,
		fmt.Errorf("container %q: not found, and not an IP address; %s", name, spelling.Advice(name, validNames)))
}
