package server

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

func (s *Server) programConnectivity(ctx context.Context, r *protocol.ConnectivityRequest) (*protocol.Empty, error) {
	err := s.withEndpoint(ctx, "publish ports of", r.NetworkID, r.EndpointID, func(_ *engine.Network, ep *engine.Endpoint) error {
		ports, err := publishedPorts(r.Options)
		if err != nil {
			return err
		}
		sb := s.sandboxOf(ep)
		if sb == nil {
			return cnm.E("", cnm.Forbidden, errors.New("the endpoint is in no container; join it first"))
		}
		if isTrue(r.Options[protocol.LabelNoProxy6To4]) && !ep.IPv6.IsValid() {
			ports = onlyIPv4(ports)
		}
		return s.sweeping(ctx, func() error {
			return s.controller.EditContainer(ctx, sb, func(sb *engine.Sandbox, members []*engine.Endpoint) {
				setPorts(sb, members, ep, ports)
			})
		})
	})
	if err != nil {
		return nil, err
	}
	return &protocol.Empty{}, nil
}

// setPorts publishes a container's ports through the endpoint that Docker chose for the default route. The port
// bindings are normally stored in the sandbox's record. If the chosen endpoint has only IPv6, the bindings are stored
// in the endpoint's record instead, because Docker may choose another endpoint for IPv4.
func setPorts(sb *engine.Sandbox, members []*engine.Endpoint, chosen *engine.Endpoint, ports []engine.PortBinding) {
	takeBack(sb, fixedPorts(ports, chosen))
	if !chosen.IPv4.IsValid() {
		setOwnPorts(members, chosen, ports)
		return
	}
	sb.PortBindings = ports
	for _, member := range members {
		member.Priority = 0
		if member.ID == chosen.ID {
			member.Priority = 1
		}
	}
}

func setOwnPorts(members []*engine.Endpoint, chosen *engine.Endpoint, ports []engine.PortBinding) {
	for _, member := range members {
		if member.ID == chosen.ID {
			member.PortBindings = ports
		}
	}
}

func (s *Server) revokeConnectivity(ctx context.Context, r *protocol.EndpointRequest) (*protocol.Empty, error) {
	err := s.withEndpoint(ctx, "unpublish ports of", r.NetworkID, r.EndpointID, func(_ *engine.Network, ep *engine.Endpoint) error {
		sb := s.sandboxOf(ep)
		if sb == nil {
			return nil
		}
		return s.controller.EditContainer(ctx, sb, func(sb *engine.Sandbox, members []*engine.Endpoint) {
			s.handOver(sb, fixedPorts(ep.PortBindings, ep))
			setOwnPorts(members, ep, nil)
			if !slices.ContainsFunc(members, func(other *engine.Endpoint) bool { return other.ID != ep.ID && other.Priority > 0 }) {
				s.handOver(sb, fixedPorts(sb.PortBindings, ep))
				sb.PortBindings = nil
			}
		})
	})
	if err := ignoreNotFound(err); err != nil {
		return nil, err
	}
	return &protocol.Empty{}, nil
}

// fixedPorts returns the requested ports that have a fixed host port, once for each IP family that the endpoint serves.
func fixedPorts(requested []engine.PortBinding, ep *engine.Endpoint) (out []engine.PortBinding) {
	for _, b := range requested {
		addresses := []netip.Addr{b.HostIP}
		if !b.HostIP.IsValid() {
			addresses = []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}
		}
		for _, b.HostIP = range addresses {
			if cnm.HasFixedHostPort(b) && (b.HostIP.Is6() || ep.IPv4.IsValid()) {
				out = append(out, b)
			}
		}
	}
	return out
}

// handOver adds host ports that dnet stops publishing to sb.Runtime.Published, the list of ports that Docker publishes. Docker may be
// about to bind them on one of its own networks, and policies must apply to them without a gap. The next inspection of the container
// replaces the list.
func (s *Server) handOver(sb *engine.Sandbox, ports []engine.PortBinding) {
	if v := s.controller.View(); len(ports) > 0 && s.EngineSocket != "" && len(cnm.ContainerRules(v, sb)) > 0 {
		sb.Runtime.Published = slices.Concat(sb.Runtime.Published, ports)
		sb.Runtime.PortsVersion = time.Now()
	}
}

// takeBack removes ports from sb.Runtime.Published, the list of ports that Docker publishes, because dnet now publishes them itself.
// handOver or Options.CoverPorts may have added them as a precaution. Bindings for the other IP family stay in the list, since Docker may
// still publish those.
func takeBack(sb *engine.Sandbox, ports []engine.PortBinding) {
	taken := make(map[engine.PortBinding]bool, len(ports))
	for _, b := range ports {
		taken[b] = true
		if sb.Runtime.ID == "" { // Docker has reported nothing yet, so the list is from the join's request
			taken[engine.PortBinding{Protocol: b.Protocol, Port: b.Port, HostIP: b.HostIP, HostPort: b.HostPort}] = true
		}
	}
	sb.Runtime.Published = slices.DeleteFunc(slices.Clone(sb.Runtime.Published), func(b engine.PortBinding) bool {
		all := true
		for i := range b.Count() {
			all = all && taken[b.Slice(i, 1)]
		}
		return all || taken[b]
	})
}
