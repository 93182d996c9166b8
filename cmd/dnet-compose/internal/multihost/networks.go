package multihost

import (
	"net/http"
	"net/netip"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/httpapi"
)

// inspectNetwork returns a network's description from the first host on which it exists. For an overlay it adds the subnets, which
// Docker does not know. They are left out if dnet does not answer.
func (d *Docker) inspectNetwork(r *http.Request) (*http.Response, error) {
	reply, err := d.askInTurn(r, d.responsiveHosts()) //nolint:bodyclose // decodeReply closes it
	if err != nil {
		return nil, err
	}
	var network object
	if err := decodeReply(reply, &network); err != nil {
		return nil, err
	}

	if name := project.FindOverlayName(field[string](network, "Driver"), field[map[string]string](network, "Options")); name != "" {
		describeSubnets(network, d.config.FindNetwork(r.Context(), name))
	}
	return jsonReply(r, http.StatusOK, network)
}

// describeSubnets writes an overlay's address families and subnets into Docker's description of it.
func describeSubnets(network object, overlay httpapi.Network) {
	type pool struct {
		Subnet  netip.Prefix
		Gateway netip.Addr `json:",omitzero"`
	}
	pools := []pool{}
	for _, subnet := range overlay.Subnets {
		pools = append(pools, pool{subnet.Pool, subnet.Gateway})
	}

	ipam := field[object](network, "IPAM")
	setField(ipam, "Config", pools)
	setField(network, "IPAM", ipam)
	setField(network, "EnableIPv4", overlay.EnableIPv4)
	setField(network, "EnableIPv6", overlay.EnableIPv6)
}
