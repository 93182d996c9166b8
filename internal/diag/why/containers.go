package why

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/runtimes/containerstate"
)

// usableEndpoints returns the endpoints to diagnose when the user specifies a container by name instead of by IP
// address. It omits the container's endpoint on the default gateway network, endpoints without an address and, for
// another host, endpoints on single-host networks. If that would leave none, it returns all the container's endpoints.
func (s *snapshot) usableEndpoints(sb *cnm.Sandbox) []*cnm.Endpoint {
	var usable []*cnm.Endpoint
	for _, ep := range s.Members[sb.ID] {
		n := s.Networks[ep.NetworkID]
		onGateway := n != nil && n.IsGateway()
		addressed := ep.IPv4.IsValid() || ep.IPv6.IsValid()
		visible := s.mayReveal(ep.NetworkID)
		if addressed && visible && !onGateway {
			usable = append(usable, ep)
		}
	}

	if len(usable) == 0 {
		return s.Members[sb.ID]
	}
	return usable
}

// findSandboxes returns the sandboxes that match name, trying in turn an ID or runtime name, an endpoint's name or
// alias, and, if byPrefix is set, an ID prefix.
func (s *snapshot) findSandboxes(name string, byPrefix bool) []*cnm.Sandbox {
	hasIDOrName := func(sb *cnm.Sandbox) bool {
		return sb.ContainerID == name || sb.ID == name || sb.Runtime.Name == name
	}
	hasEndpointName := func(sb *cnm.Sandbox) bool {
		return slices.ContainsFunc(s.Members[sb.ID], func(ep *cnm.Endpoint) bool {
			return strings.EqualFold(ep.Name, name) || slices.Contains(ep.MyAliases, name)
		})
	}
	hasIDPrefix := func(sb *cnm.Sandbox) bool {
		return byPrefix && (strings.HasPrefix(sb.ContainerID, name) || strings.HasPrefix(sb.ID, name))
	}

	for _, matches := range []func(*cnm.Sandbox) bool{hasIDOrName, hasEndpointName, hasIDPrefix} {
		var found []*cnm.Sandbox
		for _, sb := range s.Records.Sandboxes {
			if name != "" && !s.isHidden(sb.ID) && matches(sb) {
				found = append(found, sb)
			}
		}
		if len(found) > 0 {
			return found
		}
	}
	return nil
}

// isServiceOrRemoteName reports whether a service, or a container on another host, has the name.
func (s *snapshot) isServiceOrRemoteName(name string) bool {
	for _, n := range s.Records.Networks {
		for _, named := range s.names(n.ID) {
			remote := named.Host != ""
			if (named.Service || remote) && containsName(named.Names, name) {
				return true
			}
		}
	}
	return false
}

const adviceListStopped = "list the stopped containers too: dnet compose ps --all, or docker ps --all on each host"

// findDeparture returns the latest matching record of a container that left a network. For another host's request, it
// considers only cluster networks.
func (s *snapshot) findDeparture(matches func(cnm.Departure) bool) (cnm.Departure, bool) {
	if s.options.Engine == nil { // as in the trace of a packet that another host sends here
		return cnm.Departure{}, false
	}
	for _, departure := range s.options.Engine.Departures() {
		if s.Networks[departure.NetworkID] != nil && s.mayReveal(departure.NetworkID) && matches(departure) {
			return departure, true
		}
	}
	return cnm.Departure{}, false
}

func (s *snapshot) departureText(d cnm.Departure) string {
	return fmt.Sprintf("container %q left network %q%s %s ago",
		diag.Plain(d.Name), s.NetworkName(d.NetworkID), s.onHostSuffix(d.Host), time.Since(d.Time).Round(time.Second))
}

// describeGone says when and why a container has left its network, and what to do about it.
func (s *snapshot) describeGone(ctx context.Context, d cnm.Departure) (what, advice string) {
	ref := diag.ContainerRef{EndpointID: d.EndpointID, NetworkID: d.NetworkID, Name: d.Name}
	state := s.options.ContainerState(ctx, d.Host, ref)

	what = s.departureText(d)
	if state.Text != "" {
		what += ": " + state.Text
	}

	subject := fmt.Sprintf("container %q%s", diag.Plain(d.Name), s.onHostSuffix(d.Host))
	switch advice = s.adviceForState(state.Cause, d.Name, d.Host); {
	case state.Text == "":
		return what + "; whether it runs is not known", adviceListStopped
	case state.IsRunning():
		return what, "unless " + subject + " is restarting, connect it to the network again; for a Compose project, run: dnet compose up"
	case advice == "":
		advice = "read the log of " + subject + ", and start it again; " + adviceListStopped
	}
	return what, advice
}

// adviceForState returns the advice for a container's state, or "" if there is no specific advice.
func (s *snapshot) adviceForState(cause containerstate.Cause, name, hostID string) string {
	subject := fmt.Sprintf("container %q%s", diag.Plain(name), s.onHostSuffix(hostID))
	switch cause {
	case containerstate.StartFailed:
		return "fix that error, and start " + subject + " again"
	case containerstate.Rebooted:
		return "start " + subject + `; with the restart policy "always", it starts at each boot`
	case containerstate.CheckFailed:
		return "fix the health check of " + subject + ", or the fault that it reports"
	case containerstate.Removed:
		return "create " + subject + " again; for a Compose project, run: dnet compose up"
	case containerstate.DockerStopped:
		return "start Docker" + s.onHostSuffix(hostID)
	case containerstate.HostOff:
		return diag.FixHostOff
	}
	return ""
}
