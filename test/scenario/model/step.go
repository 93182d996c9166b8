package model

import "slices"

// Step is a command or an event. A Network, Service, Policy or Endpoint is the step that creates it.
type Step interface {
	// apply changes the world, and reports false if the step is not possible.
	apply(*World) bool
}

type (
	// Start creates a container with its endpoints.
	Start struct {
		Container
		Endpoints []Endpoint
	}
	// Apply creates networks, and objects in them, from one file.
	Apply struct {
		File    string
		Host    int
		Objects []Step
	}
	// Remove removes what a step created.
	Remove struct{ Step }
	// Restart restarts a daemon, after SIGTERM or SIGKILL.
	Restart struct {
		Host int
		Kill bool
	}
	// Reboot reboots a host, or all if Host is zero, and starts their containers again.
	Reboot struct {
		Host      int
		PowerLoss bool
	}
	// Flush is "nft flush ruleset" on a host.
	Flush struct{ Host int }
	// Outage starts a fault.
	Outage struct {
		Host  int
		Fault Fault
	}
	// Recover ends the outage.
	Recover struct{}
	// Flood has a container open connections to the Office until its host's ConnectionLimit stops it, and close them again.
	Flood struct{ Container string }
	// Recreate has a runtime stop a container and replace it with one of the same name, which gets the same overlay addresses.
	Recreate struct{ Container string }
)

// editable reports whether a host can change a network now.
func (w *World) editable(n Network, host int) bool {
	return n.On(host) && w.Outage.Host != host && (!n.Overlay || w.Quorum(host))
}

// editPolicy is editable for a policy. While a disk hangs it allows one change on overlay networks, so that the host has
// either the policies before it or those after it.
func (w *World) editPolicy(n Network, host int) bool {
	again := false
	if n.Overlay && w.Outage.Fault == DiskHangs {
		again, w.policyChanged = w.policyChanged, true
	}
	return !again && w.editable(n, host)
}

// note records a change that the host with the outage does not learn of.
func (w *World) note(network string, released bool) {
	if w.changed != nil {
		w.changed[network] = w.changed[network] || released
	}
}

// reroute follows a change of a container's endpoints.
func (w *World) reroute(container string, released bool) {
	c := &w.Containers[slices.IndexFunc(w.Containers, func(c Container) bool { return c.Name == container })]
	for _, e := range w.EndpointsOf(container) {
		w.note(e.Network, released)
		c.gateway6 = c.gateway6 || w.Network(e.Network).IPv6
	}
	c.gateway6 = c.gateway6 && w.DefaultRoute(container, false) == Gateway && c.Runtime != Docker
}

func (n Network) apply(w *World) bool {
	w.Networks = append(w.Networks, n)
	w.note(n.Name, false)
	return w.editable(n, n.Host) && (!n.Overlay || n.Encrypted || !w.crossesNAT())
}

func (s Service) apply(w *World) bool {
	w.Services = append(w.Services, s)
	w.note(s.Network, false)
	return w.editable(w.Network(s.Network), s.Host)
}

func (p Policy) apply(w *World) bool {
	n := w.Network(p.Network)
	for _, from := range p.From {
		if name, is := namedNetwork(from); is && (!w.Network(name).On(p.Host) || (n.Overlay && !w.Network(name).Overlay)) {
			return false
		}
	}
	w.Policies = append(w.Policies, p)
	return w.editPolicy(n, p.Host)
}

func (e Endpoint) apply(w *World) bool {
	c, n := w.Container(e.Container), w.Network(e.Network)
	possible := w.editable(n, c.Host) || (e.Spare && n.Overlay && w.Outage.Host != c.Host)
	possible = possible && (c.Runtime == NoRuntime || len(w.EndpointsOf(c.Name)) == 0)
	if c.Name == "" || !possible || w.connected(e.Container, e.Network) || w.Service(e.Service).Name != e.Service {
		return false
	}
	w.Endpoints = append(w.Endpoints, e)
	w.reroute(e.Container, false)
	return true
}

func (s Start) apply(w *World) bool {
	w.Containers = append(w.Containers, s.Container)
	return w.Outage.Host != s.Host && !slices.ContainsFunc(s.Endpoints, func(e Endpoint) bool { return !e.apply(w) })
}

func (a Apply) apply(w *World) bool {
	return !slices.ContainsFunc(a.Objects, func(s Step) bool { return !s.apply(w) })
}

func drop[T any](all *[]T, is func(T) bool) (found bool) {
	before := len(*all)
	*all = slices.DeleteFunc(*all, is)
	return len(*all) < before
}

func (r Remove) apply(w *World) bool {
	switch o := r.Step.(type) {
	case Policy:
		return w.editPolicy(w.Network(o.Network), o.Host) && drop(&w.Policies, func(p Policy) bool { return p.Name == o.Name })
	case Service:
		w.note(o.Network, true)
		w.removed = append(w.removed, o.Name)
		return w.editable(w.Network(o.Network), o.Host) && len(w.Backends(o.Name)) == 0 && drop(&w.Services, func(s Service) bool { return s == o })
	case Network:
		return w.removeNetwork(o)
	case Endpoint:
		return w.Container(o.Container).Runtime == NoRuntime && w.disconnect(o)
	case Start:
		w.removed = append(w.removed, o.Name)
		for _, e := range w.EndpointsOf(o.Name) {
			w.disconnect(e)
		}
		return w.Outage.Host != o.Host && drop(&w.Containers, func(c Container) bool { return c.Name == o.Name })
	case Apply:
		for _, s := range slices.Backward(o.Objects) {
			if !(Remove{s}).apply(w) {
				return false
			}
		}
		return true
	}
	return false
}

func (w *World) removeNetwork(n Network) bool {
	drop(&w.Policies, func(p Policy) bool { return p.Network == n.Name })
	used := slices.ContainsFunc(w.Endpoints, func(e Endpoint) bool { return e.Network == n.Name }) ||
		slices.ContainsFunc(w.Services, func(s Service) bool { return s.Network == n.Name })
	return !used && w.editable(n, n.Host) && drop(&w.Networks, func(other Network) bool { return other == n })
}

// disconnect needs no quorum.
func (w *World) disconnect(e Endpoint) bool {
	if w.Outage.Host == w.Container(e.Container).Host || !drop(&w.Endpoints, func(other Endpoint) bool { return other == e }) {
		return false
	}
	w.note(e.Network, true)
	w.reroute(e.Container, true)
	return true
}

func (Restart) apply(w *World) bool { return w.Outage.Host == 0 }

// Docker does not restore its own rules.
func (f Flush) apply(w *World) bool {
	return !w.Has(f.Host, Stopped) && !w.Has(f.Host, PoweredOff) && !w.Has(f.Host, DiskHangs) && w.Hosts[f.Host-1].Runtime != Docker
}

func (r Reboot) apply(w *World) bool {
	for i, c := range w.Containers {
		if r.Host != 0 && c.Host != r.Host {
			continue
		}
		w.Containers[i].gateway6 = false
		w.reroute(c.Name, false)
		for j, e := range w.Endpoints {
			if e.Container == c.Name {
				w.Endpoints[j].File = "" // commands connect it again
			}
		}
	}
	return w.Outage.Host == 0
}

func (o Outage) apply(w *World) bool {
	enoughHosts := len(w.Hosts) > 1 || o.Fault == Stopped
	possible := w.Outage.Host == 0 && enoughHosts && (o.Fault != DiskHangs || w.Hosts[o.Host-1].Disk)
	w.Outage, w.lastKnown, w.changed = o, slices.Clone(w.Policies), make(map[string]bool)
	return possible
}

func (Recover) apply(w *World) bool {
	was := w.Outage
	w.Outage, w.lastKnown, w.changed, w.policyChanged = Outage{}, nil, nil, false
	return was.Host != 0 && (was.Fault != PoweredOff || Reboot{Host: was.Host}.apply(w))
}

func (f Flood) apply(w *World) bool {
	c := w.Container(f.Container)
	return c.Name != "" && w.Hosts[c.Host-1].ConnectionLimit > 0 && w.Outage.Host != c.Host
}

func (r Recreate) apply(w *World) bool {
	return w.Container(r.Container).Runtime != NoRuntime && w.Outage.Host == 0
}
