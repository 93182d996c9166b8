package setting

import (
	"slices"
	"strconv"
	"strings"
)

// Network holds the facts about a network that decide the verdict on a driver option.
type Network struct {
	Driver   string
	Internal bool
	// Options are all driver options, as the other tool has them.
	Options map[string]string
}

// Podman returns how dnet treats one of the network's options, and whether podman defines that option. Options that podman does not
// define are passed unchanged to the driver, which refuses unknown ones.
func (n Network) Podman(key string) (_ Verdict, known bool) {
	value := n.Options[key]
	switch key {
	case "mtu":
		return Verdict{Option: optMTU, Value: value}, true
	case "mode":
		return n.mode(value), true
	case "isolate":
		return n.isolate(value), true
	case "metric":
		return Verdict{Ignored: "a container has one default route, and its networks' priorities and names choose it"}, true
	case "bclim":
		return Verdict{Ignored: "the broadcast queue has the kernel's default threshold"}, true
	case "no_default_route":
		if on, err := strconv.ParseBool(value); err == nil && (!on || n.Internal) {
			return Verdict{}, true
		}
		return Verdict{Refused: "only internal networks have no default route; make the network internal"}, true
	case "vlan":
		if value == "0" {
			return Verdict{}, true
		}
		return Verdict{Refused: noVLANs}, true
	case "vrf":
		return Verdict{Refused: "dnet puts no network into a VRF"}, true
	case "outbound_addr4", "outbound_addr6":
		if n.Driver != bridge {
			return Verdict{Refused: "only bridge networks have an SNAT address"}, true
		}
		return Verdict{Option: "com.docker.network.host_ipv" + strings.TrimPrefix(key, "outbound_addr"), Value: value}, true
	}
	return Verdict{Option: key, Value: value}, false
}

func (n Network) mode(value string) Verdict {
	switch {
	case OnLAN(n.Driver):
		return Verdict{Option: n.Driver + "_mode", Value: value}
	case value == "managed":
		return Verdict{}
	case value == "unmanaged":
		return Verdict{Refused: "dnet filters and masquerades on every bridge; for containers on the LAN, use the macvlan driver"}
	}
	return Verdict{Refused: "it needs the macvlan or ipvlan driver"}
}

func (n Network) isolate(value string) Verdict {
	on, err := strconv.ParseBool(value)
	open := slices.ContainsFunc([]string{"4", "6"}, func(family string) bool {
		mode := n.Options["com.docker.network.bridge.gateway_mode_ipv"+family]
		return mode == "nat-unprotected" || mode == "routed"
	})
	switch {
	case err != nil && value != "strict" && value != "":
		return Verdict{Refused: "want true, false or strict"}
	case OnLAN(n.Driver):
		return notFor(n.Driver)
	case open && (on || value == "strict"):
		return Verdict{Refused: "the gateway mode lets other networks in; remove one of the two options"}
	case open:
		return Verdict{}
	}
	return Verdict{Ignored: "dnet always isolates this network from others, except at published ports"}
}

// Compose returns the verdict on one of the network's options in a Compose file, which may be written for Docker or for
// podman.
func (n Network) Compose(key string) Verdict {
	if verdict, known := n.Podman(key); known && builtIn(n.Driver) {
		return verdict
	}
	return n.Docker(key)
}

func builtIn(driver string) bool { return driver == bridge || driver == overlay || OnLAN(driver) }

// Docker returns the verdict on one of the network's options. Docker's drivers ignore each other's options, so many files
// have some. An option that was meant to restrict traffic is passed on like an unknown one, and the driver refuses it.
func (n Network) Docker(key string) Verdict {
	value := n.Options[key]
	var drivers []string
	switch key {
	case "com.docker.network.bridge.name", "com.docker.network.bridge.default_bridge":
		drivers = []string{bridge}
	case optICC, optMasquerade:
		if on, _ := strconv.ParseBool(value); on {
			drivers = []string{bridge}
		}
	case "com.docker.network.bridge.host_binding_ipv4":
		if value == "0.0.0.0" {
			drivers = []string{bridge}
		}
	case "com.docker.network.container_iface_prefix", "com.docker.network.advertise_addr_nmsgs", "com.docker.network.advertise_addr_ms":
		drivers = []string{bridge, macvlan, ipvlan}
	case "encrypted", "com.docker.network.driver.overlay.vxlanid_list":
		if !OnLAN(n.Driver) { // a bridge's traffic stays on the host, but a LAN would carry it in plaintext
			drivers = []string{overlay}
		}
	case "parent":
		drivers = []string{macvlan, ipvlan}
	case "macvlan_mode":
		if value == "bridge" {
			drivers = []string{macvlan}
		}
	case "ipvlan_mode", "ipvlan_flag":
		if value != "private" && value != "vepa" {
			drivers = []string{ipvlan}
		}
	}
	if drivers != nil && builtIn(n.Driver) && !slices.Contains(drivers, n.Driver) {
		return notFor(n.Driver)
	}
	return Verdict{Option: key, Value: value}
}
