package cni

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/runtimes/setting"
)

// decodeSubnets reads the network's subnets from the plugin's own keys, from an "ipam" block, or from the "ipRanges"
// capability. It also returns the routes of the "ipam" block.
func (c *configuration) decodeSubnets(o *object, r *request) ([]subnet, []setting.Route) {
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
		return c.decodeIPAM(o, r)
	}
	return out, nil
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

// decodeIPAM reads an "ipam" block in the format of the CNI host-local or static plugin. dnet-cni calls neither, and
// allocates the addresses itself.
func (c *configuration) decodeIPAM(o *object, r *request) ([]subnet, []setting.Route) {
	block := o.child("ipam")
	var kind string
	block.take("type", &kind)
	var out []subnet
	switch kind {
	case "", "host-local":
		out = c.decodeHostLocal(block)
	case setting.Static:
		out = c.decodeStatic(o, block, r)
	default:
		block.refuse("type", kind, `addresses are managed by this plugin: remove the "ipam" block, or write it as for "host-local" or "static"`)
	}
	if c.static != nil && len(out) == 0 { // STATUS passes no addresses, and so no gateways by which to judge routes
		block.remove("routes")
	}
	routes := c.decodeRoutes(block, out)
	if err := block.done(); err != nil {
		o.errs = append(o.errs, err)
	}
	return out, routes
}

func (c *configuration) decodeHostLocal(block *object) (out []subnet) {
	if block.has("subnet") {
		out = append(out, c.hostLocalRange(block))
	}
	var sets [][]json.RawMessage
	if block.take("ranges", &sets) {
		out = append(out, c.rangeSets(block, "ranges", sets)...)
	}
	for _, key := range [][2]string{
		{"dataDir", "dnet stores addresses with its other records"},
		{"resolvConf", "give the name servers in the key \"dns\""},
	} {
		var path string
		block.take(key[0], &path)
		if path != "" {
			c.ignore(block, key[0], key[1])
		}
	}
	return out
}

// rangeSets parses address range sets in the format of the CNI host-local plugin. A container gets one address from each
// set, so there may be at most one set per IP family.
func (c *configuration) rangeSets(o *object, key string, sets [][]json.RawMessage) []subnet {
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
			one := c.hostLocalRange(entry)
			if err := entry.done(); err != nil {
				o.errs = append(o.errs, err)
				return nil
			}
			is6 := strings.Contains(one.Subnet, ":")
			if i > 0 && is6 != family {
				o.refuse(key, text, "ranges of a set must be of one address family")
			}
			family = is6
			if slices.ContainsFunc(out, func(s subnet) bool { return s.Subnet == one.Subnet }) {
				c.note("only the first range in %s is used", one.Subnet)
				continue
			}
			out = append(out, one)
		}
		if len(set) > 0 && families[family] {
			o.refuse(key, sets, "an interface has one address of each family: want one set for each")
		}
		families[family] = true
	}
	return out
}

// hostLocalRange reads the keys subnet, rangeStart, rangeEnd and gateway.
func (c *configuration) hostLocalRange(o *object) (s subnet) {
	var start, end string
	o.take("subnet", &s.Subnet)
	o.take("gateway", &s.Gateway)
	o.take("rangeStart", &start)
	o.take("rangeEnd", &end)
	o.check("subnet", s)
	pool, err := netip.ParsePrefix(s.Subnet)
	if err != nil || (start == "" && end == "") {
		return s
	}
	if err := c.setRange(&s, pool, start, end); err != nil {
		o.errs = append(o.errs, invalid("keys %q and %q: %s", o.path+"rangeStart", o.path+"rangeEnd", err))
	}
	return s
}

// setRange makes a subnet allocate from the addresses between start and end.
func (c *configuration) setRange(s *subnet, pool netip.Prefix, start, end string) error {
	part, note, err := setting.Range(pool, start, end, c.network.podman != "")
	if note != "" {
		c.note("%s", note)
	}
	if part.IsValid() {
		s.Range = part.String()
	}
	return err
}

// decodeRoutes reads the "routes" key, and gives the subnets the gateways that it implies. It adds no routes, and so
// accepts only routes that a container's default route covers.
func (c *configuration) decodeRoutes(o *object, subnets []subnet) []setting.Route {
	var texts []json.RawMessage
	o.take("routes", &texts)
	routes := make([]setting.Route, len(texts))
	for i, text := range texts {
		if err := json.Unmarshal(text, &routes[i]); err != nil {
			o.errs = append(o.errs, o.decodeError("routes", text, err))
			return nil
		}
	}
	gateways := c.settleGateways(subnets, routes)
	for i, route := range routes {
		c.follow(o, "routes", texts[i], route.Judge(gateways, c.network.Internal))
	}
	return routes
}

// settleGateways completes the subnets' gateways from another tool's routes, and returns them. It removes them if the
// network's mode has none.
func (c *configuration) settleGateways(subnets []subnet, routes []setting.Route) (gateways []netip.Addr) {
	for i := range subnets {
		s := &subnets[i]
		gateway, _ := netip.ParseAddr(s.Gateway) // the engine reports an invalid gateway
		if pool, err := netip.ParsePrefix(s.Subnet); err == nil && s.Gateway == "" {
			named := false
			if gateway, named = setting.Gateway(c.network.Driver, pool, routes); named {
				s.Gateway = gateway.String()
			} else if gateway.IsValid() {
				s.Implied = gateway.String()
			}
		}
		if setting.OnLink(c.network.Options) {
			if s.Gateway != "" {
				c.note("gateway %s is ignored: in this mode, all destinations are on-link", s.Gateway)
			}
			s.Gateway, s.Implied = "", ""
		}
		gateways = append(gateways, gateway)
	}
	return gateways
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
