package survey

import (
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/httpapi"
)

// AddressList holds IP addresses of both families.
type AddressList []netip.Addr

// Has reports whether the list has an address.
func (l AddressList) Has(address netip.Addr) bool { return slices.Contains(l, address) }

// ListAddresses returns the addresses that a service's running containers on some hosts have on one of the project's networks.
func ListAddresses(hosts []*Facts, p *project.Project, service, key string) (out AddressList) {
	for _, h := range hosts {
		for _, c := range SelectRunning(h.ContainersOf(p, service)) {
			endpoint := c.NetworkSettings.Networks[p.Model.Networks[key].Name]

			for _, text := range []string{endpoint.IPAddress, endpoint.GlobalIPv6Address} {
				if address, err := netip.ParseAddr(text); err == nil {
					out = append(out, address)
				}
			}
		}
	}

	return out
}

// ListKeptNames returns the names that a project keeps in a network.
func (c Cluster) ListKeptNames(p *project.Project, network string) []httpapi.KeptName {
	for _, n := range c.Networks {
		if n.Name == network {
			return lists.Filter(n.KeptNames, func(entry httpapi.KeptName) bool { return entry.Project == p.Name && len(entry.Names) > 0 })
		}
	}

	return nil
}

// Succession describes the containers that take the place of those of one service.
type Succession struct {
	// Hosts has the IDs of their hosts.
	Hosts []string
	// Networks lists their overlays. With SharesNamespace, these are the networks of the service whose namespace they join.
	Networks        []HeldNetwork
	SharesNamespace bool
	// Published are their fixed TCP ports, which the hosts with the IDs in Publishers publish. HasOwnPorts is true if a port leads
	// to one container, and not to a dnet service.
	Published   []netip.AddrPort
	Publishers  []string
	HasOwnPorts bool
	// Surplus has the IDs of the old containers that get no successor.
	Surplus []string
}

// HeldNetwork is an overlay on which connections wait for a container.
type HeldNetwork struct {
	// Name is Docker's name for the network, and Overlay is dnet's. Holder is the container's endpoint option "holder".
	Name, Overlay, Holder string
}
