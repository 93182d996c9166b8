package scenario

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/scenario/model"
)

// knownFailure is a fault of the product that is not fixed yet.
type knownFailure struct {
	name string
	// Generated scenarios leave out these aspects of the probes that it affects.
	aspects []aspect
	affects func(*model.World, model.Probe) bool
	// The reproduction must fail in its last step, at the probe.
	hosts int
	steps []model.Step
	probe model.Probe
}

var (
	delivery  = []aspect{small, large, longLived, why}
	clearNet  = model.Network{Name: "app", Host: 1, Overlay: true}
	secretNet = model.Network{Name: "app", Host: 1, Overlay: true, Encrypted: true}
	web       = model.Service{Name: "web", Network: "app", Host: 1, Port: 8080}
	webAtOne  = model.Target{Path: model.Ingress, Name: "web", Network: "app", Host: 1, Port: 8080}
)

// backend starts a backend of the service web. Its label "app" is its name.
func backend(name string, host int) model.Start {
	return model.Start{
		Container: model.Container{Name: name, Host: host},
		Endpoints: []model.Endpoint{{Container: name, Network: "app", App: name, Service: "web"}},
	}
}

// anyReceiver reports whether the probe's container, or one of its service's backends, fits.
func anyReceiver(w *model.World, p model.Probe, fits func(model.Container) bool) bool {
	if c := w.Container(p.Name); c.Name != "" {
		return fits(c)
	}
	return p.Name != "" && slices.ContainsFunc(w.Backends(p.Name), func(e model.Endpoint) bool { return fits(w.Container(e.Container)) })
}

var knownFailures = []knownFailure{
	{
		name: "no hairpin NAT on the gateway network", aspects: delivery,
		affects: func(w *model.World, p model.Probe) bool {
			return p.Host == p.From.Host && w.DefaultRoute(p.From.Container, p.IPv6) == model.Gateway && anyReceiver(w, p, func(c model.Container) bool {
				return c.Host == p.Host && w.Entry(p, c.Name) == model.Gateway && w.DefaultRoute(c.Name, true) == w.DefaultRoute(p.From.Container, true)
			})
		},
		hosts: 1, steps: []model.Step{clearNet, web, backend("a", 1)},
		probe: model.Probe{From: model.Source{Container: "a", Host: 1}, Target: webAtOne},
	},
	{
		name: "ingress does not lead back to the host of the client", aspects: delivery,
		affects: func(w *model.World, p model.Probe) bool {
			return p.Path == model.Ingress && p.Host != p.From.Host && anyReceiver(w, p, func(c model.Container) bool { return c.Host == p.From.Host })
		},
		hosts: 2, steps: []model.Step{clearNet, web, backend("a", 2)},
		probe: model.Probe{From: model.Source{Host: 2}, Target: webAtOne},
	},
	{
		name: "encrypted ingress drops large datagrams", aspects: []aspect{large},
		affects: func(w *model.World, p model.Probe) bool {
			return p.Path == model.Ingress && p.UDP && w.Network(p.Network).Encrypted && anyReceiver(w, p, func(c model.Container) bool { return c.Host != p.Host })
		},
		hosts: 2, steps: []model.Step{secretNet, web, backend("a", 2)},
		probe: model.Probe{From: model.Source{Outside: model.Office}, Target: webAtOne, UDP: true},
	},
}

func (k knownFailure) covers(w *model.World, p model.Probe, a aspect) bool {
	return slices.Contains(k.aspects, a) && k.affects(w, p)
}

func (l *lab) excused(p model.Probe, a aspect) bool {
	return slices.ContainsFunc(knownFailures, func(k knownFailure) bool { return k.name != l.reproduces.name && k.covers(l.world, p, a) })
}

// keepsHolding replaces converge in a reproduction. A fix must make the check hold within a few seconds and from then on: some
// faults set in only when a host notices that it has no quorum.
func (l *lab) keepsHolding(p model.Probe, a aspect, check func(timeout time.Duration) error) error {
	const grace = 4 * time.Second
	for start := time.Now(); time.Since(start) < 2*l.patience; time.Sleep(time.Second / 2) {
		due := time.Since(start) > grace
		if err := check(2 * time.Second); err != nil && due {
			return &mismatch{p, a, err}
		}
	}
	return nil
}

func TestKnownFailures(t *testing.T) {
	t.Parallel()
	common := newOptions(t)
	subtests(t, knownFailures, func(k knownFailure) string { return k.name }, func(t *testing.T, k knownFailure) {
		o := common
		o.only, o.spread, o.reproduces = []model.Probe{k.probe}, 24, k
		f := play(t.Context(), model.Scenario{Hosts: make([]model.Host, k.hosts), Steps: k.steps}, o)
		if f == nil {
			t.Fatal("this no longer fails: remove it from knownFailures")
		}
		if m, is := errors.AsType[*mismatch](f.cause); !is || !slices.Contains(k.aspects, m.aspect) || f.step != len(k.steps)-1 {
			t.Fatalf("it fails in another way: %s", f)
		}
		t.Log("known failure:", f.cause)
	})
}
