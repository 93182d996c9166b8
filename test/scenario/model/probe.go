package model

import "fmt"

// Source is where a probe starts: a container on Host, the Host itself, or a client outside.
type Source struct {
	Container string
	Host      int
	Outside   string // Office or Stranger
}

func (s Source) String() string {
	switch {
	case s.Container != "":
		return fmt.Sprintf("%s on h%d", s.Container, s.Host)
	case s.Host != 0:
		return fmt.Sprint("h", s.Host)
	}
	return s.Outside
}

// Path is the kind of a probe's destination.
type Path string

// Paths.
const (
	Direct    Path = "container"
	VIP       Path = "VIP"
	Published Path = "published port"
	Ingress   Path = "published service"
	Egress    Path = "outside"
	Named     Path = "outside name" // OutsideName is resolved, and its address used whatever the answer
	Lookup    Path = "name"         // of a container or a service, with its network
	Tasks     Path = "tasks name"   // of a service
	Bare      Path = "bare name"    // of a container or a service, also a removed one
	Alias     Path = "alias"        // of an endpoint
	Own       Path = "own host name"
)

// Target is the destination of a probe.
type Target struct {
	Path Path
	// Name is a container or a service. Network is empty for a port of the whole container.
	Name, Network string
	// Host and Port are those of a published port, at the host's LAN address or its Loopback.
	Host, Port int
	Loopback   bool
}

// Probe is one kind of traffic from a source to a target.
type Probe struct {
	From Source
	Target
	IPv6, UDP bool
}

// DNS reports whether the probe looks up the name of a container or a service.
func (p Probe) DNS() bool {
	return p.Path == Lookup || p.Path == Tasks || p.Path == Bare || p.Path == Alias || p.Path == Own
}

// Protocol returns "tcp" or "udp".
func (p Probe) Protocol() string {
	if p.UDP {
		return "udp"
	}
	return "tcp"
}

func (p Probe) String() string {
	text := fmt.Sprintf("%s -> %s %s.%s", p.From, p.Path, p.Name, p.Network)
	if p.DNS() {
		text = fmt.Sprintf("%s -> %s %s", p.From, p.Path, p.Query())
	} else if p.Loopback {
		text += fmt.Sprintf(" at localhost:%d", p.Port)
	} else if p.Host != 0 {
		text += fmt.Sprintf(" at h%d:%d", p.Host, p.Port)
	}
	if p.IPv6 {
		return text + " " + p.Protocol() + "6"
	}
	return text + " " + p.Protocol() + "4"
}

// Probes returns all probes that can be sent, with what is expected of each.
func (w *World) Probes() map[Probe]Expectation {
	sources := []Source{{Outside: Office}, {Outside: Stranger}}
	for i := range w.Hosts {
		sources = append(sources, Source{Host: i + 1})
	}
	for _, c := range w.Containers {
		sources = append(sources, Source{Container: c.Name, Host: c.Host})
	}
	out, current := make(map[Probe]Expectation), *w
	current.lastKnown = w.Policies
	for _, to := range w.targets() {
		for _, from := range sources {
			for _, p := range []Probe{{from, to, false, false}, {from, to, false, true}, {from, to, true, false}, {from, to, true, true}} {
				if !w.Has(from.Host, PoweredOff) && w.addressable(p) {
					e := w.expect(p)
					if w.policyChanged {
						e = either(e, current.expect(p))
					}
					e.Unfragmented = w.losesFragments(p, e.May)
					out[p] = e
				}
			}
		}
	}
	return out
}

func (w *World) targets() []Target {
	out := append(w.nameTargets(), Target{Path: Egress})
	if w.Hosts[0].Upstream {
		out = append(out, Target{Path: Named})
	}
	port := func(path Path, name, network string, host, number int) {
		if number != 0 {
			out = append(out, Target{path, name, network, host, number, false}, Target{path, name, network, host, number, true})
		}
	}
	for _, c := range w.Containers {
		port(Published, c.Name, "", c.Host, c.Port)
		out = append(out, Target{Path: Direct, Name: c.Name, Network: Gateway})
		for _, e := range w.EndpointsOf(c.Name) {
			port(Published, c.Name, e.Network, c.Host, e.Port)
			out = append(out, Target{Path: Direct, Name: c.Name, Network: e.Network})
		}
	}
	for _, s := range w.Services {
		out = append(out, Target{Path: VIP, Name: s.Name, Network: s.Network})
		for i := range w.Hosts {
			port(Ingress, s.Name, s.Network, i+1, s.Port)
		}
	}
	return out
}

// addressable reports whether the target has an address that means the target at the source. Bridge subnets repeat on other hosts.
func (w *World) addressable(p Probe) bool {
	n := w.Network(p.Network)
	switch {
	case p.Path == Own: // a runtime writes the hosts file itself, and decides whether that has IPv6
		return p.From.Container == p.Name && (!p.IPv6 || w.Container(p.Name).Runtime == NoRuntime)
	case p.Path == Egress || p.Path == Named || p.DNS():
		return p.From.Container != ""
	case p.Host != 0:
		return !p.Loopback || p.From == Source{Host: p.Host}
	case p.From.Host == 0 || p.From.Container == p.Name:
		return false
	case p.Network == Gateway:
		return w.DefaultRoute(p.Name, p.IPv6) == Gateway && w.Container(p.Name).Host == p.From.Host && w.Container(p.Name).Runtime != Docker
	}
	return n.On(p.From.Host) && (n.IPv6 || !p.IPv6)
}
