package doctor

import (
	"context"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// checkListeners reports containers whose TCP servers listen only on loopback, where no client from outside the container reaches
// them. That is a warning for a port that the container offers to others, and a note if the container has no other listener.
func (x *examination) checkListeners(ctx context.Context, e *engine.Engine) (out []complaint) {
	services := servedPorts(e)
	for _, sb := range x.Records.Sandboxes {
		if sb.Access.Kind != "" || sb.Namespace.Kind == cnm.HostNamespace || len(x.Members[sb.ID]) == 0 {
			continue
		}
		sockets, err := diag.SocketsOf(ctx, sb)
		if err != nil {
			out = append(out, unchecked("container %q: %v", sb.Called(), err))
			continue
		}
		local, reachable := diag.TCPListeners(sockets)
		out = append(out, x.unheardPorts(sb, sockets)...)
		offered := x.offeredPorts(sb, services)
		for _, at := range local {
			const message = "container %q listens on port %d only at %s, which is not reachable from outside the container"
			switch {
			case slices.Contains(reachable, at.Port()):
			case slices.Contains(offered, at.Port()):
				out = append(out, warn(diag.FixLoopback, message, sb.Called(), at.Port(), at.Addr()))
			case len(reachable) == 0:
				out = append(out, inform("if others need it, "+diag.FixLoopback, message, sb.Called(), at.Port(), at.Addr()))
			}
		}
	}
	return out
}

// unheardPorts reports a container's published TCP ports that have no listener. That is normally just a note, since the server may start
// later. It is a warning if the container listens only on unpublished ports, or uses the port for UDP instead.
func (x *examination) unheardPorts(sb *cnm.Sandbox, sockets []survey.Port) []complaint {
	local, reachable := diag.TCPListeners(sockets)
	published := tcpPorts(slices.DeleteFunc(x.PublishedBy(sb), func(b cnm.PortBinding) bool { return b.Count() > 1 }))
	unheard := slices.DeleteFunc(slices.Clone(published), func(port uint16) bool {
		return slices.Contains(reachable, port) || slices.ContainsFunc(local, func(at netip.AddrPort) bool { return at.Port() == port })
	})
	onlyUDP := slices.IndexFunc(sockets, func(socket survey.Port) bool {
		port := socket.Address.Port()
		return socket.Protocol == netstate.UDP && slices.Contains(unheard, port) && !socket.Address.Addr().IsLoopback() &&
			!slices.ContainsFunc(x.PublishedBy(sb), func(b cnm.PortBinding) bool { return netstate.Protocol(b.Protocol) == netstate.UDP && b.Port == port })
	})
	const fix, message = "publish the port on which its server listens", "container %q publishes its TCP port %s, on which nothing listens"
	switch {
	case len(unheard) == 0:
		return nil
	case onlyUDP >= 0:
		return []complaint{warn("publish it with /udp", "container %q publishes its port %d for TCP, but listens there for UDP", sb.Called(), sockets[onlyUDP].Address.Port())}
	case len(unheard) == len(published) && len(reachable) > 0:
		return []complaint{warn(fix, message+"; it listens on %s", sb.Called(), diag.PortList(unheard), diag.PortList(reachable))}
	}
	return []complaint{inform("start its server, or "+fix, message, sb.Called(), diag.PortList(unheard))}
}

// servedPorts returns the TCP ports to which published services forward, by the backend's endpoint ID.
func servedPorts(e *engine.Engine) map[string][]uint16 {
	v := e.View()
	out := make(map[string][]uint16)
	for _, n := range v.Networks() {
		for service := range e.DeclaredPorts(n.ID) {
			for endpointID, bindings := range cnm.PortsByBackend(v, n.ID, cnm.DirectoryOf(v, n.ID).Service(service)) {
				out[endpointID] = append(out[endpointID], tcpPorts(bindings)...)
			}
		}
	}
	return out
}

func tcpPorts(bindings []cnm.PortBinding) (out []uint16) {
	for _, b := range bindings {
		if netstate.Protocol(b.Protocol) == netstate.TCP {
			out = append(out, b.Port)
		}
	}
	return out
}

// offeredPorts returns the TCP ports that a container publishes, exposes or serves for a service.
func (x *examination) offeredPorts(sb *cnm.Sandbox, services map[string][]uint16) []uint16 {
	out, exposed := tcpPorts(diag.RuntimePorts(sb)), slices.Clone(sb.ExposedPorts)
	for _, ep := range x.Members[sb.ID] {
		out, exposed = slices.Concat(out, tcpPorts(ep.Published), services[ep.ID]), append(exposed, ep.ExposedPorts...)
	}
	for _, p := range exposed {
		if netstate.Protocol(p.Protocol) == netstate.TCP {
			out = append(out, p.Port)
		}
	}
	return out
}
