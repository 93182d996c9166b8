package foreign

import (
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/runtimes/setting"
)

// netavark parses a network from netavark's files or from "podman network inspect". A network that dnet cannot
// support is no error: the step that finds the obstacle adds a note, and sets n.skipped to leave it out of the import.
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
		Routes      []setting.PodmanRoute `json:"routes"`
		IPv6        *bool                 `json:"ipv6_enabled"`
		Internal    bool                  `json:"internal"`
		DNS         *bool                 `json:"dns_enabled"`
		DNSServers  []string              `json:"network_dns_servers"`
		Labels      map[string]string     `json:"labels"`
		Options     map[string]string     `json:"options"`
		IPAMOptions map[string]string     `json:"ipam_options"`
	}
	if err := n.decode(text, &in, &in.Name); err != nil {
		return err
	}

	n.setDriver(in.Driver)
	if n.skipped {
		return nil
	}
	n.setIPAMDriver(in.IPAMOptions["driver"])
	if n.skipped {
		return nil
	}

	for _, s := range in.Subnets {
		if err := n.addSubnet(s.Subnet, s.Gateway, s.Range.First, s.Range.Last); err != nil {
			return err
		}
	}
	n.enableIPFamilies(in.IPv6)

	n.Internal = in.Internal
	n.DNS = in.DNSServers
	n.Labels = withoutOwn(in.Labels) // "dnet." labels are reserved
	n.importPodmanRoutes(in.Routes)
	if in.DNS != nil && !*in.DNS && in.Driver == "bridge" {
		n.note("its containers will resolve each other by name, although dns_enabled is false")
	}
	n.setHostInterface(in.Interface)

	// Each option's verdict says whether it is imported, is ignored with a note, or rules the network out.
	asked := setting.Network{Driver: in.Driver, Internal: in.Internal, Options: in.Options}
	for _, key := range slices.Sorted(maps.Keys(in.Options)) {
		verdict, definedByPodman := asked.Podman(key)
		isDriverOption := key == optParent || strings.HasPrefix(key, "com.docker.network.")
		if !definedByPodman && !isDriverOption { // the driver would refuse it
			verdict = setting.Verdict{Ignored: "dnet does not know it"}
		}
		n.applyVerdict("option "+key+"="+in.Options[key], verdict)
	}
	n.skipIfNoParent()
	return nil
}

// importPodmanRoutes imports a podman network's static routes. A subnet without a gateway first gets the one that the
// routes imply. Each route's verdict then says whether it is imported, is ignored with a note, or rules the network
// out.
func (n *network) importPodmanRoutes(all []setting.PodmanRoute) {
	var routes []setting.Route
	for _, r := range all {
		routes = append(routes, r.Route())
	}

	gateways := n.inferGateways(routes)
	for _, r := range all {
		verdict := r.Judge(gateways, n.Internal, n.DriverOpts)
		n.applyVerdict("route to "+r.Destination.String(), verdict)
	}
}

// skipIfNoParent skips a macvlan or ipvlan network that names no parent. podman and CNI then use the interface of the
// host's default route, whereas dnet would create an internal network.
func (n *network) skipIfNoParent() {
	if setting.OnLAN(n.Driver) && n.DriverOpts[optParent] == "" {
		n.skip("it names no parent interface, and dnet does not choose one; add it to the input")
	}
}

// setHostInterface records the network's host interface as a driver option: the bridge's name for a bridge network, and
// otherwise the parent interface. A bridge name that podman generated is not imported.
func (n *network) setHostInterface(name string) {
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

// setIPAMDriver maps podman's or CNI's IPAM driver to ours, and skips the network if there is no equivalent.
func (n *network) setIPAMDriver(driver string) {
	switch driver {
	case "", "host-local":
	case ipamDHCP:
		n.IPAM.Driver = ipamDHCP
	case "none":
		n.IPAM.Driver = "null"
	default:
		n.skip("IPAM driver %q is not supported; create the network with a range that nothing else allocates from: dnet network create --subnet --ip-range", driver)
	}
}
