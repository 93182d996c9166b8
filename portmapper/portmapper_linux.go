package portmapper

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"

	"github.com/docker/libnetwork/iptables"
	"github.com/docker/libnetwork/portallocator"
	"github.com/docker/libnetwork/types"
)

var (
	// ErrUnknownBackendAddressType is returned for a container address that is not a *net.TCPAddr, *net.UDPAddr or
	// *types.SCTPAddr.
	ErrUnknownBackendAddressType = errors.New("unknown container address type not supported")
	// ErrPortMappedForIP is returned for a host port that is already mapped to a container.
	ErrPortMappedForIP = errors.New("port is already mapped to ip")
	// ErrPortNotMapped is returned for a host port that is not mapped.
	ErrPortNotMapped = errors.New("port is not mapped")
	// ErrSCTPAddrNoIP is the error for an SCTP address without an IP address.
	ErrSCTPAddrNoIP = errors.New("sctp address does not contain any IP address")
)

// endpoint is an address and port with its protocol.
type endpoint struct {
	proto string
	ip    net.IP
	port  int
}

func (e endpoint) String() string {
	return net.JoinHostPort(e.ip.String(), fmt.Sprint(e.port)) + "/" + e.proto
}

// addr returns the endpoint as the net.Addr type of its protocol.
func (e endpoint) addr() net.Addr {
	switch e.proto {
	case "tcp":
		return &net.TCPAddr{IP: e.ip, Port: e.port}
	case "udp":
		return &net.UDPAddr{IP: e.ip, Port: e.port}
	}
	return &types.SCTPAddr{IP: e.ip, Port: e.port}
}

func read(address net.Addr) (endpoint, error) {
	switch a := address.(type) {
	case *net.TCPAddr:
		return endpoint{"tcp", a.IP, a.Port}, nil
	case *net.UDPAddr:
		return endpoint{"udp", a.IP, a.Port}, nil
	case *types.SCTPAddr:
		if len(a.IP) == 0 {
			return endpoint{}, ErrSCTPAddrNoIP
		}
		return endpoint{"sctp", a.IP, a.Port}, nil
	}
	return endpoint{}, ErrUnknownBackendAddressType
}

// mapping is a published port.
type mapping struct {
	host, container endpoint
	// holder is the socket or proxy that keeps the host port bound; nil for SCTP.
	holder io.Closer
}

// PortMapper manages published ports. It is safe for concurrent use. Create one with New.
type PortMapper struct {
	// Allocator allocates the host ports for new mappings.
	Allocator *portallocator.PortAllocator

	mu       sync.Mutex // guards what follows
	mappings map[string]mapping
	chain    *iptables.ChainInfo
	bridge   string
}

// New returns a PortMapper that uses portallocator.Get. proxyPath is ignored, because the proxy runs in this process.
func New(proxyPath string) *PortMapper {
	return NewWithPortAllocator(portallocator.Get(), proxyPath)
}

// NewWithPortAllocator returns a PortMapper that takes its host ports from allocator. proxyPath is ignored.
func NewWithPortAllocator(allocator *portallocator.PortAllocator, proxyPath string) *PortMapper {
	return &PortMapper{Allocator: allocator, mappings: make(map[string]mapping)}
}

// SetIptablesChain sets the iptables chain to which port forwarding rules are added, and the name of the bridge that
// the containers are attached to. Until a chain is set, the mapper adds no rules.
func (pm *PortMapper) SetIptablesChain(c *iptables.ChainInfo, bridgeName string) {
	pm.mu.Lock()
	defer pm.mu.Unlock()
	pm.chain, pm.bridge = c, bridgeName
}

// Map forwards one host port to the container's address, and returns the host address and port. If hostPort is 0, the
// allocator chooses one. See MapRange for useProxy.
func (pm *PortMapper) Map(container net.Addr, hostIP net.IP, hostPort int, useProxy bool) (host net.Addr, err error) {
	return pm.MapRange(container, hostIP, hostPort, hostPort, useProxy)
}

// MapRange forwards a free host port between hostPortStart and hostPortEnd to the container's address, and returns the
// host address and port. With useProxy, a userland proxy also relays the connections that DNAT misses, such as those
// from the host itself.
func (pm *PortMapper) MapRange(container net.Addr, hostIP net.IP, hostPortStart, hostPortEnd int, useProxy bool) (net.Addr, error) {
	target, err := read(container)
	if err != nil {
		return nil, err
	}
	if hostIP == nil {
		hostIP = net.IPv4zero
	}
	pm.mu.Lock()
	defer pm.mu.Unlock()
	port, err := pm.Allocator.RequestPortInRange(hostIP, target.proto, hostPortStart, hostPortEnd)
	if err != nil {
		return nil, err
	}
	m := mapping{host: endpoint{target.proto, hostIP, port}, container: target}
	if err := pm.publish(&m, useProxy); err != nil {
		return nil, errors.Join(fmt.Errorf("publish %s: %w", m.host, err), pm.Allocator.ReleasePort(hostIP, target.proto, port))
	}
	pm.mappings[m.host.String()] = m
	return m.host.addr(), nil
}

// publish binds the host port of m and adds its rules. The caller holds mu.
func (pm *PortMapper) publish(m *mapping, useProxy bool) error {
	if _, exists := pm.mappings[m.host.String()]; exists {
		return ErrPortMappedForIP
	}
	holder, err := hold(m.host, m.container, useProxy)
	if err != nil {
		return err
	}
	if err := pm.forward(iptables.Append, *m); err != nil {
		// Remove any rules that were added before the failure.
		err = errors.Join(err, pm.forward(iptables.Delete, *m))
		if holder != nil {
			err = errors.Join(err, holder.Close())
		}
		return err
	}
	m.holder = holder
	return nil
}

// forward adds or deletes the iptables rules of mapping m. It does so only if both the host address and the container
// address are in the chain's IP family. Other mappings are left to the userland proxy. The caller must hold pm.mu.
func (pm *PortMapper) forward(action iptables.Action, m mapping) error {
	if pm.chain == nil {
		return nil
	}
	six := pm.chain.IPTable.Version == iptables.IPv6
	if six != (m.host.ip.To4() == nil) || six != (m.container.ip.To4() == nil) {
		return nil
	}
	return pm.chain.Forward(action, m.host.ip, m.host.port, m.host.proto, m.container.ip.String(), m.container.port, pm.bridge)
}

// Unmap removes a mapping, given the host address that Map or MapRange returned.
func (pm *PortMapper) Unmap(host net.Addr) error {
	e, err := read(host)
	if err != nil {
		return err
	}
	pm.mu.Lock()
	defer pm.mu.Unlock()
	m, ok := pm.mappings[e.String()]
	if !ok {
		return ErrPortNotMapped
	}
	delete(pm.mappings, e.String())
	err = pm.forward(iptables.Delete, m)
	if m.holder != nil {
		err = errors.Join(err, m.holder.Close())
	}
	return errors.Join(err, pm.Allocator.ReleasePort(m.host.ip, m.host.proto, m.host.port))
}

// ReMapAll restores missing rules, for example after another program flushed the firewall. Errors are logged.
func (pm *PortMapper) ReMapAll() {
	pm.mu.Lock()
	defer pm.mu.Unlock()
	for name, m := range pm.mappings {
		if err := pm.forward(iptables.Append, m); err != nil {
			slog.Error("publish a port again", "port", name, "error", err)
		}
	}
}

// AppendForwardingTableEntry adds the iptables rules that forward a host port to a container. The mapper does not track
// them, so Unmap and ReMapAll ignore them.
func (pm *PortMapper) AppendForwardingTableEntry(proto string, sourceIP net.IP, sourcePort int, containerIP string, containerPort int) error {
	return pm.entry(iptables.Append, proto, sourceIP, sourcePort, containerIP, containerPort)
}

// DeleteForwardingTableEntry undoes AppendForwardingTableEntry.
func (pm *PortMapper) DeleteForwardingTableEntry(proto string, sourceIP net.IP, sourcePort int, containerIP string, containerPort int) error {
	return pm.entry(iptables.Delete, proto, sourceIP, sourcePort, containerIP, containerPort)
}

func (pm *PortMapper) entry(action iptables.Action, proto string, sourceIP net.IP, sourcePort int, containerIP string, containerPort int) error {
	pm.mu.Lock()
	defer pm.mu.Unlock()
	if pm.chain == nil {
		return nil
	}
	return pm.chain.Forward(action, sourceIP, sourcePort, proto, containerIP, containerPort, pm.bridge)
}
