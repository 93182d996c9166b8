package cnm

import (
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/netstate"
)

// IsBackend reports whether one of this host's endpoints is a backend of a service, ready or not.
func (v *View) IsBackend(ep *Endpoint) bool {
	return ep.Service != "" || slices.ContainsFunc(ep.MyAliases, func(name string) bool {
		_, exists := ServiceCheck(v, ep.NetworkID, name)
		return exists
	})
}

// BackendAddresses returns the addresses at which clients reach one of this host's backends.
//
// Connections to a VIP arrive at the endpoint's own addresses. Connections to a published port arrive at the interface
// that had the container's default route when they began. If that interface is on a gateway network, it serves nothing
// else, and always counts. Other networks have their own clients, and count only if the backend's service is published.
func BackendAddresses(v *View, ep *Endpoint) []netip.Addr {
	out := Addresses(ep)
	var onOthers []netip.Addr
	add := func(addresses []netip.Addr, onGateway bool) {
		if onGateway {
			out = append(out, addresses...)
		} else {
			onOthers = append(onOthers, addresses...)
		}
	}
	if sb := v.Sandbox(ep.SandboxID); sb != nil {
		add(sb.Runtime.Uplink.Addresses(), sb.Runtime.Uplink.Gateway != "")
	}
	for _, other := range v.Members(ep.SandboxID) {
		if n := v.Network(other.NetworkID); n != nil && other.ID != ep.ID && (other.Gateway4.IsValid() || other.Gateway6.IsValid()) {
			add(Addresses(other), n.IsGateway())
		}
	}
	if len(onOthers) > 0 && servesPublished(v, ep) {
		out = append(out, onOthers...)
	}
	return out
}

// servesPublished reports whether an endpoint is a backend of a service with published ports. The service or any of its
// backends may declare them.
func servesPublished(v *View, ep *Endpoint) bool {
	own := ep.MemberOf()
	serves := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(own, name) })
	}
	for _, other := range v.EndpointsOf(ep.NetworkID) {
		if len(other.IngressPorts) > 0 && (serves(other.Service) || (other.Balanced && serves(serviceNames(other)...))) {
			return true
		}
	}
	for _, other := range PublishersOf(v, ep.NetworkID).All() {
		if len(other.Ports()) > 0 && (serves(other.MemberOf) || (other.Service && serves(other.Names...))) {
			return true
		}
	}
	return false
}

// TranslationsOf returns a sandbox's DNAT rules (Runtime.Translations), without the rules whose target address none of
// its endpoints has any more.
func TranslationsOf(v *View, sb *Sandbox) []netstate.Translation {
	var out []netstate.Translation
	for _, t := range sb.Runtime.Translations {
		hasTarget := func(ep *Endpoint) bool { return slices.Contains(Addresses(ep), t.To) }
		if slices.ContainsFunc(v.Members(sb.ID), hasTarget) {
			out = append(out, t)
		}
	}
	return out
}
