package model

import "slices"

// Hostname returns the container's host name, which it resolves by its own hosts file.
func (c Container) Hostname() string { return c.Name + "-host" }

// Alias returns the endpoint's additional name on its network. Databases have none, so that both cases occur.
func (e Endpoint) Alias() string {
	if e.App == "db" {
		return ""
	}
	return e.Container + "-on-" + e.Network
}

// Query returns the name that a program passes to its resolver for a probe.
func (p Probe) Query() string {
	switch {
	case p.Path == Named:
		return OutsideName
	case p.Path == Bare:
		return p.Name
	case p.Path == Own:
		return Container{Name: p.Name}.Hostname()
	case p.Path == Alias:
		return Endpoint{Container: p.Name, Network: p.Network}.Alias()
	case p.Path == Tasks:
		return "tasks." + p.Name + "." + p.Network
	case p.Network == Gateway && p.IPv6:
		return p.Name + "." + Gateway + "6"
	}
	return p.Name + "." + p.Network
}

// Connection returns the probe that a program sends after a lookup has given it the address of a container or a VIP on a network.
func (w *World) Connection(lookup Probe, name, network string) Probe {
	lookup.Target = Target{Path: Direct, Name: name, Network: network}
	if w.Service(name).Name != "" {
		lookup.Path = VIP
	}
	return lookup
}

// nameTargets returns the names that containers look up, including those that nothing has.
func (w *World) nameTargets() (out []Target) {
	for _, c := range w.Containers {
		out = append(out, Target{Path: Bare, Name: c.Name}, Target{Path: Own, Name: c.Name}, Target{Path: Lookup, Name: c.Name, Network: Gateway})
	}
	for _, e := range w.Endpoints {
		out = append(out, Target{Path: Lookup, Name: e.Container, Network: e.Network})
		if e.Alias() != "" {
			out = append(out, Target{Path: Alias, Name: e.Container, Network: e.Network})
		}
	}
	for _, s := range w.Services {
		out = append(out, Target{Path: Bare, Name: s.Name}, Target{Path: Lookup, Name: s.Name, Network: s.Network}, Target{Path: Tasks, Name: s.Name, Network: s.Network})
	}
	for _, name := range w.removed {
		out = append(out, Target{Path: Bare, Name: name})
	}
	return out
}

// networksOf returns the names of a container's networks that have a family, in the order in which it resolves names.
func (w *World) networksOf(container string, ipv6 bool) (out []string) {
	for _, e := range w.EndpointsOf(container) {
		if !ipv6 || w.Network(e.Network).IPv6 {
			out = append(out, e.Network)
		}
	}
	slices.Sort(out)
	return out
}

// resolve is for names, which the daemon answers within a network, whatever the policies are.
func (w *World) resolve(p Probe) Expectation {
	switch {
	case p.Path == Own: // the hosts file needs no daemon
		if networks := w.networksOf(p.Name, p.IPv6); len(networks) > 0 {
			return Expectation{May: []string{p.Name}, Must: true, Networks: networks}
		}
		return Expectation{}
	case p.Path == Bare:
		return w.resolveBare(p)
	case p.Network == Gateway:
		return Expectation{}
	}
	out := w.resolveOn(p)
	out.Networks = []string{p.Network}
	return out
}

// resolveBare is for a name without a network. The first of the client's networks that has it answers.
func (w *World) resolveBare(p Probe) Expectation {
	networks := w.networksOf(p.From.Container, p.IPv6)
	if p.Name == p.From.Container && w.Container(p.Name).Runtime == Podman && w.Has(p.From.Host, Stopped) && len(networks) > 0 {
		return Expectation{May: []string{p.Name}, Networks: networks} // podman writes the container's name into its hosts file
	}
	missedChange := slices.ContainsFunc(networks, func(name string) bool { _, changed := w.changed[name]; return changed && w.Network(name).Overlay })
	if missedChange && w.Container(p.Name).Host != p.From.Host {
		return Expectation{Outdated: true}
	}
	for _, network := range networks {
		if w.connected(p.Name, network) || w.Service(p.Name).Network == network {
			p.Path, p.Network = Lookup, network
			out := w.resolve(p)
			out.Outdated = out.Outdated || (!out.Must && len(out.May) > 0) // another network may answer instead
			return out
		}
	}
	return Expectation{Outdated: w.Container(p.From.Container).Runtime == Docker} // the host's DNS server has all networks
}

// resolveOn is for a name on the probe's network.
func (w *World) resolveOn(p Probe) Expectation {
	n, own := w.Network(p.Network), w.connected(p.From.Container, p.Network)
	// Docker forwards to the host's DNS server, which has all networks. On an internal network, or without the daemon, it knows only its own.
	if w.Container(p.From.Container).Runtime == Docker && (!own || n.Internal || w.Has(p.From.Host, Stopped)) {
		out := w.lookup(p)
		if !own { // a VIP would not work, so a service has the addresses of its backends
			out.May = append(out.May, w.tasks(p).May...)
		}
		out.Must, out.Outdated = false, out.Outdated || (w.Service(p.Name).Name != "" && w.Outage.Host != 0)
		return out
	}
	if !own || (p.IPv6 && !n.IPv6) || w.Has(p.From.Host, Stopped) {
		return Expectation{}
	}
	return w.lookup(p)
}

func (w *World) lookup(p Probe) Expectation {
	if p.Path == Tasks {
		return w.tasks(p)
	}
	return Expectation{May: []string{p.Name}, Must: !w.stale(p.Network, p.From.Host) && w.Linked(p.From.Host, w.Container(p.Name).Host)}
}

// tasks is for the names of a service's backends: those that the host reaches, or all if it reaches none.
func (w *World) tasks(p Probe) Expectation {
	out := w.balance(p, p.From.Host, func(backend string) (Expectation, bool) { return judged(backend, true), true })
	if len(out.May) == 0 {
		for _, b := range w.Backends(p.Name) {
			out.May = append(out.May, b.Container)
		}
	}
	out.Outdated = w.changed[p.Network] && w.stale(p.Network, p.From.Host)
	return out
}
