package nodeport

import (
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// The backends of a Compose project move to a service of another name when the owner of their name changes; see
// [cnm.NameClaim]. They take their place in the queue for their ports along, so that the old service does not keep these closed.

// takesPortsAlong reports whether a pair moves a project's backend to another service, and no other project publishes one of its
// ports through the old service.
func takesPortsAlong(v *cnm.View, p cnm.Pair[cnm.Endpoint]) bool {
	if !declares(p.Was) || p.Was.Balanced || p.Was.Service == p.Is.Service {
		return false
	}

	d := cnm.DirectoryOf(v, p.Was.NetworkID)
	moving := d.Get(p.Was.ID)
	if moving == nil || moving.Project == "" {
		return false
	}

	isShared := func(port cnm.PortBinding) bool {
		return slices.ContainsFunc(p.Was.IngressPorts, func(own cnm.PortBinding) bool {
			return own.Protocol == port.Protocol && (own.HostPorts().Contains(port.HostPort) || port.HostPorts().Contains(own.HostPort))
		})
	}
	for id, ports := range cnm.PortsByBackend(v, p.Was.NetworkID, d.Service(p.Was.Service)) {
		if other := d.Get(id); other != nil && other.Project != moving.Project && slices.ContainsFunc(ports, isShared) {
			return false
		}
	}
	return true
}

// isTakenAlong reports whether a service with the qualified name of s, or with its plain name, publishes a port with the
// same place in the queue.
func (c *contest) isTakenAlong(s *service, key portKey, part cnm.PortBinding, now int64) bool {
	since := c.claim(s, key, part, now).Since

	return slices.ContainsFunc(c.all, func(other service) bool {
		isRenaming := strings.HasSuffix(other.name, "-"+s.name) || strings.HasSuffix(s.name, "-"+other.name)
		return other.network.ID == s.network.ID && isRenaming && publishesPort(other.ports, key) && c.claim(&other, key, part, now).Since == since
	})
}
