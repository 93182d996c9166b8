package bridge

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/netstate/firewall"
	"github.com/docker/libnetwork/internal/util/label"
)

// Endpoint options that are enforced on the host end of the veth pair.
const (
	optEndpointSourceCheck = cnm.OptSourceCheck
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

// sources returns the firewall rules and sysctls for the host end of an endpoint's veth pair. The rules stop the
// endpoint from spoofing source addresses.
func (d *Driver) sources(o *network, ep *cnm.Endpoint, e *endpoint, hostLink string) ([]netstate.Intent, []netstate.Sysctl) {
	if e.unchecked || !d.checksSources() {
		// Without anti-spoofing rules, some of the container's frames bypass the bridge and reach the host's IP stack
		// through the host end of the veth pair. Make that end ignore router advertisements and ICMP redirects.
		return nil, linkoption.HostSysctls(hostLink, false)
	}
	port := firewall.Port{Link: hostLink, MAC: ep.MAC, Addresses: slices.Concat(e.allowed, linkoption.Sources(ep))}
	return port.Intents(), linkoption.PortSysctls(hostLink)
}

// checksSources reports whether the firewall checks source addresses. It does so if NoSourceCheck is false and the
// driver manages the firewall for at least one IP family.
func (d *Driver) checksSources() bool {
	return !d.config.NoSourceCheck && (!d.config.NoFilter4 || !d.config.NoFilter6)
}
