// Package survey inspects a machine for diagnostics: its kernel's features and settings, other programs' firewall
// rules, and the contents of its namespaces. It is slow, and no network operation uses it.
//
// It changes nothing, and only Claimant sends packets. Kernel features are probed in a temporary network namespace, which may load a module, as using
// them would.
//
// On systems other than Linux every function returns an error of kind Unsupported.
package survey

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/netstate"
)

// Options selects what Take inspects.
type Options struct {
	// HostNamespace is the path of the network namespace to treat as the host. Empty means the process's own.
	HostNamespace string
	// Bus is the D-Bus address on which to look for the host's services. If Bus is empty, the system bus is used, but
	// only when HostNamespace is the process's own network namespace. Otherwise no bus is used.
	Bus string
	// Folders are the directories whose file systems to inspect.
	Folders []string
	// Sysctls are the keys to read, such as net/ipv4/ip_forward.
	Sysctls []string
	// Ports are the ports to test by binding them; see Report.Free.
	Ports []Port
	// PathOnly limits the report to what affects a packet's path: links, routes, sysctls, chains, sockets and the
	// firewall commands. Folders are inspected too.
	PathOnly bool
	// Firewalld makes Take check whether firewalld is running, even if PathOnly is set.
	Firewalld bool
}

// Port is a transport protocol, a host IP address and a port number.
type Port struct {
	Protocol netstate.Protocol
	Address  netip.AddrPort
	// Waiting counts the connections in the accept queue of a TCP listener. Full is true if the kernel drops further ones.
	Waiting int  `json:",omitempty"`
	Full    bool `json:",omitempty"`
}

// Report is the result of Take. Anything that could not be read is omitted, and listed in Errors.
type Report struct {
	// Release is the kernel's release, such as "6.1.0-18-amd64".
	Release string
	Host    Space
	// Abilities are the probed kernel features, the most important first.
	Abilities []Ability
	// Sysctls holds the requested sysctls that the kernel has.
	Sysctls map[string]string
	// Chains are the firewall's base chains, including other programs'.
	Chains []Chain
	// Hints lists the programs, such as "ufw" and "docker", that were recognised by their firewall chains.
	Hints []string
	// UserRules counts the rules in DOCKER-USER, except ours and those that have no effect.
	UserRules int
	// MarkRefused lists the bridges on which Docker's nftables backend drops packets with netstate.ServiceMark.
	MarkRefused []Bridge
	// Firewalld is set if firewalld is running, as shown by its name on D-Bus.
	Firewalld bool
	// Connections and MaxConnections are the current and maximum size of the conntrack table. Both are zero without
	// conntrack.
	Connections, MaxConnections int
	// ARP and NDP hold the counters of the machine-wide neighbour tables. They are filled in only if the inspected host
	// is the initial network namespace.
	ARP, NDP NeighborTable
	// Sockets lists the TCP listeners and all UDP sockets.
	Sockets []Port
	// Free lists the ports of Options.Ports that are not in use.
	Free []Port
	// Programs maps the names of installed firewall commands to their paths.
	Programs map[string]string
	// Folders describes the directories of Options.Folders that exist, in the same order.
	Folders []Folder
	// Errors describe what could not be read, and why.
	Errors []error
	// Unread names the source of each error, such as "firewall" or "sysctls".
	Unread []string
}

// Bridge identifies a bridge and one IP family of its traffic.
type Bridge struct {
	Name string
	IPv6 bool
}

// NeighborTable has the counters of a neighbour table.
type NeighborTable struct {
	Entries int
	// Overflows counts how often since boot an entry could not be added because the table was full.
	Overflows uint64
}

// Ability is the result of probing one kernel feature.
type Ability struct {
	// Name describes the feature, such as "nftables: network address translation".
	Name string
	// Present is set if the kernel has the feature.
	Present bool
	// Reason is the kernel's error if the feature is missing.
	Reason string
	// Config and Module are the kernel option and the module that provide the feature.
	Config, Module string
}

// Space describes the contents of a network namespace.
type Space struct {
	// Links are in the order of their index.
	Links []Link
	// Routes are the unicast routes of the main tables.
	Routes []Route
	// RoutedSources are the source prefixes for which routing rules exist.
	RoutedSources []netip.Prefix
	// Neighbors are the neighbour entries that have a link-layer address or are resolving one.
	Neighbors []Neighbor
}

// Link is a network interface.
type Link struct {
	Name string
	// Kind is the link type, such as "bridge" or "veth". It is empty for the loopback and physical links.
	Kind  string
	Alias string
	// Master is the name of the link's bridge, or empty if it has none.
	Master string
	MTU    int
	MAC    netstate.MAC
	Up     bool
	Loop   bool
	// Clamped is true if our firewall, when it is enabled, clamps the MSS of the connections that are routed through the
	// link.
	Clamped bool
	// NoForwarding is true if the link has an address, and IPv4 packets that arrive on it are not forwarded.
	NoForwarding bool
	// AcceptRA is the sysctl accept_ra; zero if the link has no IPv6.
	AcceptRA int32
	// Addresses are the link's addresses with their prefix lengths.
	Addresses []netip.Prefix
	// Manager is "systemd-networkd" or "NetworkManager" if one of them manages the link. It is set only for links in
	// the process's own namespace.
	Manager string

	index int
}

// Route is a route of the main table.
type Route struct {
	Destination netip.Prefix
	// Gateway is zero for a directly connected destination.
	Gateway netip.Addr
	Link    string
	Metric  uint32
	// Source is the address that the kernel would give a packet without one. Only RouteOf sets it.
	Source netip.Addr
	// Discard is the type of the route or rule that discards the packet, such as "blackhole". Only RouteOf sets it.
	Discard string
}

// Neighbor is an entry of a neighbour table.
type Neighbor struct {
	Link    string
	Address netip.Addr
	MAC     string
	// State is the entry's state as in ip-neighbour(8), such as "REACHABLE".
	State string
}

// Chain is a base chain of nftables or iptables.
type Chain struct {
	// Family is "ip", "ip6", "inet", "bridge" or "arp". Table and Name are the names of the table and the chain. For a
	// chain of iptables-legacy, Table ends in " (legacy)".
	Family, Table, Name string
	// Hook is the netfilter hook, such as "forward".
	Hook     string
	Priority int
	// NAT is true if the chain is of type nat.
	NAT bool
	// Drops is set if the chain drops or rejects packets that no rule accepts.
	Drops bool
	// Why explains how the chain drops packets, such as "its policy is drop". It is meaningful only if Drops is set.
	Why string

	rules  ruleset
	policy Verdict
}

// Folder describes a directory and its file system.
type Folder struct {
	Path string
	// Kind is the file system type, such as "ext4" or "tmpfs", or its magic number if it is unknown.
	Kind string
	// Size and Available are in bytes. Available excludes the space reserved for root.
	Size, Available uint64
	// Files and FilesAvailable count the total and the free inodes. Both are 0 if there is no limit.
	Files, FilesAvailable uint64
	ReadOnly              bool
	// Mode holds the permission bits, and Owner the owner's UID.
	Mode  uint32
	Owner uint32
}

// Link returns the link with the name.
func (s *Space) Link(name string) (Link, bool) {
	for _, l := range s.Links {
		if l.Name == name {
			return l, true
		}
	}
	return Link{}, false
}

// Local reports whether the address belongs to the namespace, including loopback addresses.
func (s *Space) Local(address netip.Addr) bool {
	if address.IsLoopback() {
		return true
	}
	for _, l := range s.Links {
		for _, own := range l.Addresses {
			if own.Addr() == address {
				return true
			}
		}
	}
	return false
}

// Way returns the route that packets to the address take: the longest prefix, then the lowest metric. The subnets of
// the links' own addresses count as routes.
func (s *Space) Way(address netip.Addr) (Route, bool) {
	var best Route
	found := false
	try := func(r Route) {
		if !r.Destination.Contains(address) {
			return
		}
		longer := r.Destination.Bits() > best.Destination.Bits()
		same := r.Destination.Bits() == best.Destination.Bits()
		if !found || longer || (same && r.Metric < best.Metric) {
			best, found = r, true
		}
	}
	for _, r := range s.Routes {
		try(r)
	}
	for _, l := range s.Links {
		for _, own := range l.Addresses {
			if l.Up {
				try(Route{Destination: own.Masked(), Link: l.Name})
			}
		}
	}
	return best, found
}

// BridgedLink is a container's interface on a bridge of the host.
type BridgedLink struct {
	// Port is the name of the host's end of the veth pair, and Bridge is the name of the bridge that it is attached to.
	Port, Bridge string
	// MAC is the MAC address of the container's end of the veth pair.
	MAC netstate.MAC
	// Addresses are the container's addresses in the bridge's subnets.
	Addresses []netip.Addr
	// Subnets are the bridge's subnets, except for link-local ones.
	Subnets []netip.Prefix
	// Host is the bridge's first address that is not link-local. The kernel lists IPv4 first.
	Host netip.Addr
	// Default is true if one of the container's default routes goes through this interface.
	Default bool
}

// Client holds the settings inside a container that determine where its programs connect to.
type Client struct {
	// ResolvConf and Hosts are the contents of the container's /etc/resolv.conf and /etc/hosts.
	ResolvConf, Hosts []byte
	// Proxy is the name of an environment variable that sets an HTTP proxy, or empty. We do not keep its value, which may
	// contain a password.
	Proxy string
	// NoProxy is the comma-separated list of destinations that bypass the proxy.
	NoProxy string
}
