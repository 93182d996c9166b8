package override

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/netconfig"
)

// chooseGateway returns the gateway options of an existing overlay, or those for a new one. A new overlay with one interface gets the
// options in the Compose file, and the Docker defaults that are the same on all its hosts.
func (o *Set) chooseGateway(s survey.Survey, key string) map[string]string {
	declared := o.project.Model.Networks[key]
	if options, exists := s.FindOverlayOptions(declared.Name, o.Overlays[key]); exists {
		return netconfig.GatewayOptions(options)
	}
	if o.project.ConvertsToOverlay(key) && (!o.HasOneInterface(key) || s.FindPreviousRelease() != "") {
		return nil
	}

	options := map[string]string{}
	hosts := lists.Filter(s.ListedHosts(), func(h *survey.Facts) bool { return slices.Contains(o.project.HostsOnNetwork(key), h.Name) })
	if o.project.ConvertsToOverlay(key) && len(hosts) > 0 {
		maps.Copy(options, hosts[0].DefaultsOf(declared.Name))
		maps.DeleteFunc(options, func(name, value string) bool {
			return slices.ContainsFunc(hosts, func(h *survey.Facts) bool { return h.DefaultsOf(declared.Name)[name] != value })
		})
	}
	maps.Copy(options, declared.DriverOpts)

	return netconfig.GatewayOptions(options)
}

// overrideNetwork returns the override that turns a network into an overlay on a host. Once the network exists in the host's Docker,
// its override must not change, because a plain "docker compose up" would recreate the network while containers use it.
func (o *Set) overrideNetwork(host, key string) networkOverride {
	declared := o.project.Model.Networks[key]
	h := cmp.Or(lists.Find(o.hosts, func(h *survey.Facts) bool { return h.Name == host }), &survey.Facts{})

	n := networkOverride{Driver: project.DriverPlugin}
	n.IPAM.Value = map[string]string{"driver": "null"} // dnet assigns the addresses, not Docker
	n.Options.Value = o.project.PluginOptions(key, o.HasOneInterface(key))

	gateway, hasPools := o.Gateways[key], h.RunsPreviousRelease()
	if existing, _ := h.FindNetwork(declared.Name); existing.OverlayName() != "" {
		gateway, hasPools = netconfig.GatewayOptions(existing.Options), existing.HasPools()
	}
	maps.Copy(n.Options.Value, gateway)
	delete(n.Options.Value, cnm.OptTrustedInterfaces) // the plan sets it, since it may change

	if !hasPools {
		maps.Copy(n.Options.Value, project.PoollessOptions(project.HasIPv4(declared), project.HasIPv6(declared)))
		n.IPv4, n.IPv6 = declared.EnableIPv4 != nil, declared.EnableIPv6 != nil
	}

	return n
}

// splitBoundPorts is [project.SplitPorts] for a service whose networks may set a default host address for ports. As in Docker, the
// setting of the network with the default route applies.
func (o *Set) splitBoundPorts(s types.ServiceConfig) (published []string, kept []types.ServicePortConfig) {
	keys := lists.Filter(lists.SortedKeys(s.Networks), o.publishesOnHost)
	slices.SortStableFunc(keys, func(a, b string) int {
		return cmp.Or(project.AttachmentOf(s, b).GatewayPriority-project.AttachmentOf(s, a).GatewayPriority, strings.Compare(o.Overlays[a], o.Overlays[b]))
	})
	defaults := lists.Map(keys, func(key string) string { return o.Gateways[key][cnm.OptHostBinding] })
	if len(defaults) == 0 || defaults[0] == "" {
		return project.SplitPorts(s.Ports)
	}

	published, kept = project.SplitPorts(lists.Map(s.Ports, func(port types.ServicePortConfig) types.ServicePortConfig {
		port.HostIP = cmp.Or(port.HostIP, defaults[0])
		return port
	}))
	for i, text := range published {
		// A port without an address would get the default, so 0.0.0.0 must be explicit. The daemon refuses an explicit 0.0.0.0 on a
		// network that sets no default.
		if strings.Count(text, ":") == 1 && !slices.Contains(defaults, "") {
			published[i] = project.AnyIPv4 + ":" + text
		}
	}

	return published, kept
}

// publishesOnHost reports whether a network is an overlay whose containers can publish ports on their host's addresses.
func (o *Set) publishesOnHost(key string) bool {
	isRouted := o.Gateways[key][project.BridgePrefix+"gateway_mode_ipv4"] == "routed"

	return o.Overlays[key] != "" && !o.project.Model.Networks[key].Internal && !isRouted
}
