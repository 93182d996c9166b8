package overlay

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// refuseBridgeOptions returns a helpful error for options of Docker's bridge driver. A Compose file often still has them, so
// they should not be reported as unknown options.
func refuseBridgeOptions(options map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(options)) {
		var reason string
		switch strings.TrimPrefix(key, "com.docker.network.") {
		case "bridge.name", "bridge.inhibit_ipv4":
			reason = "the links of an overlay network cannot be configured, so omit it"
		case "bridge.enable_icc":
			reason = "keep containers apart with dnet policy create"
		case "bridge.host_binding_ipv4":
			reason = "add the option " + cnm.OptOneInterface + ", or give the address with each published port"
		case "container_iface_prefix":
			reason = "name each interface with the endpoint option com.docker.network.endpoint.ifname"
		case "bridge.enable_ip_masquerade", "bridge.gateway_mode_ipv4", "bridge.gateway_mode_ipv6", "bridge.trusted_host_interfaces", "host_ipv4", "host_ipv6":
			reason = "it configures the network's gateway, so add the option " + cnm.OptOneInterface
		default:
			continue
		}
		scope := "overlay networks"
		if cnm.IsGatewayOption(key) {
			scope += " with two interfaces"
		}
		return cnm.E("", cnm.Invalid, fmt.Errorf("option %q: not for %s; %s", key, scope, reason))
	}
	return nil
}
