package foreign

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/internal/runtimes/setting"
)

// plugin is one entry of a CNI configuration list, reduced to the keys that the import reads.
type plugin struct {
	Type             string `json:"type"`
	Bridge           string `json:"bridge"`
	Master           string `json:"master"`
	Mode             string `json:"mode"`
	MTU              int    `json:"mtu"`
	IsGateway        bool   `json:"isGateway"`
	IsDefaultGateway bool   `json:"isDefaultGateway"`
	IPMasq           bool   `json:"ipMasq"`
	IPAM             struct {
		hostLocal
		Type   string          `json:"type"`
		Ranges [][]hostLocal   `json:"ranges"`
		Routes []setting.Route `json:"routes"`
		// Addresses and DNS are used only with the IPAM type "static".
		Addresses []setting.StaticAddress `json:"addresses"`
		DNS       struct {
			Nameservers []string `json:"nameservers"`
		} `json:"dns"`
	} `json:"ipam"`
	IngressPolicy string `json:"ingressPolicy"`
	DNS           struct {
		Nameservers []string `json:"nameservers"`
	} `json:"dns"`
	Sysctl map[string]string `json:"sysctl"`
	// values holds all of the entry's keys, in lower case, because CNI plugins ignore the case.
	values map[string]json.RawMessage
	// ignored lists the keys that the entry sets but that are not imported.
	ignored []string
}

// UnmarshalJSON implements json.Unmarshaler. It also records the keys that are set but not imported.
func (p *plugin) UnmarshalJSON(text []byte) error {
	type plain plugin
	var values map[string]json.RawMessage
	if err := cmp.Or(json.Unmarshal(text, (*plain)(p)), json.Unmarshal(text, &values)); err != nil {
		return err
	}
	p.values = make(map[string]json.RawMessage)
	for _, key := range slices.Sorted(maps.Keys(values)) {
		p.values[strings.ToLower(key)] = values[key]
	}
	// Collect the CNI settings that the import ignores, to report them to the user. Each string below lists keys that
	// need no report here, because they are imported, judged by package setting, or have no counterpart in dnet.
	known := "cniVersion name args type capabilities bridge master mode mtu isGateway isDefaultGateway ipMasq ipam dns sysctl backend ingressPolicy snat"
	for _, key := range setting.CNIKeys() {
		known += " " + key.Name
	}
	ofIPAM := "type subnet rangeStart rangeEnd gateway ranges routes dataDir"
	var static struct{ DNS json.RawMessage }
	if p.IPAM.Type == setting.Static {
		ofIPAM = "type addresses routes"
		if len(p.DNS.Nameservers) == 0 && json.Unmarshal(p.values["ipam"], &static) == nil {
			p.DNS, ofIPAM = p.IPAM.DNS, ofIPAM+" dns"
		}
	}
	p.ignored = slices.Concat(
		otherKeys(text, "", known),
		otherKeys(p.values["ipam"], "ipam.", ofIPAM),
		otherKeys(static.DNS, "ipam.dns.", "nameservers"),
		otherKeys(p.values["dns"], "dns.", "nameservers"))
	return nil
}

// otherKeys returns the unknown keys of a JSON object, each with the prefix prepended. It skips keys that have a zero
// value. The "known" parameter is a space-separated list of the known keys.
func otherKeys(text []byte, prefix, known string) (out []string) {
	var values map[string]json.RawMessage
	_ = json.Unmarshal(text, &values) // an absent section has no keys
	for _, key := range slices.Sorted(maps.Keys(values)) {
		unset := slices.Contains([]string{"null", "false", "0", `""`, "[]", "{}"}, string(values[key]))
		if !unset && !slices.ContainsFunc(strings.Fields(known), func(word string) bool { return strings.EqualFold(word, key) }) {
			out = append(out, prefix+key)
		}
	}
	return out
}

// noteIgnored adds a note that lists the CNI plugin's settings that are not imported.
func (n *network) noteIgnored(p plugin) {
	if len(p.ignored) > 0 {
		n.note("plugin %q: not imported: %s", p.Type, inputfile.Shorten(strings.Join(p.ignored, ", ")))
	}
}

// hostLocal is an address range in the configuration of the CNI IPAM plugin "host-local".
type hostLocal struct {
	Subnet  string `json:"subnet"`
	First   string `json:"rangeStart"`
	Last    string `json:"rangeEnd"`
	Gateway string `json:"gateway"`
}

// cni imports a network from a CNI configuration list, or from the older single-plugin format.
func (n *network) cni(text []byte) error {
	var in struct {
		Name    string   `json:"name"`
		Plugins []plugin `json:"plugins"`
		Args    struct {
			Labels map[string]string `json:"podman_labels"`
		} `json:"args"`
	}
	if err := n.decode(text, &in, &in.Name); err != nil {
		return err
	}
	if in.Plugins == nil {
		in.Plugins = make([]plugin, 1)
		if err := json.Unmarshal(text, &in.Plugins[0]); err != nil {
			return n.refuse("%v", err)
		}
	}
	if len(in.Plugins) == 0 {
		return n.refuse("has no plugins")
	}
	n.Labels = withoutOwn(in.Args.Labels)
	// Skip the loopback plugin, wherever it is in the list: every container has its loopback up.
	if others := slices.DeleteFunc(slices.Clone(in.Plugins), func(p plugin) bool { return p.Type == "loopback" }); len(others) > 0 {
		in.Plugins = others
	}
	if err := n.interfaces(in.Plugins[0]); err != nil || n.skipped {
		return err
	}
	for _, p := range in.Plugins[1:] {
		n.chained(p)
	}
	return nil
}

// chained imports a plugin that follows the main one.
func (n *network) chained(p plugin) {
	switch {
	case p.Type == "firewall" && p.IngressPolicy == "isolated" && n.Driver == "bridge": // it also separates the bridge's own containers
		n.DriverOpts[optICC] = "false"
		n.noteIgnored(p)
	case slices.Contains([]string{"portmap", "firewall", "dnsname"}, p.Type): // every dnet network has these plugins' functions built in
		n.noteIgnored(p)
	case p.Type == "tuning" && len(p.Sysctl) == 0 && p.MTU == 0:
		n.noteIgnored(p)
	case p.Type == "sbr", p.Type == "vrf":
		n.skip("plugin %q: dnet does not move a container's routes to another table", p.Type)
	default:
		n.note("plugin %q is not imported", p.Type)
	}
}

// static imports the addresses of static IPAM, each as a subnet with a range of one address.
func (n *network) static(entries []setting.StaticAddress) error {
	addresses, err := setting.ParseStatic(entries)
	switch {
	case errors.Is(err, setting.ErrSeveralAddresses):
		n.skip("%v", err)
	case err != nil:
		return n.refuse("%v", err)
	case len(addresses) == 0:
		n.skip("its static IPAM names no address, and so no subnet; create the network with: dnet network create --subnet")
	}
	for i, p := range addresses {
		if err := n.addSubnet(p.String(), entries[i].Gateway, "", ""); err != nil {
			return err
		}
		n.IPAM.Config[len(n.IPAM.Config)-1].IPRange = netip.PrefixFrom(p.Addr(), p.Addr().BitLen())
	}
	return nil
}

// addresses imports the IPAM driver and the subnets of the main CNI plugin.
func (n *network) addresses(p plugin) error {
	if p.IPAM.Type == setting.Static {
		return n.static(p.IPAM.Addresses)
	}
	n.setIPAMDriver(cmp.Or(p.IPAM.Type, "none"))
	if n.skipped {
		return nil
	}
	var ranges []hostLocal
	if p.IPAM.Subnet != "" {
		ranges = append(ranges, p.IPAM.hostLocal)
	}
	for _, set := range p.IPAM.Ranges {
		sameFamily := func(r hostLocal) bool { return strings.Contains(r.Subnet, ":") == strings.Contains(set[0].Subnet, ":") }
		if len(set) > 0 && slices.ContainsFunc(ranges, sameFamily) {
			n.skip("it gives each container several addresses of one family, and dnet gives one")
			return nil
		}
		ranges = append(ranges, set...)
	}
	seen := make(map[string]bool)
	for _, r := range ranges {
		if seen[r.Subnet] {
			n.note("only one range in %s is used; the range from %s to %s is not imported", r.Subnet, r.First, r.Last)
			continue
		}
		seen[r.Subnet] = true
		if err := n.addSubnet(r.Subnet, r.Gateway, r.First, r.Last); err != nil {
			return err
		}
	}
	return nil
}

// interfaces imports the settings of the main CNI plugin, the one that creates the containers' interfaces.
func (n *network) interfaces(p plugin) error {
	n.setDriver(p.Type)
	if n.skipped {
		return nil
	}
	if err := n.addresses(p); err != nil || n.skipped {
		return err
	}
	n.enableIPFamilies(nil)
	if p.Type == "bridge" {
		n.setHostInterface(p.Bridge)
	} else {
		n.setHostInterface(p.Master)
	}
	n.routes(p)
	n.noteIgnored(p)
	n.DNS = p.DNS.Nameservers
	if p.MTU != 0 {
		n.DriverOpts[optMTU] = strconv.Itoa(p.MTU)
	}
	if p.Mode != "" && setting.OnLAN(p.Type) {
		n.DriverOpts[p.Type+"_mode"] = p.Mode
	} else if p.Mode != "" {
		n.note("key \"mode\" is not imported: it does not apply to %s networks", p.Type)
	}
	for _, key := range setting.CNIKeys() {
		value := p.values[strings.ToLower(key.Name)]
		if value == nil {
			continue
		}
		verdict, err := key.Judge(p.Type, value)
		if err != nil {
			return n.refuse("key %q: %v", key.Name, err)
		}
		n.applyVerdict("key "+strconv.Quote(key.Name), verdict)
	}
	n.skipIfNoParent()
	return nil
}

// routes imports a CNI plugin's routes, and decides from them whether a bridge network is internal. External
// connectivity needs both a default route and a gateway on the bridge.
func (n *network) routes(p plugin) {
	out := p.IsDefaultGateway || slices.ContainsFunc(p.IPAM.Routes, setting.Route.IsDefault)
	gateways := n.inferGateways(p.IPAM.Routes)
	for _, r := range p.IPAM.Routes {
		n.applyVerdict("route to "+r.Destination.String(), r.Judge(gateways, !out && p.Type == "bridge" && n.IPAM.Driver != ipamDHCP))
	}
	switch {
	case p.Type != "bridge":
	case n.IPAM.Driver == ipamDHCP: // the DHCP server provides the gateway
		n.DriverOpts[optBridge] = cmp.Or(p.Bridge, "cni0")
	case !out:
		n.Internal = true
	case !p.IsGateway && !p.IsDefaultGateway:
		n.Internal = true
		n.note("imported as internal: it has a default route, but isGateway is false")
	case !p.IPMasq:
		n.DriverOpts[optMasquerade] = "false"
	}
}
