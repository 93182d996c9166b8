package diag

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// PublishedBy returns the ports that dnet or Docker publishes for a container.
func (s *Scene) PublishedBy(sb *cnm.Sandbox) []cnm.PortBinding {
	out := slices.Clone(RuntimePorts(sb))
	for _, ep := range s.Members[sb.ID] {
		out = append(out, ep.Published...)
	}
	return out
}

// PortList returns the lowest few of the ports as text.
func PortList(ports []uint16) string {
	const most = 8
	ports = slices.Compact(slices.Sorted(slices.Values(ports)))
	text := strings.ReplaceAll(strings.Trim(fmt.Sprint(ports[:min(len(ports), most)]), "[]"), " ", ", ")
	if len(ports) > most {
		text += ", ..."
	}
	return text
}

// SocketsOf returns a container's listening sockets.
func SocketsOf(ctx context.Context, sb *cnm.Sandbox) ([]survey.Port, error) {
	if sb.NamespacePath() == "" {
		return nil, ErrNoNamespace
	}
	return survey.Sockets(ctx, sb.NamespacePath())
}

// TCPListeners splits the TCP listeners into loopback addresses (one per port) and ports that are reachable from outside the container.
// It leaves out the DNS server that the daemon or Docker runs in the container.
func TCPListeners(sockets []survey.Port) (local []netip.AddrPort, reachable []uint16) {
	for _, s := range sockets {
		switch at := s.Address; {
		case s.Protocol != netstate.TCP || at.Addr() == EmbeddedServer():
		case !at.Addr().IsLoopback():
			reachable = append(reachable, at.Port())
		case !slices.ContainsFunc(local, func(other netip.AddrPort) bool { return other.Port() == at.Port() }):
			local = append(local, at)
		}
	}
	return local, reachable
}

// RuntimePorts returns the ports that a container's runtime publishes. It falls back to Uplink.Ports, because records written by earlier
// releases lack Runtime.Published.
func RuntimePorts(sb *cnm.Sandbox) []cnm.PortBinding {
	if len(sb.Runtime.Published) > 0 {
		return sb.Runtime.Published
	}
	return sb.Runtime.Uplink.Ports
}

// ErrNoNamespace means that a container cannot be inspected yet.
var ErrNoNamespace = errors.New("its runtime has not reported its network namespace")
