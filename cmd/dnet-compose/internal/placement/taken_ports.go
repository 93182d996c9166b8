package placement

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file finds the host ports that a service needs, and that something outside the project has.

// checkPortsAreFree refuses to start a service on a host where one of its ports is taken.
func (p *planner) checkPortsAreFree(h *Facts, s types.ServiceConfig) {
	if !p.opensPorts(h, s) {
		return
	}

	_, balancerPublishes := p.balancerOf(s)
	for _, port := range p.fixedPorts(s.Name) {
		holder := p.describeForeignHolder(h, port)
		if holder == "" {
			continue
		}

		// If a replica already runs without this host's port, an update takes nothing down.
		isAlreadyDeployed := balancerPublishes && slices.ContainsFunc(p.containersOf(h, s.Name), port.isHeldBy)
		p.warnOrRefuse(isAlreadyDeployed, "%s: service %q needs port %d/%s, which %s has; "+
			"stop that, or choose another port",
			h.Name, s.Name, port.port, port.protocol, holder)
	}
}

// opensPorts reports whether Docker would act on a service's "ports" on a host.
func (p *planner) opensPorts(h *Facts, s types.ServiceConfig) bool {
	if p.scaleOf(s.Name) == 0 {
		return false
	}
	if s.NetworkMode != "" {
		return s.NetworkMode != "host" && s.NetworkMode != "none"
	}

	return slices.ContainsFunc(sortedKeys(s.Networks), func(key string) bool {
		want := p.project.Networks[key]
		n := Network{Driver: want.Driver, Internal: want.Internal}
		if want.External { // the file does not have its settings
			n, _ = h.findNetwork(want.Name)
		}
		return !n.Internal && n.Driver != "macvlan" && n.Driver != "ipvlan"
	})
}

func (p hostPort) isHeldBy(c Container) bool {
	byDocker, byService := c.holdsPort(p)
	return byDocker || byService
}

// isBlockedBy reports whether a socket keeps Docker from binding the port.
func (p hostPort) isBlockedBy(s agent.Socket) bool {
	if s.Protocol != p.protocol || int(s.Address.Port()) != p.port {
		return false
	}

	wanted, err := netip.ParseAddr(p.address)
	if err != nil { // all addresses of both families
		return true
	}

	bound := s.Address.Addr()
	return wanted.Is4() == bound.Is4() && (wanted == bound || wanted.IsUnspecified() || bound.IsUnspecified())
}

// describeForeignHolder names the container or process outside the project that has a port on a host, or returns "".
func (p *planner) describeForeignHolder(h *Facts, port hostPort) string {
	for _, container := range h.Containers {
		if byDocker, _ := container.holdsPort(port); byDocker && container.Service(p.project.Name) == "" {
			return "container " + container.Name()
		}
	}

	for _, socket := range h.Sockets {
		if !port.isBlockedBy(socket) || p.mayOwnSocket(h, socket) {
			continue
		}
		if socket.Process == "" {
			return "another process (see there: sudo ss -lntup)"
		}
		return fmt.Sprintf("process %q (pid %d)", socket.Process, socket.PID)
	}

	return ""
}

// mayOwnSocket reports whether a listening socket on a host may belong to the project. Such a socket is no conflict,
// because the rollout closes it before the port is needed.
func (p *planner) mayOwnSocket(h *Facts, socket agent.Socket) bool {
	port := hostPort{
		address:  socket.Address.Addr().String(),
		protocol: socket.Protocol,
		port:     int(socket.Address.Port()),
	}
	isProcessKnown := socket.Process != ""
	mayBeDocker := !isProcessKnown || strings.HasPrefix(socket.Process, "docker")
	mayBeDnet := !isProcessKnown || strings.HasPrefix(socket.Process, "dnet")

	for _, container := range h.Containers {
		name := container.Service(p.project.Name)
		if name == "" || !container.Running() {
			continue
		}

		byDocker, _ := container.holdsPort(port)

		// Any socket may belong to a container on the host's network, but it closes for good only if the container
		// leaves that network.
		_, usesHostNetwork := container.NetworkSettings.Networks["host"]
		leavesHostNetwork := usesHostNetwork && (p.services[name].NetworkMode != "host" || !p.IsPlacedOn(h.Name, name))
		// Docker lists no ports between two runs of a container, nor those on dnet's networks with one interface.
		mayHaveUnlistedPort := (mayBeDocker && container.State == "restarting") ||
			(mayBeDnet && h.publishesByPlugin(container))
		if byDocker || leavesHostNetwork || mayHaveUnlistedPort {
			return true
		}
	}

	// A dnet service listens even on hosts without a backend. Given mayBeDnet, a known process is dnet.
	return mayBeDnet && p.mayOwnServicePort(port, isProcessKnown)
}

// publishesByPlugin reports whether a container is on a network where dnet publishes its ports, instead of Docker.
func (h *Facts) publishesByPlugin(container Container) bool {
	return slices.ContainsFunc(sortedKeys(container.NetworkSettings.Networks), func(name string) bool {
		n, _ := h.findNetwork(name)
		return n.Driver == driverPlugin && (n.overlayName() == "" || n.Options[cnm.OptOneInterface] != "")
	})
}

// mayOwnServicePort reports whether one of the project's dnet services may publish a port. isBoundByDnet is true if the
// dnet daemon is known to listen on it.
func (p *planner) mayOwnServicePort(port hostPort, isBoundByDnet bool) bool {
	var isDeclaredByOthers bool
	for _, h := range p.Hosts {
		for _, container := range h.Containers {
			_, byService := container.holdsPort(port)
			if byService && container.Service(p.project.Name) != "" {
				return true
			}
			isDeclaredByOthers = isDeclaredByOthers || byService
		}
	}

	// If no surveyed container explains dnet's socket, the project's backend may be on a host that has not answered.
	return isBoundByDnet && !isDeclaredByOthers
}
