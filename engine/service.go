package engine

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	impl "github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/feature/floating"
)

// Named identifies a service or a backend.
type Named struct {
	ID        string       // the ID of its endpoint
	Host      string       // the engine ID of its host; empty for this host
	Names     []string     // its DNS name, and then its aliases
	Addresses []netip.Addr // a service's VIPs, or a backend's addresses
	Down      bool         // its host is unreachable
}

// ServiceStatus is the state of a service and its backends.
type ServiceStatus struct {
	Named
	ServiceOptions
	Members []ServiceMember // the backends, sorted by name

	ready, draining, connections int
}

// Ready returns the number of backends that get new connections.
func (s ServiceStatus) Ready() int { return s.ready }

// Draining returns the number of backends that are being drained.
func (s ServiceStatus) Draining() int { return s.draining }

// Connections returns the number of open connections to the backends on this host.
func (s ServiceStatus) Connections() int { return s.connections }

// ServiceMember is the state of one backend.
type ServiceMember struct {
	Named
	Reason      string    // why the backend is not ready; empty if it is
	Connections int       // its open connections, which only its own host knows
	Until       time.Time // the deadline of its drain; zero if it is not being drained
}

// ServiceOptions holds the settings of a service.
type ServiceOptions struct {
	HealthCheck  string        // such as "tcp:5432"; empty means none
	Affinity     bool          // a client keeps its backend
	RoundRobin   bool          // the name resolves to the backends instead of a VIP
	PreferLocal  bool          // a host prefers its own backends
	ServicePorts []ServicePort // served as SRV records
	IngressHosts []string      // the hosts that publish the service's ports; empty means all
}

// ServicePort is a named port of a service.
type ServicePort struct {
	Name string
	Port
}

// Port is a port number of one protocol.
type Port struct {
	Protocol uint8 // TCP, UDP or SCTP
	Port     uint16
}

// Services returns a network's services on all hosts, sorted by name.
func (e *Engine) Services(ctx context.Context, n *Network) []ServiceStatus {
	return convertAll(e.impl.Services(ctx, n.ID), exportService)
}

// Service returns the service with the given name or ID, and whether the network has such a service.
func (e *Engine) Service(ctx context.Context, n *Network, name string) (ServiceStatus, bool) {
	status, found := e.impl.FindService(ctx, n.ID, name)
	return exportService(status), found
}

// EnableMember lets a backend receive new connections again.
func (e *Engine) EnableMember(ctx context.Context, ep *Endpoint) error {
	return e.impl.EnableMember(ctx, e.findEndpoint(ep))
}

// DisableMember stops sending new connections to a backend. Its open connections continue.
func (e *Engine) DisableMember(ctx context.Context, ep *Endpoint) error {
	return e.impl.DisableMember(ctx, e.findEndpoint(ep))
}

// DrainMember is like DisableMember, but resets the connections that are still open after limit. It does not wait for that.
func (e *Engine) DrainMember(ctx context.Context, ep *Endpoint, limit time.Duration) error {
	return e.impl.DrainMember(ctx, e.findEndpoint(ep), limit)
}

// findEndpoint is like findNetwork, for an endpoint.
func (e *Engine) findEndpoint(ep *Endpoint) *cnm.Endpoint {
	if record := e.impl.View().Endpoint(ep.ID); record != nil {
		return record
	}
	return &cnm.Endpoint{ID: ep.ID, Name: ep.Name, NetworkID: ep.NetworkID, SandboxID: ep.SandboxID}
}

// FloatingAddress is a virtual IP address that one live host holds, and that moves to another host if the holder fails.
type FloatingAddress struct {
	Address      netip.Addr
	Services     []FloatingService // the services that are published at the address
	HostID, Host string            // the engine ID and name of the holder; empty if none is known
	Problem      string            // why no holder is known
	Fault        string            // why clients may not be served
	Routed       bool              // a command moves the address; see RoutedAddress
	Pending      bool              // that command has not succeeded yet
}

// FloatingService names a service that is published at a floating address.
type FloatingService struct{ NetworkID, Name string }

// RoutedAddress is a floating address that a command routes to its holder, as at a hosting provider.
type RoutedAddress struct {
	Address netip.Addr
	Command []string      // the absolute path of an idempotent program, and its arguments
	Timeout time.Duration // zero means 30 seconds
}

// FloatingAddresses returns the floating addresses of all services, sorted.
func (e *Engine) FloatingAddresses() []FloatingAddress {
	return convertAll(e.impl.FloatingAddresses(), func(f impl.FloatingAddress) FloatingAddress {
		return FloatingAddress{
			Address: f.Address, Services: convertAll(f.Services, func(s floating.Service) FloatingService { return FloatingService(s) }),
			HostID: f.HostID, Host: f.Host, Problem: f.Problem, Fault: f.Fault, Routed: f.Routed, Pending: f.Pending,
		}
	})
}

// ReleaseFloatingAddresses hands this host's floating addresses to other hosts. Call it before the host shuts down.
func (e *Engine) ReleaseFloatingAddresses(ctx context.Context) error {
	return e.impl.ReleaseFloatingAddresses(ctx)
}

func exportNamed(r cnm.Named) Named {
	return Named{ID: r.ID, Host: r.Host, Names: slices.Clone(r.Names), Addresses: slices.Clone(r.Addresses), Down: r.Down}
}

func exportService(r impl.ServiceStatus) ServiceStatus {
	members := convertAll(r.Members, func(m impl.ServiceMember) ServiceMember {
		return ServiceMember{Named: exportNamed(m.Named), Reason: m.Reason, Connections: m.Connections, Until: m.Until}
	})

	return ServiceStatus{
		Named: exportNamed(r.Named), ServiceOptions: exportServiceOptions(r.ServiceOptions), Members: members,
		ready: r.Ready(), draining: r.Draining(), connections: r.Connections(),
	}
}

func exportServiceOptions(r cnm.ServiceOptions) ServiceOptions {
	return ServiceOptions{
		HealthCheck: r.HealthCheck, Affinity: r.Affinity, RoundRobin: r.RoundRobin, PreferLocal: r.PreferLocal, IngressHosts: slices.Clone(r.IngressHosts),
		ServicePorts: convertAll(r.ServicePorts, func(p cnm.ServicePort) ServicePort { return ServicePort{p.Name, Port(p.Port)} }),
	}
}
