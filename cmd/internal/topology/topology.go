// Package topology combines the REST API's lists into one tree of hosts, their networks and containers, and the
// services that those containers belong to.
package topology

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// Topology is the cluster as one daemon sees it.
type Topology struct {
	// Hosts lists the daemon's host first, then the others by name. Outside a cluster there is one host, without a name.
	Hosts []Host `json:"hosts"`
	// Services lists the load-balanced services, sorted by name.
	Services []Service `json:"services"`
}

// Host is a machine with containers.
type Host struct {
	// ID is the host's ID. It is empty if the host is missing from the cluster's list of hosts, and only its
	// containers' endpoints mention it.
	ID   string `json:"id,omitempty"`
	Name string `json:"name"`
	// Address is where other hosts reach this one; zero if there are no other hosts.
	Address netip.Addr `json:"address,omitzero"`
	// Away is true if the host's daemon has sent no heartbeat for quietTime (90 seconds). The host's containers may
	// still work.
	Away bool `json:"away"`
	// State is one of the State constants, such as StateUp. The fields State, Silent, Etcd and Relay are set only if
	// the Host is part of an Overview.
	State string `json:"state,omitempty"`
	// Silent is the time of the host's last heartbeat. It is set only if the host is not up and its heartbeats have
	// stopped.
	Silent time.Time `json:"silent,omitzero"`
	// Etcd is true if the host runs an etcd member.
	Etcd bool `json:"etcd,omitempty"`
	// Relay is the name of the host that relays packets to this host. It is empty if no relay is used.
	Relay string `json:"relay,omitempty"`
	// Networks lists the host's networks, sorted by name. For the daemon's own host these are all networks; for another
	// host, only those in which it has containers.
	Networks []Network `json:"networks"`
	// Apart lists the containers without a network.
	Apart []Container `json:"apart"`
}

// Network is a network, with the containers that one host has in it.
type Network struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Driver string `json:"driver"`
	// Shared is true for a cluster network.
	Shared bool `json:"shared"`
	// Internal is true for a network without external connectivity.
	Internal bool           `json:"internal"`
	Subnets  []netip.Prefix `json:"subnets"`
	// Containers lists one host's containers in the network, sorted by name.
	Containers []Container `json:"containers"`
}

// Container describes a container's attachment to one network. An endpoint that has no container is also listed as a
// Container, with an empty ID.
type Container struct {
	// ID is the container's ID, which can be passed to other dnet commands.
	ID string `json:"id"`
	// Name is for display. A name that a user chose is preferred to an ID.
	Name string `json:"name"`
	// Endpoint is the ID of the container's endpoint in the network.
	Endpoint string `json:"endpoint,omitempty"`
	// Policies names the network's policies that select the container.
	Policies []string `json:"policies,omitempty"`
	// Interface is the interface's name in the container. It is empty for other hosts' containers.
	Interface string       `json:"interface,omitempty"`
	Addresses []netip.Addr `json:"addresses"`
	// Ports lists the ports that are published on the host.
	Ports []httpapi.PortMapping `json:"ports"`
	// Exposed lists the other ports that the container declares, such as "80/tcp".
	Exposed []string `json:"exposed"`
	// Service names the service that the container is a backend of, if any.
	Service string `json:"service,omitempty"`
}

// Service is a load-balanced service.
type Service struct {
	Name      string       `json:"name"`
	Network   string       `json:"network"`
	NetworkID string       `json:"network_id"`
	Addresses []netip.Addr `json:"addresses"`
	// Ports lists the service's published ports. They are published on the hosts listed in PortHosts, or on all hosts
	// if PortHosts is empty.
	Ports     []httpapi.PortMapping `json:"ports"`
	PortHosts []string              `json:"port_hosts"`
	// Floating lists the floating IP addresses on which the service's ports are published, each with the host that
	// currently holds the address.
	Floating []httpapi.FloatingAddress `json:"floating,omitempty"`
	// Members lists the service's backends, sorted by name.
	Members []Member `json:"members"`
}

// Member is a backend of a service.
type Member struct {
	Name     string `json:"name"`
	Endpoint string `json:"endpoint"`
	// Host is the name of the backend's host; empty if there is only one host.
	Host string `json:"host,omitempty"`
	// State is the backend's state, such as "ready" or "draining"; see httpapi.Membership.
	State string `json:"state"`
	// Reason may explain why the backend is not ready.
	Reason string `json:"reason,omitempty"`
}

// Read builds the topology from several requests to the daemon, so a concurrent change may appear only in part.
func Read(ctx context.Context, c *client.Client) (Topology, error) {
	var b builder
	err := b.read(ctx, c)
	if err != nil {
		return Topology{}, err
	}
	if b.hosts, err = c.Hosts(ctx); err != nil && !errors.Is(err, cnm.Unsupported) {
		return Topology{}, err
	}
	return b.build(), nil
}

// read fetches the networks, endpoints, sandboxes and services from the daemon. These requests succeed even while the
// cluster store is unreachable.
func (b *builder) read(ctx context.Context, c *client.Client) (err error) {
	if b.networks, err = c.Networks(ctx, client.NetworkFilter{}); err != nil {
		return err
	}
	if b.endpoints, err = c.Services(ctx, client.EndpointFilter{}); err != nil {
		return err
	}
	if b.sandboxes, err = apart(ctx, c, b.endpoints); err != nil {
		return err
	}
	b.services, err = c.BalancedServices(ctx, "")
	return err
}

// apart fetches the list of all sandboxes, but only if some sandbox has no endpoint. Otherwise it returns nil, because
// the given endpoints already identify every sandbox. This avoids the daemon's largest reply.
func apart(ctx context.Context, c *client.Client, endpoints []httpapi.Endpoint) ([]httpapi.Sandbox, error) {
	info, err := c.Info(ctx)
	if err != nil {
		return nil, err
	}
	connected := make(map[string]bool)
	for _, e := range endpoints {
		if e.SandboxID != "" {
			connected[e.SandboxID] = true
		}
	}
	if len(connected) == info.Sandboxes {
		return nil, nil
	}
	return c.Sandboxes(ctx, client.SandboxFilter{})
}

// builder holds the daemon's responses, from which a Topology is built.
type builder struct {
	networks  []httpapi.Network
	endpoints []httpapi.Endpoint
	sandboxes []httpapi.Sandbox
	services  []httpapi.BalancedService
	hosts     []httpapi.Host
}

func (b *builder) build() Topology {
	out := Topology{Hosts: b.places(), Services: b.balanced()}
	// Collect the IDs of services, to skip them below: they are listed as endpoints, but are not containers.
	service := make(map[string]bool)
	for _, s := range b.services {
		service[s.ID] = true
	}
	type place struct{ host, network string }
	within := make(map[place][]Container)
	names := make(map[string]string)
	for _, e := range b.endpoints {
		if service[e.ID] || len(e.Members) > 0 {
			continue
		}
		one := container(e)
		key := e.Host + "/" + one.ID
		if names[key] == "" {
			names[key] = one.Name
		}
		if one.ID != "" {
			one.Name = names[key] // show the container under the same name in all its networks
		}
		at := place{e.Host, e.NetworkID}
		within[at] = append(within[at], one)
	}
	for i := range out.Hosts {
		host, key := &out.Hosts[i], out.Hosts[i].Name
		if i == 0 {
			key = "" // endpoints on the daemon's own host have an empty Host field
		}
		for _, n := range b.networks {
			containers := within[place{key, n.ID}]
			if i > 0 && len(containers) == 0 {
				continue
			}
			host.Networks = append(host.Networks, network(n, containers))
		}
		slices.SortFunc(host.Networks, func(a, b Network) int { return cmp.Or(natural(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	}
	for _, s := range b.sandboxes {
		if len(s.Endpoints) == 0 {
			out.Hosts[0].Apart = append(out.Hosts[0].Apart, Container{ID: s.ContainerID, Name: cmp.Or(s.RuntimeName, shown(s.ContainerID)), Addresses: []netip.Addr{}, Ports: list(s.Ports), Exposed: list(s.ExposedPorts)})
		}
	}
	return out
}

// quietTime is the time without a heartbeat after which a host is marked Away. The oldest dnet release sends a
// heartbeat every 30 seconds.
const quietTime = 90 * time.Second

// places returns the list of hosts, starting with the host that the daemon runs on. Each Host's Networks field is left
// empty for the caller to fill.
func (b *builder) places() []Host {
	own := Host{}
	var others []Host
	known := func(name string) bool {
		return slices.ContainsFunc(others, func(h Host) bool { return h.Name == name })
	}
	for _, h := range b.hosts {
		one := Host{ID: h.ID, Name: cmp.Or(h.Name, short(h.ID)), Address: h.Address, Away: !h.Self && time.Since(h.Seen) > quietTime, Networks: []Network{}, Apart: []Container{}}
		if h.Self {
			own = one
		} else if !known(one.Name) { // list each name once, because endpoints identify their host only by name
			others = append(others, one)
		}
	}
	// Add the hosts that are known only from their endpoints: a host that has just been removed from the cluster may
	// still have containers.
	for _, e := range b.endpoints {
		if e.Host != "" && !known(e.Host) {
			others = append(others, Host{Name: e.Host, Networks: []Network{}, Apart: []Container{}})
		}
	}
	own.Networks, own.Apart = []Network{}, []Container{}
	slices.SortFunc(others, func(a, b Host) int { return natural(a.Name, b.Name) })
	return append([]Host{own}, others...)
}

func (b *builder) balanced() []Service {
	hosts, own := make(map[string]string), ""
	for _, h := range b.hosts {
		hosts[h.ID] = cmp.Or(h.Name, short(h.ID))
		if h.Self {
			own = hosts[h.ID]
		}
	}
	out := []Service{}
	for _, s := range b.services {
		one := Service{
			Name: s.Name, Network: s.Network, NetworkID: s.NetworkID, Addresses: list(s.Addresses),
			Ports: list(s.IngressPorts), PortHosts: list(s.IngressHosts), Floating: s.Floating, Members: []Member{},
		}
		for _, m := range s.Members {
			host := own
			if m.Host != "" {
				host = cmp.Or(hosts[m.Host], short(m.Host))
			}
			one.Members = append(one.Members, Member{Name: shown(m.Name), Endpoint: m.ID, Host: host, State: m.State, Reason: m.Reason})
		}
		slices.SortFunc(one.Members, func(a, b Member) int { return cmp.Or(natural(a.Name, b.Name), natural(a.Host, b.Host)) })
		out = append(out, one)
	}
	slices.SortFunc(out, func(a, b Service) int { return cmp.Or(natural(a.Name, b.Name), natural(a.Network, b.Network)) })
	return out
}

func network(n httpapi.Network, containers []Container) Network {
	out := Network{
		ID: n.ID, Name: n.Name, Driver: n.Type, Shared: n.Scope == "global", Internal: n.Internal,
		Subnets: []netip.Prefix{}, Containers: list(containers),
	}
	for _, s := range n.Subnets {
		out.Subnets = append(out.Subnets, s.Pool)
	}
	slices.SortFunc(out.Containers, func(a, b Container) int { return cmp.Or(natural(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return out
}

func container(e httpapi.Endpoint) Container {
	out := Container{
		ID: e.Container, Name: name(e), Endpoint: e.ID, Policies: e.Policies, Interface: e.Interface, Addresses: []netip.Addr{},
		Ports: together(e.Ports), Exposed: list(e.ExposedPorts), Service: e.Service,
	}
	for _, prefix := range e.Addresses {
		out.Addresses = append(out.Addresses, prefix.Addr())
	}
	return out
}

// together merges dual-stack port mappings. If a port is published on both 0.0.0.0 and ::, the result has a single
// mapping for it, with an empty HostIP.
func together(ports []httpapi.PortMapping) []httpapi.PortMapping {
	out := []httpapi.PortMapping{}
	for _, p := range ports {
		both := p
		both.HostIP = netip.Addr{}
		other := p
		switch p.HostIP {
		case netip.IPv4Unspecified():
			other.HostIP = netip.IPv6Unspecified()
		case netip.IPv6Unspecified():
			other.HostIP = netip.IPv4Unspecified()
		}
		if other == p || !slices.Contains(ports, other) {
			out = append(out, p)
		} else if !slices.Contains(out, both) {
			out = append(out, both)
		}
	}
	return out
}

// name returns a container's display name: the first of its names and aliases that is not an ID.
func name(e httpapi.Endpoint) string {
	for _, name := range append([]string{e.ContainerName, e.Container, e.Name}, e.MyAliases...) {
		if name != "" && !isID(name) {
			return name
		}
	}
	return short(cmp.Or(e.Container, e.Name))
}

const (
	// shortID is the displayed length of an ID.
	shortID = 12
	// longID is the minimum length at which a name is assumed to be an ID.
	longID = 32
)

func isID(name string) bool {
	name = strings.TrimPrefix(name, "docker-") // the Docker plugin adds this prefix to its sandboxes' names
	return len(name) >= longID && strings.Trim(name, "0123456789abcdef") == ""
}

func short(id string) string { return id[:min(len(id), shortID)] }

func shown(name string) string {
	if isID(name) {
		return short(name)
	}
	return name
}

// list returns a copy of items that is never nil, so that JSON encodes an empty list as [] and not null.
func list[T any](items []T) []T { return append([]T{}, items...) }

// natural compares names as people sort them: web2 comes before web10.
func natural(a, b string) int {
	for a != "" && b != "" {
		x, restA := digits(a)
		y, restB := digits(b)
		if x != "" && y != "" {
			x, y = strings.TrimLeft(x, "0"), strings.TrimLeft(y, "0")
			if order := cmp.Or(cmp.Compare(len(x), len(y)), cmp.Compare(x, y)); order != 0 {
				return order
			}
			a, b = restA, restB
			continue
		}
		if a[0] != b[0] {
			return cmp.Compare(a[0], b[0])
		}
		a, b = a[1:], b[1:]
	}
	return cmp.Compare(len(a), len(b))
}

// digits splits text into its leading digits and the rest.
func digits(text string) (number, rest string) {
	rest = strings.TrimLeft(text, "0123456789")
	return text[:len(text)-len(rest)], rest
}
