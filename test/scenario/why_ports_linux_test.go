package scenario

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/test/scenario/model"
)

// visitorProbes returns a TCP probe from each outside client to every published port, at every host's address, whether or not
// that host publishes the port.
func (l *lab) visitorProbes() []model.Probe {
	found := make(map[model.Probe]bool)
	for p := range l.expected {
		if p.From.Host != 0 || p.Host == 0 || p.UDP {
			continue
		}
		for _, h := range l.hosts {
			elsewhere := p
			elsewhere.Host = h.number
			found[elsewhere] = true
		}
	}
	return slices.SortedFunc(maps.Keys(found), func(a, b model.Probe) int { return cmp.Compare(a.String(), b.String()) })
}

// checkWhyEverywhere asks each host about each of visitorProbes, and compares the answers with a real connection.
func (l *lab) checkWhyEverywhere() error {
	if l.only != nil || len(l.outdated) > 0 {
		return nil
	}

	for _, p := range l.visitorProbes() {
		want, published := l.expected[p]
		// The userland proxy accepts a connection before it knows whether a container does, so only an echo counts.
		err := l.converge(p, whyAfar, func(timeout time.Duration) error {
			if !want.Must {
				timeout = silence
			}
			arrives := l.send(l.route(p), l.ticket(func(string) {}), ticketSize, timeout) == nil
			if published && !want.Must && len(want.May) > 0 {
				return nil // only some backends allow the client
			}
			return allOf(l.hosts, func(h *host) error { return l.askAboutPort(h, p, arrives) })
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// askAboutPort returns an error unless a host's answer about a probe agrees with whether the probe arrives. The host may fail to
// know only if it says where to ask, and only for one of the reasons of mayReferElsewhere.
func (l *lab) askAboutPort(h *host, p model.Probe, arrives bool) error {
	if h.server.Dnet == nil {
		return nil
	}

	r := l.route(p)
	q := httpapi.Question{From: r.source.String(), To: r.to.Addr().String(), Port: p.Port, Protocol: p.Protocol()}
	e, err := h.api.Why(l.ctx, q)
	switch {
	case err != nil:
		return fmt.Errorf("%s$ dnet why %s %s: %w", h, q.From, r.to, err)
	case e.Outcome != httpapi.OutcomeUnknown && (e.Outcome == httpapi.OutcomeArrives) == arrives:
		return nil
	case e.Outcome == httpapi.OutcomeUnknown && strings.Contains(e.Next, "run: dnet why") && l.mayReferElsewhere(h, p):
		return nil
	}

	var steps []string
	for _, s := range e.Steps {
		steps = append(steps, s.Where+": "+s.What)
	}
	return fmt.Errorf("a real connection arrives: %t; %s$ dnet why %s %s says %q:\n\t%s", arrives, h, q.From, r.to, e.Outcome, strings.Join(steps, "\n\t"))
}

// mayReferElsewhere reports whether a host cannot have a probe traced: the address is that of a NAT router, or the port belongs to
// another host's container that is on no cluster network.
func (l *lab) mayReferElsewhere(h *host, p model.Probe) bool {
	site := l.host(p.Host).Site
	if site != model.OnLAN && (site != model.CloudNAT || p.IPv6) {
		return true
	}

	onOverlay := func(e model.Endpoint) bool { return l.world.Network(e.Network).Overlay }
	return h.number != p.Host && p.Path == model.Published && !slices.ContainsFunc(l.world.EndpointsOf(p.Name), onOverlay)
}
