package cnm

import (
	"maps"
	"slices"
)

// BackendSuperseded is the reason why a container that a [Supersession] selects is not a ready backend. Do not change the
// text: hosts compare it in each other's records.
const BackendSuperseded = "it runs on a superseded copy of its data"

// Supersession says that a service has gone on without a host, whose containers have old data or an old version. The containers
// that it selects get no DNS name and no service traffic. All hosts enforce that, since the host itself may be down, or may have
// been restored from an old snapshot. The host also keeps them from running, if Compose has created them.
type Supersession struct {
	// Owner names the project.
	Owner string `json:"owner"`
	// Host is the ID of the host with the copy.
	Host string `json:"host"`
	// Labels selects that host's containers.
	Labels map[string]string `json:"labels"`
}

// SameSupersessions reports whether two lists are equal.
func SameSupersessions(a, b []Supersession) bool {
	return slices.EqualFunc(a, b, func(p, q Supersession) bool {
		return p.Owner == q.Owner && p.Host == q.Host && maps.Equal(p.Labels, q.Labels)
	})
}

// CheckSupersession validates a supersession.
func CheckSupersession(s Supersession) error {
	if err := CheckID(s.Host); err != nil {
		return Wrap("host", err)
	}
	if len(s.Labels) == 0 {
		return invalid("labels: must not be empty, or all containers of the host would lose their names")
	}
	return CheckSelector(s.Labels)
}

// ChangesSupersessions reports whether a pair edits the supersessions of a network.
func ChangesSupersessions(p Pair[Network]) bool {
	return p.Was != nil && p.Is != nil && !SameSupersessions(p.Was.Superseded, p.Is.Superseded)
}

// isSuperseded reports whether one of the supersessions selects a container. Labels from an untrusted image count too,
// because Compose puts the project's labels into the images that it builds.
func isSuperseded(all []Supersession, host string, labels map[string]string) bool {
	return slices.ContainsFunc(all, func(s Supersession) bool {
		return s.Host == host && len(s.Labels) > 0 && Selected(s.Labels, withImageLabels(labels))
	})
}

// IsSupersededHere reports whether a supersession of one of its networks selects a container of this host.
func IsSupersededHere(v *View, sb *Sandbox) bool {
	return slices.ContainsFunc(v.Members(sb.ID), func(ep *Endpoint) bool {
		n := v.Network(ep.NetworkID)
		return n != nil && len(n.Superseded) > 0 && isSuperseded(n.Superseded, v.Self().ID, LabelsOf(ep, sb))
	})
}

// DescribeReason returns a backend's reason for a user. [BackendSuperseded] names only one of its causes.
func DescribeReason(reason string) string {
	if reason == BackendSuperseded {
		return "a deployment has left it behind"
	}
	return reason
}

// supersede withholds the names of a container that a [Supersession] selects.
func (n *Named) supersede() {
	n.withholdAll(BackendSuperseded)
	n.DNSRRFor = ""
}

// SupersededNames returns the sorted names that a container has lost to a [Supersession].
func SupersededNames(container *Named) []string {
	return NamesWithheldFor(container, BackendSuperseded)
}
