package cni

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"

	"github.com/containernetworking/cni/pkg/types"

	"github.com/docker/libnetwork/internal/util/subnets"
)

// decodeSubnets reads the network's subnets from the plugin's own keys, from an "ipam" block in host-local's format, or
// from the "ipRanges" capability.
func (c *configuration) decodeSubnets(o *object) []subnet {
	var list []json.RawMessage
	o.take("subnets", &list)
	var out []subnet
	for _, text := range list {
		out = append(out, o.decodeSubnet(text)...)
	}
	var single subnet
	if o.take("subnet", &single.Subnet) {
		o.take("range", &single.Range)
		o.take("gateway", &single.Gateway)
		o.check("subnet", single)
		out = append(out, single)
	} else {
		o.only("range", "belongs to \"subnet\", which is missing")
		o.only("gateway", "belongs to \"subnet\", which is missing")
	}
	if o.has("ipam") {
		if len(out) > 0 {
			o.refuse("ipam", o.peek("ipam"), "give the subnets here or in \"subnets\", not both")
		}
		out = c.decodeIPAM(o)
	}
	return out
}

// decodeSubnet reads an entry of "subnets", which is a CIDR string or an object.
func (o *object) decodeSubnet(text json.RawMessage) []subnet {
	var s subnet
	if json.Unmarshal(text, &s.Subnet) == nil {
		o.check("subnets", s)
		return []subnet{s}
	}
	entry, err := newObject(o.path+"subnets.", text)
	if err != nil {
		o.errs = append(o.errs, err)
		return nil
	}
	entry.take("subnet", &s.Subnet)
	entry.take("range", &s.Range)
	entry.take("gateway", &s.Gateway)
	entry.take("aux", &s.Aux)
	entry.check("subnet", s)
	if err := entry.done(); err != nil {
		o.errs = append(o.errs, err)
	}
	return []subnet{s}
}

// check records an error unless s.Subnet is a valid CIDR prefix without host bits. The engine validates the other fields
// of s later.
func (o *object) check(key string, s subnet) {
	if p, err := netip.ParsePrefix(s.Subnet); err != nil || p != p.Masked() {
		o.errs = append(o.errs, invalid("key %q with value %q: want a subnet such as 10.20.0.0/16", o.path+key, s.Subnet))
	}
}

// decodeIPAM reads an "ipam" block in the format of the CNI host-local plugin. dnet-cni never calls host-local, and
// allocates the addresses itself. So decodeIPAM rejects the settings that dnet-cni cannot honour.
func (c *configuration) decodeIPAM(o *object) []subnet {
	block := o.child("ipam")
	var kind string
	if block.take("type", &kind); kind != "" && kind != "host-local" {
		block.refuse("type", kind, "addresses are managed by this plugin: remove the \"ipam\" block, or write it as for \"host-local\"")
	}
	var out []subnet
	if block.has("subnet") {
		out = append(out, block.hostLocalRange()...)
	}
	var sets [][]json.RawMessage
	if block.take("ranges", &sets) {
		out = append(out, block.rangeSets("ranges", sets)...)
	}
	c.decodeRoutes(block, out)
	if err := block.done(); err != nil {
		o.errs = append(o.errs, err)
	}
	return out
}

// rangeSets parses address range sets in the format of the CNI host-local plugin. A container gets one address from each
// set, so there may be at most one set per IP family.
func (o *object) rangeSets(key string, sets [][]json.RawMessage) []subnet {
	var out []subnet
	families := make(map[bool]bool)
	for _, set := range sets {
		var family bool
		for i, text := range set {
			entry, err := newObject(o.path+key+".", text)
			if err != nil {
				o.errs = append(o.errs, err)
				return nil
			}
			ranges := entry.hostLocalRange()
			if err := entry.done(); err != nil {
				o.errs = append(o.errs, err)
				return nil
			}
			is6 := strings.Contains(ranges[0].Subnet, ":")
			if i > 0 && is6 != family {
				o.refuse(key, text, "ranges of a set must be of one address family")
			}
			family = is6
			out = append(out, ranges...)
		}
		if len(set) > 0 && families[family] {
			o.refuse(key, sets, "an interface has one address of each family: want one set for each")
		}
		families[family] = true
	}
	return out
}

// hostLocalRange reads the keys subnet, rangeStart, rangeEnd and gateway.
func (o *object) hostLocalRange() []subnet {
	var s subnet
	var start, end string
	o.take("subnet", &s.Subnet)
	o.take("gateway", &s.Gateway)
	o.take("rangeStart", &start)
	o.take("rangeEnd", &end)
	o.check("subnet", s)
	pool, err := netip.ParsePrefix(s.Subnet)
	if err != nil || start == "" && end == "" {
		return []subnet{s}
	}
	first, last, err := subnets.Bounds(pool, start, end)
	if err != nil {
		o.errs = append(o.errs, invalid("keys %q and %q: %s", o.path+"rangeStart", o.path+"rangeEnd", err))
		return []subnet{s}
	}
	covered, ok := subnets.Covering(first, last, pool)
	if !ok {
		o.refuse("rangeStart", start, "with \"rangeEnd\" "+end+": ranges must be subnets, such as 10.20.8.0/24; write it as \"subnets\": [{\"subnet\": "+s.Subnet+", \"range\": ...}]")
		return []subnet{s}
	}
	if covered != pool {
		s.Range = covered.String()
	}
	return []subnet{s}
}

// decodeRoutes validates the "routes" key, and adds no routes. It accepts only default routes and routes via the
// network's gateway, because a container's default route already covers them.
func (c *configuration) decodeRoutes(o *object, subnets []subnet) {
	var routes []json.RawMessage
	if !o.take("routes", &routes) {
		return
	}
	for _, text := range routes {
		var route types.Route
		if err := json.Unmarshal(text, &route); err != nil {
			o.errs = append(o.errs, o.decodeError("routes", text, err))
			continue
		}
		byGateway := route.GW == nil || slices.ContainsFunc(subnets, func(s subnet) bool { return s.Gateway == route.GW.String() })
		extra := route.MTU != 0 || route.AdvMSS != 0 || route.Priority != 0 || route.Table != nil || route.Scope != nil
		switch {
		case extra:
			o.refuse("routes", text, "routes have no mtu, advmss, priority, table or scope here")
		case c.network.Internal:
			o.refuse("routes", text, "an internal network has no routes")
		case !byGateway:
			o.refuse("routes", text, "containers only get a default route via the network's gateway")
		}
	}
}

// families returns the address families of a network with these subnets. IPv4 is on unless all subnets are IPv6.
func families(subnets []subnet) (ipv4, ipv6 bool) {
	is6 := func(s subnet) bool { return strings.Contains(s.Subnet, ":") }
	ipv4 = len(subnets) == 0 || slices.ContainsFunc(subnets, func(s subnet) bool { return !is6(s) })
	return ipv4, slices.ContainsFunc(subnets, is6)
}

// normal returns the subnets in canonical form, with IPv4 first and normalised addresses. Invalid text is left for
// later validation.
func normal(subnets []subnet) []subnet {
	out := slices.Clone(subnets)
	for i := range out {
		for _, text := range []*string{&out[i].Subnet, &out[i].Range} {
			if p, err := netip.ParsePrefix(*text); err == nil {
				*text = p.String()
			}
		}
		if gateway, err := netip.ParseAddr(out[i].Gateway); err == nil {
			out[i].Gateway = gateway.String()
		}
	}
	is6 := func(s subnet) int { return min(strings.Count(s.Subnet, ":"), 1) }
	slices.SortStableFunc(out, func(a, b subnet) int { return is6(a) - is6(b) })
	return out
}
