// Package model is the reference model of the scenario test: which packets arrive, according to the manual.
// It imports no product code and knows no addresses.
package model

import (
	"maps"
	"slices"
)

// Host is the setup of a host before its daemon starts.
type Host struct {
	BridgeNetfilter, IPTables, StrictRPFilter, ForwardDrop bool
	Site                                                   Site
	// Narrow gives the router of a site the MTU of PPPoE, and ExitNode the host a VPN that takes its default route.
	Narrow, ExitNode bool
	Runtime          Runtime
	// Upstream makes the router the host's DNS server.
	Upstream bool
	// FullPath disables the fast path, and FlowCache is the setting that extends it to the uplinks.
	FullPath, FlowCache bool
	// ConnectionLimit is the setting conntracklimit; zero for the default.
	ConnectionLimit int
	// Disk gives the daemon a disk that can hang, and that loses what was not synced with the power.
	Disk bool
}

// Runtime starts containers beside those of dnet.
type Runtime string

// Runtimes.
const (
	NoRuntime Runtime = ""
	Docker    Runtime = "docker"
	Podman    Runtime = "podman"
)

// Site is what lies between a host and the LAN. Routers forward the published ports.
type Site string

// Sites.
const (
	OnLAN      Site = ""
	CloudNAT   Site = "1:1 NAT"
	HomeNAT    Site = "home NAT"
	UDPBlocked Site = "UDP blocked"
)

func (h Host) callable() bool { return h.Site == OnLAN || h.Site == CloudNAT }

// Network is a bridge network of Host, or an overlay network that was created there. Hosts count from 1.
type Network struct {
	Name                               string
	Host                               int
	Overlay, Encrypted, Internal, IPv6 bool
	// HostAccess opens an overlay network to the processes of all hosts.
	HostAccess bool
	// OneInterface gives an overlay network its gateway on every host.
	OneInterface bool
}

// On reports whether a host has the network.
func (n Network) On(host int) bool { return n.Name != "" && (n.Overlay || n.Host == host) }

// Endpoint connects a container to a network.
type Endpoint struct {
	Container, Network string
	// App is the value of the label "app".
	App string
	// Service is the service that it is a backend of, if any.
	Service string
	// Port is a host port that is published on this network; zero for none.
	Port int
	// File names the declaration that owns it; empty for a command.
	File string
	// Spare lets it connect without quorum, with one of the few addresses that its host has claimed ahead.
	Spare bool
}

// Container serves TCP and UDP at port 80.
type Container struct {
	Name string
	Host int
	// Port is a host port that is published for the whole container; zero for none.
	Port int
	// Runtime, if it is not dnet, starts it on one network and without ports.
	Runtime Runtime
	// Holder is Docker's endpoint option of that name, or empty.
	Holder string
	// gateway6 says that its gateway network is the dual-stack one.
	gateway6 bool
}

// Service has a VIP, and a published port unless Port is zero.
type Service struct {
	Name, Network string
	Host, Port    int
	// Range publishes Port as the second of RangeLength consecutive ports.
	Range bool
}

// RangeLength is the least number of ports that hosts of format 4 cannot publish for a service.
const RangeLength = 65

// Policy selects the containers whose label "app" is App, or all if that is empty.
type Policy struct {
	Name, Network, App string
	Host               int
	// From has selectors as the command takes them, and address ranges by their names.
	From, Ports []string
	// Egress policies have Allow in place of From and Ports.
	Egress, Audit bool
	Allow         []Destination
}

// Address ranges. Office and Stranger are also the two clients outside.
const (
	Office   = "office"
	Stranger = "stranger"
	LAN      = "lan"     // the hosts
	Private  = "private" // all container subnets
)

// Gateway stands for the default gateway network of a host.
const Gateway = "docker_gwbridge"

// Fault is what is wrong with a host.
type Fault string

// Faults last until Recover.
const (
	Stopped     Fault = "daemon stopped"
	PoweredOff  Fault = "power loss"
	Partitioned Fault = "partition"
	// DiskHangs leaves the daemon running. Its host may or may not apply what the others change.
	DiskHangs Fault = "disk hangs"
)

// World is the state of all hosts. At most one has an outage.
type World struct {
	Hosts      []Host
	Networks   []Network
	Containers []Container
	Endpoints  []Endpoint // in the order of connection
	Services   []Service
	Policies   []Policy
	Outage     Outage
	// lastKnown are the policies at the start of the outage.
	lastKnown []Policy
	// policyChanged says that a policy of an overlay network has changed while a disk hangs.
	policyChanged bool
	// changed has the networks whose endpoints changed during the outage; true if one was removed.
	changed map[string]bool
	// removed are the names of the containers and services that have been removed.
	removed []string
}

// After returns the world after a step, or nil if the step is not possible.
func (w *World) After(s Step) *World {
	next := *w
	next.Networks, next.Containers, next.Endpoints = slices.Clone(w.Networks), slices.Clone(w.Containers), slices.Clone(w.Endpoints)
	next.Services, next.Policies, next.changed = slices.Clone(w.Services), slices.Clone(w.Policies), maps.Clone(w.changed)
	next.removed = slices.Clone(w.removed)
	if !s.apply(&next) {
		return nil
	}
	return &next
}

func where[T any](all []T, is func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return !is(one) })
}

func first[T any](all []T, is func(T) bool) (found T) {
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i]
	}
	return found
}

// Network returns the network of that name, or the zero value.
func (w *World) Network(name string) Network {
	return first(w.Networks, func(n Network) bool { return n.Name == name })
}

// Container returns the container of that name, or the zero value.
func (w *World) Container(name string) Container {
	return first(w.Containers, func(c Container) bool { return c.Name == name })
}

// Service returns the service of that name, or the zero value.
func (w *World) Service(name string) Service {
	return first(w.Services, func(s Service) bool { return s.Name == name })
}

// EndpointsOf returns those of a container.
func (w *World) EndpointsOf(container string) []Endpoint {
	return where(w.Endpoints, func(e Endpoint) bool { return e.Container == container })
}

// Backends returns those of a service.
func (w *World) Backends(service string) []Endpoint {
	return where(w.Endpoints, func(e Endpoint) bool { return e.Service == service })
}

func (w *World) endpoint(container, network string) Endpoint {
	return first(w.Endpoints, func(e Endpoint) bool { return e.Container == container && e.Network == network })
}

// accessSandbox is the container that a host is on networks with host access.
const accessSandbox = "dnet-host"

func (w *World) connected(container, network string) bool {
	return w.endpoint(container, network) != Endpoint{} || (container == accessSandbox && w.Network(network).HostAccess)
}

// sender returns the container that a probe comes from on its network; empty for a host without access.
func (w *World) sender(p Probe) string {
	if p.From.Container == "" && w.Network(p.Network).HostAccess {
		return accessSandbox
	}
	return p.From.Container
}

// Has reports whether a host has a fault.
func (w *World) Has(host int, fault Fault) bool { return w.Outage == Outage{host, fault} }

// Members returns the number of etcd members. With fewer than three hosts that can be called, etcd runs on the first only.
func (w *World) Members() int {
	if len(where(w.Hosts, Host.callable)) < 3 {
		return 1
	}
	return 3
}

// crossesNAT reports whether only encrypted overlay networks are possible.
func (w *World) crossesNAT() bool {
	return slices.ContainsFunc(w.Hosts, func(h Host) bool { return h.Site != OnLAN })
}

// Quorum reports whether a host can change the cluster.
func (w *World) Quorum(host int) bool {
	return w.Outage.Host != host && (w.Members() == 3 || w.Outage.Host != 1)
}

// Linked reports whether packets pass between two hosts. Zero is the outside, which a partition does not cut off.
func (w *World) Linked(a, b int) bool {
	twoHosts := a != b && a != 0 && b != 0
	cut := twoHosts && (w.Has(a, Partitioned) || w.Has(b, Partitioned))
	return !cut && !w.Has(a, PoweredOff) && !w.Has(b, PoweredOff)
}

// DefaultRoute returns the network that gives a container its default route; empty if none does. It is the first network by
// name that has a gateway, or else the gateway network if the container is on an overlay network.
func (w *World) DefaultRoute(container string, ipv6 bool) (network string) {
	bridged, overlay := false, false
	for _, e := range w.EndpointsOf(container) {
		switch n := w.Network(e.Network); {
		case n.Internal:
		case n.Overlay && !n.OneInterface:
			overlay = true
		default:
			bridged = true
			if (n.IPv6 || !ipv6) && (network == "" || n.Name < network) {
				network = n.Name
			}
		}
	}
	if !bridged && overlay && (!ipv6 || w.Container(container).gateway6) {
		return Gateway
	}
	return network
}
