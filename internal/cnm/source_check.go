package cnm

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
)

// The source check lets a container send only from its own addresses. Policies know containers by address, and so rely on it.

// The options that turn the source check off, with the value false.
const (
	// OptSourceCheck is the endpoint option, for bridge and overlay networks. It overrides the network's.
	OptSourceCheck = "com.docker.network.endpoint.source_check"
	// OptBridgeSourceCheck is the option of a bridge network.
	OptBridgeSourceCheck = "com.docker.network.bridge.source_check"
)

// IsSourceUnchecked reports whether an endpoint of the network n may send from any address, by its own option or by the
// network's. It cannot know whether the bridge driver's configuration turns the check off for the whole host, and says nothing
// about drivers that have no check, such as macvlan.
func IsSourceUnchecked(n *Network, ep *Endpoint) bool {
	value, isSet := ep.Options[OptSourceCheck]
	if !isSet && n != nil {
		value = n.Options[OptBridgeSourceCheck]
	}

	checks, err := strconv.ParseBool(value) // the driver refuses a malformed value
	return err == nil && !checks
}

// RoutesOnOverlay reports whether a container has an endpoint without the source check on an overlay network. None of such a
// container's networks may have policies: an egress policy covers all of its interfaces, and so does an ingress policy at its
// published ports.
func RoutesOnOverlay(v *View, sandboxID string) bool {
	return slices.ContainsFunc(v.Members(sandboxID), func(ep *Endpoint) bool { return IsUncheckedOnOverlay(v.Network(ep.NetworkID), ep) })
}

// IsUncheckedOnOverlay is [IsSourceUnchecked] for the endpoints of overlay networks, and false for all others.
func IsUncheckedOnOverlay(n *Network, ep *Endpoint) bool {
	return n != nil && n.Driver == "overlay" && IsSourceUnchecked(n, ep)
}

// ErrUnchecked returns the refusal of a policy beside a container without the source check. subject names the container.
func ErrUnchecked(subject string) error {
	return E("", Forbidden, fmt.Errorf("%s: may send from any address, which would bypass its network's policies; connect it without %s=false; "+
		"for a service of dnet compose, put the policy into its project's file, or set that option to true in the service's driver_opts", subject, OptSourceCheck))
}

// ForeignSources returns the addresses from which a container may send although they belong to none of its endpoints: those of
// Runtime.OtherAddresses that lie in no subnet of this host's networks, where they could be another container's.
func ForeignSources(v *View, sb *Sandbox) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(sb.Runtime.OtherAddresses), func(address netip.Addr) bool {
		return slices.ContainsFunc(v.Networks(), func(n *Network) bool { return PoolOf(n, address).Prefix.IsValid() })
	})
}
