package engine

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/service/nodeport"
	"github.com/docker/libnetwork/internal/netstate"
)

// IngressPorts returns the host ports that are forwarded to a service on every host of the cluster.
func (e *Engine) IngressPorts(networkID, service string) []PortBinding {
	return e.nodeport.Published(networkID, service)
}

// DeclaredPorts returns the published ports of a network's services, by service name. It reads them from the records of
// the services and their backends. Unlike IngressPorts, it therefore includes changes that this host has not applied
// yet.
func (e *Engine) DeclaredPorts(networkID string) map[string][]PortBinding {
	v := e.View()
	return nodeport.PublishedPorts(v.Network(networkID), v.EndpointsOf(networkID), cnm.PublishersOf(v, networkID))
}

// WatchServicePorts calls onChange with the service ports that lead to each of this host's containers, by sandbox ID,
// whenever they may have changed. It returns when ctx is done. There can be only one watcher at a time.
func (e *Engine) WatchServicePorts(ctx context.Context, onChange func(map[string][]PortBinding)) {
	e.nodeport.WatchTargets(ctx, onChange)
}

// IngressTrouble returns the last error in publishing service ports on this host, or nil if they are all published.
func (e *Engine) IngressTrouble() error { return e.core.Queue.Err(nodeport.Kind, "") }

// PortConflict describes host ports that a service publishes, but that another service holds.
type PortConflict = nodeport.Conflict

// PortClaim is a service's place in the queue for published ports; see Endpoint.PortClaims.
type PortClaim = cnm.PortClaim

// PortConflicts returns the published ports that services wait for. A port stays with the service that published it first.
func (e *Engine) PortConflicts() []PortConflict { return e.nodeport.Conflicts() }

// HandsOver reports whether this host forwards connections for published services to other hosts.
func (e *Engine) HandsOver() bool {
	return slices.ContainsFunc(e.View().Self().IngressTunnels, func(h cnm.IngressTunnel) bool { return !h.Idle })
}

// PublishedService describes how this host handles connections to a published service port.
type PublishedService = nodeport.Answer

// PublishedAt is like PublishedAtAddress for the wildcard address: 0.0.0.0, or :: if ipv6 is true.
func (e *Engine) PublishedAt(protocol netstate.Protocol, port uint16, ipv6 bool) (PublishedService, bool) {
	if ipv6 {
		return e.PublishedAtAddress(protocol, port, netip.IPv6Unspecified())
	}
	return e.PublishedAtAddress(protocol, port, netip.IPv4Unspecified())
}

// PublishedAtAddress looks up the service published at the given port and host address, which may be a floating
// address. The result describes how this host handles connections to that port. The boolean is false if no service is
// published there.
func (e *Engine) PublishedAtAddress(protocol netstate.Protocol, port uint16, address netip.Addr) (PublishedService, bool) {
	return e.nodeport.At(protocol, port, address)
}

// ServicePorts returns the sorted host ports that are published for services with the given protocol. Port ranges are
// omitted; see ServiceRanges.
func (e *Engine) ServicePorts(protocol netstate.Protocol) []uint16 {
	return e.nodeport.HostPorts(protocol)
}

// ServiceRange is a range of host ports that is published for a service.
type ServiceRange = nodeport.Range

// ServiceRanges returns the port ranges that this host publishes for services.
func (e *Engine) ServiceRanges() []ServiceRange { return e.nodeport.Ranges() }

// Probe sends liveness probes to another host through the encrypted or the unencrypted tunnel, for up to a second, and reports
// whether one is answered. An error means that none could be sent.
func (e *Engine) Probe(ctx context.Context, hostID string, encrypted bool) (bool, error) {
	for _, tunnel := range e.View().Self().IngressTunnels {
		if tunnel.Encrypted == encrypted {
			return liveness.Once(ctx, e.host.Ports(), tunnel, hostID)
		}
	}
	return false, cnm.E("", cnm.NotFound, errors.New("this host has no tunnel for probes"))
}

// Connect opens a TCP connection from the host's namespace, and closes it without sending data.
func (e *Engine) Connect(ctx context.Context, to netip.AddrPort) error {
	conn, err := e.host.Ports().Dial(ctx, "tcp", to.String())
	if err != nil {
		return err
	}
	return conn.Close()
}
