package cnm

// FlatNamespace repeats the information in Sandbox.Namespace as the separate fields that the first release exposed, for
// callers that still read them. Only libnetwork.Inspector.Records fills it in; the engine neither stores nor uses it.
type FlatNamespace struct {
	// Key and Identity are Namespace.Path and Namespace.Identity.
	Key, Identity string
	// These flags are derived from Namespace.Kind:
	//   - Host is true if the sandbox uses the host's namespace (HostNamespace).
	//   - Handover is true if another engine, such as Docker, moves the interfaces into the container (Handover).
	//   - Foreign is true if the caller provided an existing namespace (Given).
	//   - External is true if a container runtime creates the namespace and reports it later (Awaited or Bound).
	//   - Ready is true unless the runtime has yet to report the namespace (Awaited).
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
