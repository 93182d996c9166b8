package cnm

// FlatNamespace mirrors Sandbox.Namespace in the fields that the first release exposed. It is a read-only copy: only
// libnetwork.Inspector.Records fills it in, and it is neither stored nor read.
type FlatNamespace struct {
	// Key and Identity are Namespace.Path and Namespace.Identity.
	Key, Identity string
	// Host, Handover and Foreign are true for the namespace kinds HostNamespace, Handover and Given respectively.
	// External is true for the kinds Awaited and Bound. Ready is true for every kind except Awaited.
	Host, Handover, Foreign, External, Ready bool
}

// Flatten converts a Namespace to the fields that the first release exposed.
func Flatten(n Namespace) FlatNamespace {
	return FlatNamespace{
		Key: n.Path, Identity: n.Identity, Host: n.Kind == HostNamespace, Handover: n.Kind == Handover, Foreign: n.Kind == Given,
		External: n.Kind == Awaited || n.Kind == Bound, Ready: n.Kind != Awaited,
	}
}

// Own reports whether the sandbox has, or awaits, a namespace of its own.
func (s *Sandbox) Own() bool {
	return s.Namespace.Kind != HostNamespace && s.Namespace.Kind != Handover
}
