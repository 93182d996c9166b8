package setting

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// CNIKey is a key of the reference bridge, macvlan and ipvlan plugins that dnet has no key of its own for.
type CNIKey struct {
	Name string
	// harmless is the value that asks for nothing, in JSON. It also gives the key's type.
	harmless string
	// judge returns the verdict on any other value.
	judge func(driver string) Verdict
}

// CNIKeys returns the keys that Judge decides.
func CNIKeys() []CNIKey {
	always := func(v Verdict) func(string) Verdict { return func(string) Verdict { return v } }
	ignored := func(why string) func(string) Verdict { return always(Verdict{Ignored: why}) }
	refused := func(why string) func(string) Verdict { return always(Verdict{Refused: why}) }
	restriction := func(option, value string) func(string) Verdict {
		return func(driver string) Verdict {
			if driver != bridge {
				return Verdict{Refused: "only bridge networks enforce it"}
			}
			return Verdict{Option: option, Value: value}
		}
	}
	return []CNIKey{
		{"hairpinMode", "true", ignored("containers always reach their own published ports")},
		{"promiscMode", "false", ignored("containers reach their own published ports without it")},
		{"forceAddress", "false", ignored("dnet never removes the addresses of an existing bridge")},
		{"ipMasqBackend", `""`, ignored("dnet's firewall backend also does the masquerading")},
		{"enabledad", "false", ignored("dnet assigns addresses without duplicate address detection")},
		{"preserveDefaultVlan", "false", ignored("the network has no VLANs")},
		{"bcqueuelen", "0", ignored("the broadcast queue has the kernel's default length")},
		{"macspoofchk", "false", restriction(optSourceCheck, "true")},
		{"portIsolation", "false", restriction(optICC, "false")},
		{"vlan", "0", refused(noVLANs)},
		{"vlanTrunk", "[]", refused(noVLANs)},
		{"disableContainerInterface", "false", refused("a container's interface is always up")},
		{"linkInContainer", "false", refused("the parent must be an interface of the host")},
	}
}

// Judge returns the verdict on a value of the key, in a network of the given driver. It fails if the value has the wrong
// type.
func (k CNIKey) Judge(driver string, value json.RawMessage) (Verdict, error) {
	var harmless bool
	var err error
	switch k.harmless {
	case "0":
		harmless, err = decodesTo(value, func(n float64) bool { return n == 0 })
	case `""`:
		harmless, err = decodesTo(value, func(text string) bool { return text == "" })
	case "[]":
		harmless, err = decodesTo(value, func(list []json.RawMessage) bool { return len(list) == 0 })
	default:
		harmless, err = decodesTo(value, func(on *bool) bool { return on == nil || *on == (k.harmless == "true") })
	}
	if harmless || err != nil {
		return Verdict{}, err
	}
	return k.judge(driver), nil
}

func decodesTo[T any](text json.RawMessage, wanted func(T) bool) (bool, error) {
	var value T
	err := json.Unmarshal(text, &value)
	return wanted(value), err
}

// Route is an entry of "routes" in a CNI IPAM configuration.
type Route struct {
	Destination netip.Prefix `json:"dst"`
	// NextHop is zero for the network's gateway.
	NextHop  netip.Addr `json:"gw"`
	MTU      int        `json:"mtu"`
	AdvMSS   int        `json:"advmss"`
	Priority int        `json:"priority"`
	Table    int        `json:"table"`
	Scope    int        `json:"scope"`
}

// mainTable is RT_TABLE_MAIN (linux/rtnetlink.h).
const mainTable = 254

// IsDefault reports whether r is a default route.
func (r Route) IsDefault() bool { return r.Destination.Bits() == 0 }

// Judge returns the verdict on a route in a network with the given gateways. dnet adds only a default route, which covers
// every route via the gateway.
func (r Route) Judge(gateways []netip.Addr, internal bool) Verdict {
	switch {
	case !r.Destination.IsValid():
		return Verdict{Refused: "it has no destination"}
	case internal:
		return Verdict{Refused: "a network without a default route is internal, and has no other routes"}
	case r.Table != 0 && r.Table != mainTable, r.Scope != 0:
		return Verdict{Refused: "routes have no table or scope here"}
	case r.NextHop.IsValid() && !slices.Contains(gateways, r.NextHop):
		return Verdict{Refused: "containers only get a default route via the network's gateway"}
	case r.MTU != 0 || r.AdvMSS != 0 || r.Priority != 0:
		return Verdict{Ignored: "containers get a default route without mtu, advmss or priority"}
	}
	return Verdict{}
}

// PodmanRoute is a static route of a podman network.
type PodmanRoute struct {
	Destination netip.Prefix `json:"destination"`
	// Gateway is zero in a route that drops packets, such as a blackhole.
	Gateway netip.Addr `json:"gateway"`
	Metric  int        `json:"metric"`
}

// Route returns r in the form of CNI.
func (r PodmanRoute) Route() Route {
	return Route{Destination: r.Destination, NextHop: r.Gateway, Priority: r.Metric}
}

// Judge decides whether a podman route is refused, ignored or turned into a driver option, in a network with the given
// gateways and dnet driver options. For a static route, the verdict's Value is the whole new routes option: the routes
// already in options, plus this one.
func (r PodmanRoute) Judge(gateways []netip.Addr, internal bool, options map[string]string) Verdict {
	if !r.Gateway.IsValid() { // such as a blackhole route
		return Verdict{Refused: "dnet adds no routes that drop packets, but has egress policies"}
	}
	isDefaultRoute := r.Destination.Bits() <= 0
	if isDefaultRoute || OnLink(options) { // these never become static routes; an on-link network has no gateway
		return r.Route().Judge(gateways, internal)
	}

	text := fmt.Sprintf("%s,%s", r.Destination, r.Gateway)
	if r.Metric != 0 {
		text += fmt.Sprintf(",%d", r.Metric)
	}
	return Verdict{Option: cnm.OptRoutes, Value: strings.TrimSpace(options[cnm.OptRoutes] + " " + text)}
}

// Gateway returns the gateway that routes imply for a subnet that names none, or the zero Addr if dnet's default will do.
// The named result is true if a route has it as its next hop.
//
// The host-local plugin defaults to the subnet's first address, whereas dnet assumes no gateway on a LAN.
func Gateway(driver string, pool netip.Prefix, routes []Route) (gateway netip.Addr, named bool) {
	first := pool.Addr().Next()
	for _, r := range routes {
		switch {
		case r.NextHop == first, OnLAN(driver) && r.IsDefault() && pool.Contains(r.NextHop):
			return r.NextHop, true
		case OnLAN(driver) && !r.NextHop.IsValid() && r.Destination.Addr().Is4() == first.Is4():
			gateway = first
		}
	}
	return gateway, false
}
