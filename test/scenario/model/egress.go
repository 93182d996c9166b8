package model

import (
	"slices"
	"strings"
)

// The one name outside has the address of the Stranger.
const (
	OutsideName = "files.example.org"
	Wildcard    = "*.example.org"
)

// Destination is what an egress policy allows: a selector, "service:NAME", an address range by its name, Wildcard or "all".
type Destination struct {
	To string
	// Ports is empty for all.
	Ports string
}

// confining returns the egress policies that are enforced for the source of a probe, from all its networks.
func (w *World) confining(p Probe) (out []Policy) {
	for _, e := range w.EndpointsOf(p.From.Container) {
		out = append(out, where(w.matching(e.Container, e.Network), func(one Policy) bool { return one.Egress && !one.Audit })...)
	}
	return out
}

// permits reports whether the source of a probe has no egress policy, or one with a destination that fits.
func (w *World) permits(p Probe, fits func(Policy, Destination) bool) bool {
	all := w.confining(p)
	return len(all) == 0 || slices.ContainsFunc(all, func(one Policy) bool {
		return slices.ContainsFunc(one.Allow, func(d Destination) bool { return (d.To == "all" && covers(d, p)) || fits(one, d) })
	})
}

// covers reports whether a destination has the port of a probe, which is 80 unless it is published.
func covers(d Destination, p Probe) bool {
	return d.Ports == "" || (p.Port == 0 && d.Ports == "80/"+p.Protocol())
}

// leaves reports whether a probe may go to an address in a range.
func (w *World) leaves(p Probe, in string) bool {
	return w.permits(p, func(_ Policy, d Destination) bool { return d.To == in && covers(d, p) })
}

// leavesFor reports whether a probe may go to a container on the probe's network.
func (w *World) leavesFor(p Probe, container string) bool {
	e := w.endpoint(container, p.Network)
	return w.leaves(p, Private) || w.permits(p, func(one Policy, d Destination) bool {
		service, is := strings.CutPrefix(d.To, "service:")
		applies := one.Network == p.Network && covers(d, p)
		return applies && (d.To == "app="+e.App || (is && service == e.Service))
	})
}

// named is for OutsideName. Without the daemon, its address stays open only for a while.
func (w *World) named(p Probe) Expectation {
	byAddress, byName := w.leaves(p, Stranger), w.leaves(p, Wildcard)
	resolves := w.permits(p, func(_ Policy, d Destination) bool { return d.To == Wildcard || d.To == "all" })
	out, serves := judged(string(Egress), byAddress || byName), !w.Has(p.From.Host, Stopped)
	out.Must, out.Resolves, out.Refused = byAddress || (byName && serves), resolves && serves, !resolves
	return out
}

func (g *generator) egressPolicy(p Policy) Policy {
	p.Egress, p.Audit = true, g.percent(10)
	for range pick(g, 0, 1, 2, 2, 3, 4) {
		d := Destination{pick(g, "app=web", "app=db", Wildcard, Wildcard, Office, LAN, Private, "all", "service"), pick(g, "", "", "80/tcp", "80/udp", "81-90/tcp")}
		if d.To == "service" {
			d.To = "service:" + pick(g, append(where(g.world.Services, func(s Service) bool { return s.Network == p.Network }), Service{Name: "absent"})...).Name
		}
		p.Allow = append(p.Allow, d)
	}
	return p
}
