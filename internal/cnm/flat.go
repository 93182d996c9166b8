package cnm

// FlatNamespace repeats the information in Sandbox.Namespace as the separate fields that the first release exposed, for
// callers that still read them. Only libnetwork.Inspector.Records fills it in; the engine neither stores nor uses it.
type FlatNamespace struct {
	// Key and Identity are Namespace.Path and Namespace.Identity.
	Key, Identity string
	// These flags are derived from Namespace.Kind:
	//   - Host is true if the kind is HostNamespace.
	//   - Handover is true if the kind is Handover.
	//   - Foreign is true if the kind is Given.
	//   - External is true if the kind is Awaited or Bound.
	//   - Ready is true unless the kind is Awaited.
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
