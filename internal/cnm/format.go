package cnm

import (
	"fmt"
	"slices"
	"strings"
)

// Each host of a cluster advertises its record format version, a number that grows with each release that adds options
// to shared records.

// EgressOptionsFormat is the record format version that added Egress.KeepOpen, Destination.Lookup and
// Destination.Network.
const EgressOptionsFormat = 5

// ServiceRangesFormat is the record format version that added port ranges (PortEnd) to the published ports of services.
const ServiceRangesFormat = 5

// PreferLocalFormat is the record format version that added ServiceOptions.PreferLocal.
const PreferLocalFormat = 6

// ManyPoliciesFormat is the first record format version whose hosts enforce more than FewPolicies ingress or egress
// policies on a container.
const ManyPoliciesFormat, FewPolicies = 6, 16 //nolint:revive // the one is defined by the other

// Requirement states the minimum record format version that every host must support before an option can be used. All
// hosts meet the zero Requirement.
type Requirement struct {
	Format int
	// Option is the option's name, for error messages.
	Option string
}

// Requirements returns one Requirement for each option of the network that a host with an older record format would
// ignore. The network may be nil.
func (n *Network) Requirements() (out []Requirement) {
	if n == nil || n.Scope != Global {
		return nil
	}
	if _, given := n.oneInterfaceOption(); given { // earlier releases refuse the option's name, whatever its value
		out = append(out, Requirement{OneInterfaceFormat, fmt.Sprintf("the option %s of network %q", OptOneInterface, n.Name)})
	}
	for i := range n.Policies {
		out = append(out, n.Policies[i].requirements(n)...)
	}
	return append(out, n.crowdedSelectors()...)
}

// crowdedSelectors returns a Requirement for each policy target whose containers have more than FewPolicies policies,
// whether or not such a container exists yet.
func (n *Network) crowdedSelectors() (out []Requirement) {
	if len(n.Policies) <= FewPolicies {
		return nil
	}
	seen := make(map[string]bool)
	for _, target := range n.Policies {
		selector := FormatSelector(target.To)
		if !seen[selector] && CountPolicies(n, target.To).Most() > FewPolicies {
			out = append(out, Requirement{ManyPoliciesFormat, fmt.Sprintf("more than %d policies for the containers %q of network %q", FewPolicies, selector, n.Name)})
		}
		seen[selector] = true
	}
	return out
}

// ServiceRequirements returns one Requirement for each setting of a cluster network's service that a host with an older
// record format would ignore.
func ServiceRequirements(o ServiceOptions) []Requirement {
	if !o.PreferLocal {
		return nil
	}
	return []Requirement{{PreferLocalFormat, "prefer-local"}}
}

func (p *Policy) requirements(n *Network) (out []Requirement) {
	if p.Egress == nil || n.Scope != Global {
		return nil
	}
	need := func(option string) {
		out = append(out, Requirement{EgressOptionsFormat, fmt.Sprintf("%s in policy %q", option, p.Name+"."+n.Name)})
	}
	if p.Egress.KeepOpen != 0 {
		need("keep-open")
	}
	for _, d := range p.Egress.Allow {
		if d.isRecent() {
			need(fmt.Sprintf("the destination %q", d))
		}
	}
	return out
}

// PortRequirements returns one Requirement for each option of a service's published ports that a host with an older
// record format would ignore.
func PortRequirements(ports []PortBinding) (out []Requirement) {
	for _, b := range ports {
		r := b.HostPorts()
		if b.Count() > 1 {
			out = append(out, Requirement{ServiceRangesFormat,
				fmt.Sprintf("the port range %d-%d in a service with more than %d ports", r.First, r.Last, maxIngressPorts)})
		}
	}
	for _, address := range FloatingAddresses(ports) {
		out = append(out, Requirement{FloatingFormat, "the floating address " + address.String()})
	}
	return out
}

// HostsBelow returns the names of the other hosts whose record format version is lower than the given one, sorted.
//
// Deprecated: For use within this module only.
func (v *View) HostsBelow(format int) []string {
	c := v.Cluster()
	if c == nil || format == 0 {
		return nil
	}
	names := slices.Clone(c.Legacy)
	for name, has := range c.Formats {
		if has < format {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Require returns an Unsupported error if any host is too old for a requirement in the "wanted" list. The error names
// the outdated hosts. Requirements that are also in the "existing" list are already in use and are not checked, so that
// a downgraded host does not block unrelated changes.
//
// Deprecated: For use within this module only.
func (v *View) Require(wanted, existing []Requirement) error {
	for _, r := range wanted {
		if hosts := v.HostsBelow(r.Format); len(hosts) > 0 && !slices.Contains(existing, r) {
			return E("", Unsupported, fmt.Errorf("%s: hosts %s run an earlier release, which does not support it; upgrade them to %s or later, or remove them",
				r.Option, strings.Join(hosts, ", "), r.release()))
		}
	}
	return nil
}

// release returns the first release that meets the requirement.
func (r Requirement) release() string {
	if r.Format < OneInterfaceFormat {
		return "0.4.0"
	}
	return "0.5.0"
}
