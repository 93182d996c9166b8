package cnm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Closure says in which directions a container is closed. A container is closed if its host has left the cluster while policies
// of a cluster network selected it. Those policies are gone, so a policy that allows nothing takes their place until the container
// stops. The zero value closes nothing.
type Closure struct {
	// Ingress closes the container's published ports.
	Ingress bool `json:"ingress,omitempty"`
	// Egress keeps the container from opening connections and from resolving external names.
	Egress bool `json:"egress,omitempty"`
}

// Any reports whether the container is closed in either direction.
func (c Closure) Any() bool { return c.Ingress || c.Egress }

// ClosureWithout returns the closure that a container needs once it has lost these endpoints.
func ClosureWithout(v *View, sb *Sandbox, lost []*Endpoint) Closure {
	out := sb.Closed
	out.Ingress = out.Ingress || len(RulesOf(v, lost...)) > 0

	egress := EgressOf(v, sb)
	out.Egress = out.Egress || egress.Pending
	for _, ep := range lost {
		for _, p := range egress.Policies {
			out.Egress = out.Egress || (!egress.Audit && p.Network.ID == ep.NetworkID)
		}
	}
	return out
}

// ClosingRules returns the ingress policy that stands for a closed container's lost policies, or nil if it has lost none. Like
// the placeholder of [Selecting], the policy has the number zero and allows nothing. The sandbox may be nil.
func ClosingRules(sb *Sandbox) Rules {
	if sb == nil || !sb.Closed.Ingress {
		return nil
	}
	return Rules{{Policy: &Policy{}, Network: &Network{}}}
}

// ContainerRules returns the ingress policies that select a container in any of its networks, and its [ClosingRules].
func ContainerRules(v *View, sb *Sandbox) Rules {
	return append(RulesOf(v, v.Members(sb.ID)...), ClosingRules(sb)...)
}

// FixClosed is the advice for a closed container.
const FixClosed = "stop the container, or create it again on a network that has its policies"

// DescribeClosure says in a sentence what a closed container cannot do, and why.
func DescribeClosure(v *View, sb *Sandbox) string {
	var effects []string
	if sb.Closed.Ingress {
		effects = append(effects, "accepts no connections at published ports"+listHostPorts(v, sb))
	}
	if sb.Closed.Egress {
		effects = append(effects, "opens no connections")
	}

	name := cmp.Or(RuntimeName(sb, v.Members(sb.ID)), ShortenID(sb.ContainerID))
	return fmt.Sprintf("container %q lost its policies when this host left the cluster; until it stops, it %s", name, strings.Join(effects, ", and "))
}

// listHostPorts returns a container's published host ports in parentheses, after a space, or "" if it has none.
func listHostPorts(v *View, sb *Sandbox) string {
	bindings := slices.Clone(sb.Runtime.Published)
	for _, ep := range v.Members(sb.ID) {
		bindings = append(bindings, slices.DeleteFunc(slices.Clone(ep.Published), func(b PortBinding) bool { return !b.Sandbox })...)
	}

	var ports []string
	for _, b := range bindings {
		text := PolicyPorts{Protocol: b.Protocol, Port: b.HostPorts().First, PortEnd: b.HostPorts().Last}.String()
		if !slices.Contains(ports, text) { // a port has one binding for each IP family
			ports = append(ports, text)
		}
	}

	if len(ports) == 0 {
		return ""
	}
	return " (" + strings.Join(ports, ", ") + ")"
}
