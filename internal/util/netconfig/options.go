package netconfig

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

const prefix = "com.docker.network."

// option describes a built-in driver's option that can be written in several ways.
type option struct {
	name string
	// alias is the option's name in the legacy Go API, if it has one.
	alias string
	// normalize returns the canonical spelling of a value. It returns an invalid value unchanged.
	normalize func(string) string
	// defaultValue has the same effect as omitting the option. It is empty if the default depends on the host.
	defaultValue string
}

// optionsOf describes the options of a network's driver. A test compares the defaults with the drivers' behaviour.
func optionsOf(n *cnm.Network) []option {
	routes := option{name: cnm.OptRoutes, normalize: normalizeRoutes}
	common := []option{
		routes,
		{name: prefix + "container_iface_prefix", alias: "ContainerIfacePrefix", defaultValue: "eth"},
		{name: prefix + "advertise_addr_nmsgs", normalize: normalizeNumber, defaultValue: strconv.Itoa(cnm.DefaultAnnounceCount)},
		{
			name: prefix + "advertise_addr_ms", normalize: normalizeNumber,
			defaultValue: strconv.FormatInt(cnm.DefaultAnnounceInterval.Milliseconds(), 10),
		},
	}
	mtu := option{name: prefix + "driver.mtu", alias: "Mtu", normalize: normalizeNumber}

	switch n.Driver {
	case "bridge":
		mtu.defaultValue = "1500"
		return append(append(common, mtu), bridgeOptions(n)...)
	case "overlay":
		return append(gatewayOptions(n), []option{
			mtu,
			routes,
			{name: cnm.OptEncrypted, normalize: normalizeFlag, defaultValue: "false"},
			{name: cnm.OptOneInterface, normalize: normalizeBool, defaultValue: "false"},
			{name: "multicast", normalize: normalizeBool, defaultValue: "false"},
		}...)
	case "macvlan":
		return append(common, mtu,
			option{name: "parent"},
			option{name: "macvlan_mode", defaultValue: "bridge"},
			option{name: prefix + "macvlan.host_shim", normalize: normalizeBool, defaultValue: "false"},
		)
	case "ipvlan":
		return append(common, mtu,
			option{name: "parent"},
			option{name: "ipvlan_mode", defaultValue: "l2"},
			option{name: "ipvlan_flag", defaultValue: "bridge"},
		)
	}
	return common
}

// bridgeOptions describes the bridge driver's options. Some defaults differ for a bridge that is part of the host's
// LAN.
func bridgeOptions(n *cnm.Network) []option {
	const bridge = prefix + "bridge."
	inLAN := n.InLAN()
	gatewayMode := "nat"
	if inLAN {
		gatewayMode = "nat-unprotected"
	}

	return []option{
		{name: bridge + "name", alias: "BridgeName"},
		{name: bridge + "enable_icc", alias: "EnableICC", normalize: normalizeBool, defaultValue: "true"},
		{name: bridge + "enable_ip_masquerade", alias: "EnableIPMasquerade", normalize: normalizeBool, defaultValue: strconv.FormatBool(!inLAN)},
		{name: bridge + "inhibit_ipv4", alias: "InhibitIPv4", normalize: normalizeBool, defaultValue: strconv.FormatBool(inLAN)},
		{name: bridge + "default_bridge", alias: "DefaultBridge", normalize: normalizeBool, defaultValue: "false"},
		{name: bridge + "host_binding_ipv4", alias: "DefaultBindingIP", normalize: normalizeAddress, defaultValue: "0.0.0.0"},
		{name: bridge + "gateway_mode_ipv4", defaultValue: gatewayMode},
		{name: bridge + "gateway_mode_ipv6", defaultValue: gatewayMode},
		{name: bridge + "source_check", normalize: normalizeBool, defaultValue: "true"},
		{name: bridge + "trusted_host_interfaces", normalize: normalizeInterfaces},
		{name: prefix + "host_ipv4", normalize: normalizeAddress},
		{name: prefix + "host_ipv6", normalize: normalizeAddress},
		{name: prefix + "driver.private.no_proxy_6to4", normalize: normalizeBool, defaultValue: "false"},
	}
}

// gatewayOptions describes the bridge driver's options that an overlay network takes. They have no legacy names there.
func gatewayOptions(n *cnm.Network) (out []option) {
	for _, o := range bridgeOptions(n) {
		if n.OneInterface() && cnm.IsGatewayOption(o.name) {
			o.alias = ""
			out = append(out, o)
		}
	}
	return out
}

// hasName reports whether key names the option. As in the drivers, only names without a dot are case-insensitive.
func (o option) hasName(key string) bool {
	if key == "" || strings.Contains(key, ".") { // an empty key must not match an empty alias
		return key == o.name
	}
	return strings.EqualFold(key, o.name) || strings.EqualFold(key, o.alias)
}

// parseOption returns the canonical name and value of an option of n's driver. hasEffect is false if the value is empty
// or the default. An unknown option, such as a plugin's, is returned unchanged, and is assumed to have an effect.
func parseOption(n *cnm.Network, key, text string) (name, value string, hasEffect bool) {
	for _, o := range optionsOf(n) {
		if !o.hasName(key) {
			continue
		}
		value = strings.TrimSpace(text)
		if o.normalize != nil {
			value = o.normalize(value)
		}
		return o.name, value, value != "" && value != o.defaultValue
	}
	return key, text, true
}

// effectiveOptions returns the parsed options that differ from the defaults of n's driver.
func effectiveOptions(n *cnm.Network, options map[string]string) map[string]string {
	out := make(map[string]string)
	for key, text := range options {
		if name, value, hasEffect := parseOption(n, key, text); hasEffect {
			out[name] = value
		}
	}
	return out
}

// GatewayOptions returns the gateway options ([cnm.IsGatewayOption]) among a bridge's or an overlay's driver options, in
// their canonical spelling. It leaves out those that are set to their defaults.
func GatewayOptions(options map[string]string) map[string]string {
	out := effectiveOptions(&cnm.Network{Driver: "overlay", Options: map[string]string{cnm.OptOneInterface: "true"}}, options)
	maps.DeleteFunc(out, func(name, _ string) bool { return !cnm.IsGatewayOption(name) })
	return out
}

// HasOption reports whether a network sets an option, under any of its names.
func HasOption(n *cnm.Network, key string) bool {
	wanted := canonicalName(n, key)
	for given := range n.Options {
		if canonicalName(n, given) == wanted {
			return true
		}
	}
	return false
}

// canonicalName returns the main name of the option that key refers to, or key itself for an unknown option.
func canonicalName(n *cnm.Network, key string) string {
	name, _, _ := parseOption(n, key, "")
	return name
}

func normalizeBool(text string) string {
	if on, err := strconv.ParseBool(text); err == nil {
		return strconv.FormatBool(on)
	}
	return text
}

// normalizeFlag is for a boolean that an empty value turns on.
func normalizeFlag(text string) string { return normalizeBool(cmp.Or(text, "true")) }

func normalizeNumber(text string) string {
	if number, err := strconv.Atoi(text); err == nil {
		return strconv.Itoa(number)
	}
	return text
}

func normalizeAddress(text string) string {
	if address, err := netip.ParseAddr(text); err == nil {
		return address.Unmap().String()
	}
	return text
}

// normalizeInterfaces sorts a colon-separated list of interface names.
func normalizeInterfaces(text string) string {
	return strings.Join(slices.Sorted(strings.SplitSeq(text, ":")), ":")
}
