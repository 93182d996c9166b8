// Package netconfig interprets a network's settings in the same way for the Go API, declarations and the runtimes' plugins.
// It compares a network with a request, fills in default options, and parses static routes.
package netconfig

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// Difference is a setting in which an existing network differs from a request.
type Difference struct {
	// Setting is the setting's key in a declaration, such as "driver" or "ip_range".
	Setting string
	// Has and Wants are the two values. Empty means none.
	Has, Wants string
}

// String describes the difference, to follow the words "exists with".
func (d Difference) String() string {
	return fmt.Sprintf("%s %s instead of %s", d.Setting, cmp.Or(d.Has, "none"), cmp.Or(d.Wants, "none"))
}

// Differences compares an existing network with a complete description of it, in the settings that are fixed at
// creation. It ignores settings that the description leaves to the engine, such as an automatic subnet, other spellings
// of a value, and options that are set to their defaults.
func Differences(has, wants *cnm.Network) []Difference {
	var c comparison
	c.compareNetworks(has, wants)
	return c.found
}

// Conflicts returns the settings in which an existing network contradicts a partial request. Options, subnets and DNS
// servers that the request omits match anything. Booleans cannot be omitted, so start from the result of [Request].
func Conflicts(has, wants *cnm.Network) []Difference {
	c := comparison{partial: true}
	c.compareNetworks(has, wants)
	return c.found
}

// Request returns the starting point of a request for [Conflicts]: a copy of the network's name, driver and boolean
// settings, which conflicts with nothing. The caller then overwrites the settings that the user has specified.
func Request(has *cnm.Network) *cnm.Network {
	return &cnm.Network{
		Name: has.Name, Driver: has.Driver, EnableIPv4: has.EnableIPv4, EnableIPv6: has.EnableIPv6, Internal: has.Internal,
	}
}

type comparison struct {
	// partial is true if an omitted setting matches any value.
	partial bool
	found   []Difference
}

// compare records a difference if a setting's values differ, unless a partial request omits the setting.
func (c *comparison) compare(setting, has, wants string) {
	omitted := c.partial && wants == ""
	if has != wants && !omitted {
		c.found = append(c.found, Difference{Setting: setting, Has: has, Wants: wants})
	}
}

func (c *comparison) compareNetworks(has, wants *cnm.Network) {
	c.compare("driver", has.Driver, wants.Driver)
	c.compare("scope", string(has.Scope), string(wants.Scope))
	c.compare("enable_ipv4", strconv.FormatBool(has.EnableIPv4), strconv.FormatBool(wants.EnableIPv4))
	c.compare("enable_ipv6", strconv.FormatBool(has.EnableIPv6), strconv.FormatBool(wants.EnableIPv6))
	c.compare("internal", strconv.FormatBool(has.Internal), strconv.FormatBool(wants.Internal))
	c.compareOptions(has, wants)
	c.compare("dns", formatServers(has.DNS), formatServers(wants.DNS))

	// An omitted IPAM driver is left to the engine, so it matches any, even in a complete description.
	c.compare("ipam driver", has.IPAM.Driver, cmp.Or(wants.IPAM.Driver, has.IPAM.Driver))
	compareMaps(c, "ipam options", has.IPAM.Options, wants.IPAM.Options)
	c.compareSubnets(allocatedPools(has.Subnets4, has.IPAM.IPv4), wants.IPAM.IPv4)
	c.compareSubnets(allocatedPools(has.Subnets6, has.IPAM.IPv6), wants.IPAM.IPv6)
}

// compareOptions records a difference if the driver options differ in effect, ignoring spellings and defaults. For a
// partial request, only the options that it sets are compared.
func (c *comparison) compareOptions(has, wants *cnm.Network) {
	relevant := maps.Clone(has.Options)
	if c.partial {
		// HasOption takes a network, because an option's other names depend on the driver.
		asked := &cnm.Network{Driver: has.Driver, Options: wants.Options}
		maps.DeleteFunc(relevant, func(key, _ string) bool { return !HasOption(asked, key) })
	}

	if !maps.Equal(effectiveOptions(has, relevant), effectiveOptions(has, wants.Options)) {
		c.found = append(c.found, Difference{Setting: "driver_opts", Has: FormatPairs(relevant), Wants: FormatPairs(wants.Options)})
	}
}

// compareMaps records a difference if two maps differ. For a partial request, only the keys in wants are compared.
func compareMaps[V comparable](c *comparison, setting string, has, wants map[string]V) {
	relevant := maps.Clone(has)
	maps.DeleteFunc(relevant, func(key string, _ V) bool {
		_, asked := wants[key]
		return c.partial && !asked
	})
	c.compare(setting, FormatPairs(relevant), FormatPairs(wants))
}

// allocatedPools converts a network's subnets to PoolConfigs, so that they can be compared with a request. The IP range
// (SubPool) of each comes from the same index of original, the pools with which the network was created.
func allocatedPools(subnets []cnm.Subnet, original []cnm.PoolConfig) []cnm.PoolConfig {
	pools := make([]cnm.PoolConfig, len(subnets))
	for i, s := range subnets {
		pools[i] = cnm.PoolConfig{Pool: s.Pool.Prefix, Gateway: s.Gateway.Addr(), Aux: s.Aux}
		if i < len(original) {
			pools[i].SubPool = original[i].SubPool
		}
	}
	return pools
}

// compareSubnets pairs each requested subnet of one address family with an allocated one, in any order, and records
// their differences. A request without subnets matches any.
func (c *comparison) compareSubnets(has, wants []cnm.PoolConfig) {
	mustListAll := !c.partial && len(wants) > 0
	if len(wants) > len(has) || (mustListAll && len(wants) < len(has)) {
		c.compare("subnets", formatPools(has), formatPools(wants))
		return
	}

	// Match the most specific requests first, so that a vague one cannot take their subnets. Descending order of
	// address gives: explicit subnets, then requests for only a size (0.0.0.0/26), then requests for any subnet.
	wants = slices.Clone(wants)
	slices.SortStableFunc(wants, func(a, b cnm.PoolConfig) int { return b.Pool.Addr().Compare(a.Pool.Addr()) })

	unmatched := slices.Clone(has)
	var missing []cnm.PoolConfig
	for _, want := range wants {
		i := slices.IndexFunc(unmatched, func(pool cnm.PoolConfig) bool { return satisfies(pool.Pool, want.Pool) })
		if i < 0 {
			missing = append(missing, want)
			continue
		}
		c.comparePools(unmatched[i], want)
		unmatched = slices.Delete(unmatched, i, i+1)
	}

	if len(missing) > 0 {
		c.compare("subnet", formatPools(unmatched), formatPools(missing))
	}
}

// comparePools records the differences between an allocated subnet and the request that it satisfies.
func (c *comparison) comparePools(has, wants cnm.PoolConfig) {
	if wants.Gateway.IsValid() { // an omitted gateway is left to the engine
		c.compare("gateway", FormatValue(has.Gateway), wants.Gateway.String())
	}
	c.compare("ip_range", FormatValue(has.SubPool.Masked()), FormatValue(wants.SubPool.Masked()))
	compareMaps(c, "aux_addresses", has.Aux, wants.Aux)
}

// satisfies reports whether a subnet fulfils a request. A request such as 0.0.0.0/26 is for any subnet of that size,
// and the zero Prefix is for any subnet at all.
func satisfies(subnet, request netip.Prefix) bool {
	if request.Addr().IsUnspecified() {
		return subnet.Bits() == request.Bits()
	}
	return !request.IsValid() || subnet == request.Masked()
}

func formatPools(pools []cnm.PoolConfig) string {
	var texts []string
	for _, pool := range pools {
		texts = append(texts, cmp.Or(FormatValue(pool.Pool), "any"))
	}
	return strings.Join(texts, " ")
}

func formatServers(servers []string) string {
	var texts []string
	for _, server := range servers {
		texts = append(texts, normalizeAddress(server))
	}
	return strings.Join(texts, " ")
}

// FormatPairs formats a map as KEY=VALUE pairs, sorted by key.
func FormatPairs[V comparable](pairs map[string]V) string {
	var texts []string
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		texts = append(texts, fmt.Sprintf("%s=%v", key, pairs[key]))
	}
	return strings.Join(texts, " ")
}

// FormatValue formats an address or a subnet, or returns "" for the zero value.
func FormatValue[T netip.Addr | netip.Prefix](value T) string {
	var none T
	if value == none {
		return ""
	}
	return fmt.Sprint(value)
}
