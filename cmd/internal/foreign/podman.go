package foreign

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/cmd/internal/inputfile"
)

// netavark parses a network from netavark's files or from "podman network inspect".
func (n *network) netavark(text []byte) error {
	var in struct {
		Name      string `json:"name"`
		Driver    string `json:"driver"`
		Interface string `json:"network_interface"`
		Subnets   []struct {
			Subnet  string `json:"subnet"`
			Gateway string `json:"gateway"`
			Range   struct {
				First string `json:"start_ip"`
				Last  string `json:"end_ip"`
			} `json:"lease_range"`
		} `json:"subnets"`
		Routes []struct {
			Destination string `json:"destination"`
			Gateway     string `json:"gateway"`
		} `json:"routes"`
		IPv6        *bool             `json:"ipv6_enabled"`
		Internal    bool              `json:"internal"`
		DNS         *bool             `json:"dns_enabled"`
		DNSServers  []string          `json:"network_dns_servers"`
		Labels      map[string]string `json:"labels"`
		Options     map[string]string `json:"options"`
		IPAMOptions map[string]string `json:"ipam_options"`
	}
	if err := n.decode(text, &in, &in.Name); err != nil {
		return err
	}
	if n.known(in.Driver); n.left {
		return nil
	}
	if n.addressManager(in.IPAMOptions["driver"]); n.left {
		return nil
	}
	for _, s := range in.Subnets {
		if err := n.subnet(s.Subnet, s.Gateway, s.Range.First, s.Range.Last); err != nil {
			return err
		}
	}
	n.families(in.IPv6)
	n.Internal, n.DNS, n.Labels = in.Internal, in.DNSServers, withoutOwn(in.Labels)
	for _, r := range in.Routes {
		n.note("route to %s via %s is not imported; add it in containers: dnet exec NAME -- ip route add", r.Destination, r.Gateway)
	}
	if in.DNS != nil && !*in.DNS && in.Driver == "bridge" {
		n.note("its containers will resolve each other by name, although dns_enabled is false")
	}
	n.link(in.Interface)
	for _, key := range slices.Sorted(maps.Keys(in.Options)) {
		value := in.Options[key]
		switch {
		case key == "mtu":
			n.DriverOpts[optMTU] = value
		case key == "mode" && in.Driver != "bridge":
			n.DriverOpts[in.Driver+"_mode"] = value
		case key == "isolate": // drop this option: dnet always isolates networks from each other
		case key == optParent, strings.HasPrefix(key, "com.docker.network."):
			n.DriverOpts[key] = value
		default:
			n.note("option %s=%s is not imported", key, value)
		}
	}
	return nil
}

// link records the network's host interface as a driver option: the bridge's name for a bridge network, and otherwise
// the parent interface. A bridge name that podman generated is not imported.
func (n *network) link(name string) {
	switch {
	case name == "":
	case n.Driver != "bridge":
		n.DriverOpts[optParent] = name
	case !automatic(name):
		n.DriverOpts[optBridge] = name
	}
}

// automatic reports whether podman generated a bridge's name.
func automatic(bridge string) bool {
	for _, prefix := range []string{"podman", "cni-podman"} {
		if number, is := strings.CutPrefix(bridge, prefix); is && strings.Trim(number, "0123456789") == "" {
			return true
		}
	}
	return false
}

// addressManager maps podman's or CNI's IPAM driver to ours, and skips the network if there is no equivalent.
func (n *network) addressManager(driver string) {
	switch driver {
	case "", "host-local":
	case ipamDHCP:
		n.IPAM.Driver = ipamDHCP
	case "none":
		n.IPAM.Driver = "null"
	default:
		n.leave("IPAM driver %q is not supported; create the network with a range that nothing else allocates from: dnet network create --subnet --ip-range", driver)
	}
}

// plugin is one entry of a CNI configuration list, reduced to the keys that the import reads.
type plugin struct {
	Type             string `json:"type"`
	Bridge           string `json:"bridge"`
	Master           string `json:"master"`
	Mode             string `json:"mode"`
	MTU              int    `json:"mtu"`
	VLAN             int    `json:"vlan"`
	IsGateway        bool   `json:"isGateway"`
	IsDefaultGateway bool   `json:"isDefaultGateway"`
	IPMasq           bool   `json:"ipMasq"`
	IPAM             struct {
		hostLocal
		Type   string        `json:"type"`
		Ranges [][]hostLocal `json:"ranges"`
		Routes []struct {
			Destination string `json:"dst"`
			Gateway     string `json:"gw"`
		} `json:"routes"`
	} `json:"ipam"`
	PortIsolation bool `json:"portIsolation"`
	DNS           struct {
		Nameservers []string `json:"nameservers"`
	} `json:"dns"`
	Sysctl map[string]string `json:"sysctl"`
	// ignored lists the keys that the entry sets but that are not imported.
	ignored []string
}

// UnmarshalJSON implements json.Unmarshaler. It also records the keys that are set but not imported.
func (p *plugin) UnmarshalJSON(text []byte) error {
	type plain plugin
	var sections struct{ IPAM, DNS json.RawMessage }
	if err := cmp.Or(json.Unmarshal(text, (*plain)(p)), json.Unmarshal(text, &sections)); err != nil {
		return err
	}
	// Collect the CNI settings that the import ignores, to report them to the user. Each string below lists keys that
	// need no report, because they are imported or because dnet needs no such setting. The latter include hairpin NAT,
	// the firewall backend and isolation between networks.
	p.ignored = slices.Concat(
		otherKeys(text, "", "cniVersion name args type capabilities bridge master mode mtu vlan isGateway isDefaultGateway ipMasq ipam "+
			"portIsolation dns sysctl hairpinMode backend ipMasqBackend ingressPolicy snat"),
		otherKeys(sections.IPAM, "ipam.", "type subnet rangeStart rangeEnd gateway ranges routes dataDir"),
		otherKeys(sections.DNS, "dns.", "nameservers"))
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
	if err := n.interfaces(in.Plugins[0]); err != nil || n.left {
		return err
	}
	for _, p := range in.Plugins[1:] {
		switch {
		case slices.Contains([]string{"portmap", "firewall", "dnsname"}, p.Type): // every dnet network has these plugins' functions built in
			n.noteIgnored(p)
		case p.Type == "tuning" && len(p.Sysctl) == 0 && p.MTU == 0:
			n.noteIgnored(p)
		default:
			n.note("plugin %q is not imported", p.Type)
		}
	}
	return nil
}

// interfaces imports the settings of the main CNI plugin, the one that creates the containers' interfaces.
func (n *network) interfaces(p plugin) error {
	if n.known(p.Type); n.left {
		return nil
	}
	if n.addressManager(cmp.Or(p.IPAM.Type, "none")); n.left {
		return nil
	}
	var ranges []hostLocal
	if p.IPAM.Subnet != "" {
		ranges = append(ranges, p.IPAM.hostLocal)
	}
	for _, set := range p.IPAM.Ranges {
		ranges = append(ranges, set...)
	}
	seen := make(map[string]bool)
	for _, r := range ranges {
		if seen[r.Subnet] {
			n.note("only one range in %s is used; the range from %s to %s is not imported", r.Subnet, r.First, r.Last)
			continue
		}
		seen[r.Subnet] = true
		if err := n.subnet(r.Subnet, r.Gateway, r.First, r.Last); err != nil {
			return err
		}
	}
	n.families(nil)
	n.link(p.Bridge + p.Master)
	n.routes(p)
	n.noteIgnored(p)
	n.DNS = p.DNS.Nameservers
	if p.PortIsolation && p.Type == "bridge" {
		n.DriverOpts[optICC] = "false"
	}
	if p.MTU != 0 {
		n.DriverOpts[optMTU] = strconv.Itoa(p.MTU)
	}
	if p.Mode != "" {
		n.DriverOpts[p.Type+"_mode"] = p.Mode
	}
	if p.VLAN != 0 {
		n.note("bridge VLAN %d is not imported", p.VLAN)
	}
	return nil
}

// routes imports a CNI plugin's routes, and decides from them whether a bridge network is internal. External
// connectivity needs both a default route and a gateway on the bridge.
func (n *network) routes(p plugin) {
	out := p.IsDefaultGateway
	for _, route := range p.IPAM.Routes {
		if route.Destination == "0.0.0.0/0" || route.Destination == "::/0" {
			out = true
			continue
		}
		n.note("route to %s is not imported; add it in containers: dnet exec NAME -- ip route add", route.Destination)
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
