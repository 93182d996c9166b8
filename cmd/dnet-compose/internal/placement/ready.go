package placement

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
)

// State is a container's state, as in docker inspect.
type State struct {
	Status    string
	StartedAt time.Time
	ExitCode  int
	Pid       int
	Health    struct{ Status string }
}

// Progress says how far a started container has come.
type Progress int

// The stages of a started container.
const (
	// Failed is final.
	Failed Progress = iota
	// Working is a job that runs, or a container whose health check has not decided.
	Working
	// Stalled is a container that restarts, or is not a ready backend. Nothing but a time limit may end that.
	Stalled
	// NotListening is a backend without a health check that should listen on a port, and does not yet.
	NotListening
	// Running is a container without a health check, which may yet exit at once.
	Running
	// Done is a healthy container, or a job that has succeeded.
	Done
)

// Progress returns a container's stage, given the cluster's services, and a phrase for messages, such as "is
// unhealthy".
func (p *Placement) Progress(c Container, state State, services []httpapi.BalancedService) (Progress, string) {
	name := c.Service(p.project.Name)
	mayExit := p.IsJob(name) || !p.mustKeepRunning(c, state)

	switch {
	case state.Status == "exited" && state.ExitCode == 0 && mayExit:
		return Done, "has completed"
	case state.Status == "exited":
		return Failed, fmt.Sprintf("has exited with code %d", state.ExitCode)
	case state.Status == "restarting":
		return Stalled, fmt.Sprintf("keeps restarting, with exit code %d", state.ExitCode)
	case state.Status != "running":
		return Failed, "is " + state.Status
	case p.IsJob(name):
		return Working, "has not completed"
	case state.Health.Status == "unhealthy":
		return Failed, "is unhealthy"
	case state.Health.Status == "starting":
		return Working, "has not passed its health check"
	}
	if progress, problem := p.backendProblem(c, services); problem != "" {
		return progress, problem
	}
	if state.Health.Status == "healthy" {
		return Done, "is healthy"
	}
	return Running, "has only just started"
}

// backendProblem returns a container's stage and the reason, if it is not a ready backend of the dnet service that its
// label names. It returns Done and "" if it is ready, or is not meant to be a backend.
func (p *Placement) backendProblem(c Container, services []httpapi.BalancedService) (Progress, string) {
	label := c.Labels[LabelService]

	var isOnOverlay, isBackend bool
	for key, network := range p.overlays {
		addresses, isAttached := c.NetworkSettings.Networks[p.project.Networks[key].Name]
		isOnOverlay = isOnOverlay || isAttached

		for _, s := range services {
			isLabelled := strings.EqualFold(label, s.Name) || strings.EqualFold(label, s.Name+"."+network)
			i := slices.IndexFunc(s.Members, addresses.BelongTo)
			if i < 0 || s.Network != network || !isLabelled {
				continue
			}

			if progress, problem := p.memberProblem(c, s, s.Members[i]); problem != "" {
				return progress, problem
			}
			isBackend = true
		}
	}

	shouldBeBackend := label != "" && isOnOverlay
	if shouldBeBackend && !isBackend {
		return Stalled, "is no backend of service " + label + " (dnet doctor on its host says why)"
	}

	return Done, ""
}

// BelongTo reports whether the addresses are those of a backend.
func (a Addresses) BelongTo(member httpapi.ServiceMember) bool {
	return slices.ContainsFunc(member.Addresses, func(address netip.Addr) bool {
		return address.String() == a.IPAddress || address.String() == a.GlobalIPv6Address
	})
}

// memberProblem says why a container is not ready as a member of a dnet service, or returns "".
func (p *Placement) memberProblem(
	c Container, s httpapi.BalancedService, member httpapi.ServiceMember,
) (Progress, string) {
	isReady := member.State == httpapi.MemberReady

	// A background worker never listens, so only a server must. A container is a server if it declares ports. It is
	// also one if the daemon holds it unready for not listening, which the daemon does only if other backends listen.
	definition := p.services[c.Service(p.project.Name)]
	isServer := !isReady || len(definition.Ports)+len(definition.Expose) > 0

	switch {
	case member.NotListening && isServer:
		return NotListening, "does not listen on any port"
	case !isReady:
		problem := fmt.Sprintf("is a %s backend of %s.%s: %s", member.State, s.Name, s.Network, member.Reason)
		return Stalled, strings.TrimSuffix(problem, ": ") // the reason may be empty
	default:
		return Done, ""
	}
}

// LooksWell reports whether a listed container runs, and has passed its health check if it has one.
func (c Container) LooksWell() bool {
	return c.State == "running" && !strings.Contains(c.Status, "unhealthy") && !strings.Contains(c.Status, "starting")
}
