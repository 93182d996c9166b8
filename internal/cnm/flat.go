package cnm

// FlatNamespace repeats the information in Sandbox.Namespace as the separate fields that the first release exposed, for
// callers that still read them. Only libnetwork.Inspector.Records fills it in; the engine neither stores nor uses it.
type FlatNamespace struct {
	// Key and Identity are Namespace.Path and Namespace.Identity.
	Key, Identity string
	// These flags are derived from Namespace.Kind. The flags Host and Handover are true for the kinds HostNamespace and
	// Handover respectively. The flag Foreign is true for the kind Given. The flag External is true for the kinds
	// Awaited and Bound. The flag Ready is true for every kind except Awaited.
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
