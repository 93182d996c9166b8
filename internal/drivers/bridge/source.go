package bridge

import (
	"maps"
	"net/netip"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/netstate/firewall"
	"github.com/docker/libnetwork/internal/util/label"
)

// Endpoint options that only the bridge driver supports, because it has a port on the host to enforce them at.
const (
	optEndpointSourceCheck = prefix + "endpoint.source_check"
	optAllowedAddresses    = prefix + "endpoint.allowed_addresses"
)

// endpoint holds an endpoint's parsed options.
type endpoint struct {
	linkoption.Endpoint
	// unchecked lets the endpoint send from any address.
	unchecked bool
	// allowed lists the source addresses that the endpoint may use besides its own.
	allowed []netip.Addr
}

func (o *network) parseEndpoint(ep *cnm.Endpoint) (*endpoint, error) {
	ours, common := make(map[string]string), *ep
	common.Options = maps.Clone(ep.Options)
	for _, name := range []string{optEndpointSourceCheck, optAllowedAddresses} {
		if value, ok := ep.Options[name]; ok {
			ours[name] = value
			delete(common.Options, name)
		}
	}
	parsed, err := linkoption.Parse(&common, o.mtu)
	if err != nil {
		return nil, err
	}
	d := label.NewDecoder(ours, []string{optEndpointSourceCheck}, []string{optAllowedAddresses})
	e := &endpoint{Endpoint: *parsed, unchecked: !d.Bool(optEndpointSourceCheck, !o.unchecked)}
	for text := range strings.SplitSeq(d.String(optAllowedAddresses), ",") {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		address, err := netip.ParseAddr(text)
		if err != nil || address.Zone() != "" || address.IsMulticast() {
			d.Refuse(optAllowedAddresses, "IP addresses separated by commas; for whole subnets set "+optEndpointSourceCheck+"=false")
		}
		e.allowed = append(e.allowed, address.Unmap())
	}
	return e, d.Err()
}

// sources returns the intents that check the endpoint's source addresses on its host veth, and that link's sysctls.
func (d *Driver) sources(o *network, ep *cnm.Endpoint, e *endpoint, hostLink string) ([]netstate.Intent, []netstate.Sysctl) {
	if e.unchecked || !d.checksSources() {
		// Some frames bypass the bridge and reach the host veth itself, which must not act on them.
		return nil, linkoption.HostSysctls(hostLink, false)
	}
	port := firewall.Port{Link: hostLink, MAC: ep.MAC, Addresses: e.allowed}
	for _, address := range linkoption.Addresses(ep) {
		port.Addresses = append(port.Addresses, address.Prefix.Addr())
	}
	if linkoption.UsesIPv6(ep) {
		port.Addresses = append(port.Addresses, linkoption.LinkLocal(ep.MAC))
	}
	return port.Intents(), linkoption.PortSysctls(hostLink)
}

// checksSources reports whether the firewall checks source addresses. It does not if that is turned off, or both
// families are left to the operator.
func (d *Driver) checksSources() bool {
	return !d.config.NoSourceCheck && (!d.config.NoFilter4 || !d.config.NoFilter6)
}
