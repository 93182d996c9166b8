// Package osl creates network namespaces and configures their interfaces, routes and neighbours, with the API of
// moby/libnetwork. It needs Linux, CAP_NET_ADMIN and CAP_SYS_ADMIN.
//
// In this package, "the host" means the initial network namespace that package ns records. A libnetwork controller is
// unaware of the sandboxes created here.
package osl

import (
	"fmt"
	"net"

	"github.com/docker/libnetwork/types"
)

// SandboxType selects the sysctls that ApplyOSTweaks sets.
type SandboxType int

// Sandbox types. For either type, ApplyOSTweaks sets the sysctls that IPVS load balancing needs.
const (
	SandboxTypeIngress = iota
	SandboxTypeLoadBalancer
)

// Sandbox is a network namespace. It is safe for concurrent use.
type Sandbox interface {
	// Key returns the path at which the namespace is mounted.
	Key() string
	// AddInterface moves a link from the host into the sandbox, names it dstPrefix plus the lowest free number,
	// configures it and brings it up. After an error the link is back on the host.
	AddInterface(srcName, dstPrefix string, options ...IfaceOption) error
	// SetGateway sets the IPv4 default route. An empty address does nothing.
	SetGateway(gw net.IP) error
	// SetGatewayIPv6 sets the IPv6 default route. An empty address does nothing.
	SetGatewayIPv6(gw net.IP) error
	UnsetGateway() error
	UnsetGatewayIPv6() error
	GetLoopbackIfaceName() string
	// AddAliasIP adds an address to an interface, given by its name inside the sandbox.
	AddAliasIP(ifName string, ip *net.IPNet) error
	// RemoveAliasIP removes an address from an interface, given by its name inside the sandbox.
	RemoveAliasIP(ifName string, ip *net.IPNet) error
	// DisableARPForVIP stops an interface from using ARP for addresses that belong to other interfaces, such as a
	// virtual IP. The interface neither answers requests for those addresses nor announces them.
	DisableARPForVIP(srcName string) error
	AddStaticRoute(*types.StaticRoute) error
	RemoveStaticRoute(*types.StaticRoute) error
	// AddNeighbor adds a permanent neighbour entry. Unless force is true, adding the same entry twice returns a
	// NeighborSearchError.
	AddNeighbor(dstIP net.IP, dstMac net.HardwareAddr, force bool, options ...NeighOption) error
	// DeleteNeighbor removes a neighbour entry from the sandbox's list and, if osDelete is true, from the kernel.
	DeleteNeighbor(dstIP net.IP, dstMac net.HardwareAddr, osDelete bool) error
	NeighborOptions() NeighborOptionSetter
	InterfaceOptions() IfaceOptionSetter
	// InvokeFunc runs a function inside the namespace. Goroutines that it starts run outside.
	InvokeFunc(func()) error
	Info() Info
	// Destroy unmounts the namespace.
	Destroy() error
	// Restore tells a reopened sandbox which interfaces, routes and gateways it already has. It does not change the
	// kernel. Each key of the interfaces map is an interface's srcName and dstPrefix, joined by "+".
	Restore(interfaces map[string][]IfaceOption, routes []*types.StaticRoute, gw, gw6 net.IP) error
	// ApplyOSTweaks sets sysctls in the namespace, and logs failures.
	ApplyOSTweaks([]SandboxType)
}

// Info returns the configuration that was applied through the Sandbox.
type Info interface {
	Interfaces() []Interface
	Gateway() net.IP
	GatewayIPv6() net.IP
	StaticRoutes() []*types.StaticRoute
}

// Interface is a link that was added to a sandbox.
type Interface interface {
	// SrcName returns the interface's name on the host.
	SrcName() string
	// DstName returns the interface's name in the sandbox.
	DstName() string
	Address() *net.IPNet
	AddressIPv6() *net.IPNet
	LinkLocalAddresses() []*net.IPNet
	Routes() []*net.IPNet
	Bridge() bool
	Master() string
	// Remove moves the link back to the host under its old name. A bridge is deleted.
	Remove() error
	Statistics() (*types.InterfaceStatistics, error)
}

// NeighborSearchError reports that a neighbour entry to be added already exists, or that one to be deleted does not.
type NeighborSearchError struct {
	ip      net.IP
	mac     net.HardwareAddr
	present bool
}

func (e NeighborSearchError) Error() string {
	if e.present {
		return fmt.Sprintf("neighbour %s at %s: already exists", e.ip, e.mac)
	}
	return fmt.Sprintf("neighbour %s at %s: not found", e.ip, e.mac)
}

// GC does nothing, because Destroy leaves nothing to collect.
func GC() {}
