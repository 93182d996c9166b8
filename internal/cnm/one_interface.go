package cnm

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// OptOneInterface is the overlay driver's option that gives a network its gateway on every host. Containers then have
// their default route in the network, and need no second interface on the default gateway network.
const OptOneInterface = "one_interface"

// oneInterfaceOption returns the value of OptOneInterface in an overlay network, and whether the option is there.
func (n *Network) oneInterfaceOption() (value string, given bool) {
	if n == nil || n.Driver != "overlay" {
		return "", false
	}
	for name, value := range n.Options {
		if strings.EqualFold(name, OptOneInterface) {
			return strings.TrimSpace(value), true
		}
	}
	return "", false
}

// OneInterface reports whether n is an overlay network with the option one_interface. The network may be nil.
func (n *Network) OneInterface() bool {
	value, given := n.oneInterfaceOption()
	if !given {
		return false
	}
	on, _ := strconv.ParseBool(value) // the driver refuses a bad value
	return on
}

// withoutGateways removes the gateways of all networks with one_interface from a prefix that a policy allows. Clients of
// a published port that are on the container's own host arrive from the gateway, whatever their network. Without the
// option they arrive from the default gateway network, so allowing an overlay network's subnet does not let them in.
//
// A prefix that is all addresses, or the gateway alone, means the gateway too and stays whole.
func (v *View) withoutGateways(allowed netip.Prefix) []netip.Prefix {
	out := []netip.Prefix{allowed}
	if allowed.Bits() == 0 || allowed.IsSingleIP() {
		return out
	}
	for _, n := range v.Networks() {
		if !n.OneInterface() {
			continue
		}
		for _, gateway := range n.HostAddresses() {
			if i := slices.IndexFunc(out, func(p netip.Prefix) bool { return p.Contains(gateway) }); i >= 0 {
				out = slices.Replace(out, i, i+1, around(out[i], gateway)...)
			}
		}
	}
	return out
}

// around returns the prefixes that together cover all of p except one of its addresses.
func around(p netip.Prefix, hole netip.Addr) (out []netip.Prefix) {
	for bit := p.Bits(); bit < hole.BitLen(); bit++ {
		bytes := hole.AsSlice()
		bytes[bit/8] ^= 0x80 >> (bit % 8)
		sibling, _ := netip.AddrFromSlice(bytes)
		out = append(out, netip.PrefixFrom(sibling, bit+1).Masked())
	}
	return out
}

// Attached describes the networks of one container, to work out whose ingress policies apply to its published ports.
type Attached struct {
	// Ranked lists the container's endpoints in order of preference for the default route.
	Ranked []*Endpoint
	// Network returns a network by ID, or nil.
	Network func(id string) *Network
}

func (a Attached) onOverlay(ep *Endpoint) bool {
	return ep.SeeksGateway || a.Network(ep.NetworkID).OneInterface()
}

// InheritedFrom returns the additional endpoints whose ingress policies apply to a port that is published for the whole
// container, and whose traffic arrives at the endpoint "entry". The policies of each group in the result are evaluated
// together, and every group must allow a connection.
//
// Connecting a container to another network never opens a port, and neither does the option one_interface.
func (a Attached) InheritedFrom(entry *Endpoint) [][]*Endpoint {
	if !a.Network(entry.NetworkID).OneInterface() {
		return [][]*Endpoint{a.besides(entry)}
	}
	displaced := a.Displaced(entry)
	if len(displaced) == 0 || a.onOverlay(displaced[0]) {
		return [][]*Endpoint{displaced}
	}
	return [][]*Endpoint{displaced, a.besides(displaced[0])}
}

// besides returns the earliest-joined endpoint with external access, and every endpoint on an overlay network, but never
// the given one.
func (a Attached) besides(entry *Endpoint) (out []*Endpoint) {
	first := true
	for _, ep := range slices.SortedStableFunc(slices.Values(a.Ranked), func(a, b *Endpoint) int { return cmp.Compare(a.Order, b.Order) }) {
		if !ep.SeeksGateway && !ep.Gateway4.IsValid() && !ep.Gateway6.IsValid() {
			continue
		}
		if ep.ID != entry.ID && (first || a.onOverlay(ep)) {
			out = append(out, ep)
		}
		first = false
	}
	return out
}

// Displaced returns the endpoints whose policies would apply to outside traffic if the network of "entry" lacked the
// option one_interface. That is the endpoint that would have the default route or, if the default gateway network would,
// every overlay endpoint. The result is nil if the network lacks the option, or if only its own policies would apply.
func (a Attached) Displaced(entry *Endpoint) []*Endpoint {
	if len(a.Ranked) < 2 || !a.Network(entry.NetworkID).OneInterface() {
		return nil
	}
	var overlays, only6 []*Endpoint
	for _, ep := range a.Ranked {
		switch {
		case a.onOverlay(ep):
			overlays = append(overlays, ep)
		case ep.Gateway4.IsValid():
			return []*Endpoint{ep}
		case ep.Gateway6.IsValid():
			only6 = append(only6, ep)
		}
	}
	switch {
	case len(only6) > 0:
		return only6[:1]
	case len(overlays) > 1:
		return overlays
	}
	return nil
}
