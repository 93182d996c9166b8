package runtimes

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
	"github.com/docker/libnetwork/internal/util/atomicfile"
)

// A name can exist both on a cluster network and on one of Docker's own networks. To answer as Docker would, the DNS
// server needs the order of a container's networks, its links, and the names on Docker's networks. It cannot ask Docker's
// DNS server, which would forward every name that it lacks to the upstream servers.

// defaultBridge is the name of Docker's default network, on which it resolves no names.
const defaultBridge = "bridge"

// networkKind holds the properties of a network that affect its place in a container's DNS search order.
type networkKind struct{ ours, internal bool }

// networkKinds inspects a container's networks, and returns their kinds by network name. It returns none for a container with a single
// network, which needs no search order.
func (f *follower) networkKinds(ctx context.Context, c container) (map[string]networkKind, error) {
	kinds := make(map[string]networkKind)
	if len(c.NetworkSettings.Networks) < 2 {
		return kinds, nil
	}
	for name, a := range c.NetworkSettings.Networks {
		n, err := f.docker.network(ctx, cmp.Or(a.NetworkID, name))
		if err != nil && !errors.Is(err, errNotFound) {
			return nil, err
		}
		kinds[name] = networkKind{ours: n.Driver == f.Plugin, internal: n.Internal}
	}
	return kinds, nil
}

func valid(addresses ...reportedAddress) (out []netip.Addr) {
	for _, a := range addresses {
		if a.IsValid() {
			out = append(out, a.Addr)
		}
	}
	return out
}

// gateways returns the number of IP families in which a network has a gateway, or -1 for an internal network.
func (a attachment) gateways(kind networkKind) int {
	switch {
	case kind.internal:
		return -1
	case kind.ours: // an overlay network gets its gateways from docker_gwbridge, and ranks like a bridge network
		return len(valid(a.IPAddress, a.GlobalIPv6Address))
	}
	return len(valid(a.Gateway, a.IPv6Gateway))
}

// links returns the target of each link, by its alias in lower case. Docker keeps a link as the client wrote it: "db",
// "db:alias" or "/db:/web/alias". The last link with an alias counts.
func (a attachment) links() map[string]string {
	out := make(map[string]string, len(a.Links))
	for _, link := range a.Links {
		target, alias, _ := strings.Cut(link, ":")
		out[strings.ToLower(path.Base(cmp.Or(alias, target)))] = strings.TrimPrefix(target, "/")
	}
	return out
}

// placed holds the facts about one container that the DNS server needs.
type placed struct {
	namespace string
	order     []cnm.DockerEndpoint
	// names holds the container's names on each network, parallel to the order field.
	names []cnm.Named
	// service is the value of the container's label dnet.service.
	service string
	// inherits is true if the container's DNS servers come from the host's resolv.conf, and servers lists them.
	inherits bool
	servers  []netip.Addr
}

// largestResolvConf is the maximum size of a container's resolv.conf, in bytes. The container can write that file.
const largestResolvConf = 64 << 10

// inheritedServers returns the DNS servers that Docker has copied from the host for a running container. It reports false
// if the user has chosen the servers, or if that is unknown.
func inheritedServers(c container) (servers []netip.Addr, inherits bool) {
	if len(c.HostConfig.DNS) > 0 || c.ResolvConfPath == "" {
		return nil, false
	}

	text, _ := atomicfile.ReadLinked(c.ResolvConfPath, largestResolvConf) // an unreadable file leaves the servers to Docker
	return resolvconf.InheritedByDocker(text)
}

// describeForDNS returns a container's networks, except Docker's default bridge, with its names and addresses on each.
// The networks are in the order in which Docker searches them for a name: by gateway priority, internal networks last,
// then by the number of IP families that have a gateway, then by name.
func describeForDNS(c container, kinds map[string]networkKind) (out placed) {
	out.service = c.Config.Labels[labelService]
	attachments := c.NetworkSettings.Networks
	bySearchOrder := func(x, y string) int {
		a, b := attachments[x], attachments[y]
		return cmp.Or(
			cmp.Compare(b.GwPriority, a.GwPriority),
			cmp.Compare(b.gateways(kinds[y]), a.gateways(kinds[x])),
			strings.Compare(x, y),
		)
	}

	for _, network := range slices.SortedFunc(maps.Keys(attachments), bySearchOrder) {
		if network == defaultBridge {
			continue
		}
		a := attachments[network]
		out.namespace = c.NetworkSettings.SandboxKey
		out.order = append(out.order, cnm.DockerEndpoint{Network: network, ID: a.EndpointID, Links: a.links()})
		out.names = append(out.names, cnm.Named{
			Names:     slices.Concat([]string{strings.TrimPrefix(c.Name, "/")}, a.Aliases, a.DNSNames),
			Addresses: valid(a.IPAddress, a.GlobalIPv6Address),
			Project:   cnm.ProjectOf(c.Config.Labels),
		})
	}
	return out
}

// dockerNetworks combines the containers into the report for the DNS server: each network's members and services, and
// each container's network search order.
func dockerNetworks(containers map[string]placed) cnm.DockerNetworks {
	out := cnm.DockerNetworks{
		Order:     make(map[string][]cnm.DockerEndpoint),
		Members:   make(map[string]cnm.Names),
		Services:  make(map[string][]string),
		Inherited: make(map[string][]netip.Addr),
	}

	for _, p := range containers {
		for i, ep := range p.order {
			out.Members[ep.Network] = append(out.Members[ep.Network], p.names[i])

			// The service label is NAME or NAME.NETWORK. It counts on the networks where the container has that name.
			if name := strings.TrimSuffix(p.service, "."+ep.Network); name != "" && slices.Contains(p.names[i].Names, name) {
				out.Services[ep.Network] = append(out.Services[ep.Network], name)
			}
		}
		if p.namespace != "" {
			out.Order[p.namespace] = p.order
		}
		if p.inherits {
			out.Inherited[p.namespace] = p.servers
		}
	}
	return out
}
