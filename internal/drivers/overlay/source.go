package overlay

import (
	"maps"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/netstate/firewall"
	"github.com/docker/libnetwork/internal/util/label"
)

// parseEndpoint returns the options of an endpoint's interface, and validates cnm.OptSourceCheck.
func parseEndpoint(ep *cnm.Endpoint, mtu int) (*linkoption.Endpoint, error) {
	value, isSet := ep.Options[cnm.OptSourceCheck]
	if !isSet {
		return linkoption.Parse(ep, mtu)
	}

	decoder := label.NewDecoder(map[string]string{cnm.OptSourceCheck: value}, []string{cnm.OptSourceCheck})
	decoder.Bool(cnm.OptSourceCheck, true)
	if err := decoder.Err(); err != nil {
		return nil, err
	}

	common := *ep
	common.Options = maps.Clone(ep.Options)
	delete(common.Options, cnm.OptSourceCheck)
	return linkoption.Parse(&common, mtu)
}

// checkSources returns the firewall rules and sysctls for the host's end of an endpoint's veth pair. The rules list the source
// addresses that the bridge port accepts from the container.
func checkSources(o options, n *cnm.Network, ep *cnm.Endpoint, hostLink string) ([]netstate.Intent, []netstate.Sysctl) {
	if cnm.IsSourceUnchecked(n, ep) {
		// Some of the container's frames then bypass the bridge, so the host's end must ignore router advertisements and redirects.
		return nil, linkoption.HostSysctls(hostLink, false)
	}

	port := firewall.Port{Link: hostLink, MAC: ep.MAC, Addresses: linkoption.Sources(ep)}
	if o.direct && ep.Task != nil && ep.Task.VirtualIP.Is4() { // with direct server return, the task replies from the service's VIP
		port.Addresses = append(port.Addresses, ep.Task.VirtualIP)
	}
	return port.Intents(), linkoption.PortSysctls(hostLink)
}
