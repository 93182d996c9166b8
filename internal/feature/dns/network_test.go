package dns

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/dns/resolver"
)

// answers returns all that a network's names say about the given names and addresses.
func answers(f *Feature, names []string, addresses int) (out []string) {
	for _, outside := range []bool{false, true} {
		view := resolver.NewView(nil, f.current(f.network("app"), outside))
		for _, name := range names {
			for _, form := range []string{"%s", "%s.app", "tasks.%s", "tasks.%s.app"} {
				found, known := view.Lookup(fmt.Sprintf(form, name))
				slices.SortFunc(found, netip.Addr.Compare)
				out = append(out, fmt.Sprint(outside, fmt.Sprintf(form, name), found, known))
			}
			var targets []string
			for _, target := range view.LookupService("_http._tcp." + name) {
				targets = append(targets, target.Name)
			}
			slices.Sort(targets)
			out = append(out, fmt.Sprint(outside, name, targets))
		}
		for i := range addresses {
			name, _ := view.LookupAddr(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}))
			out = append(out, fmt.Sprint(outside, i, name))
		}
	}
	return out
}

// After any history of containers, services and hosts that go down, the names are those of a fresh start.
func TestUpdatedNamesEqualFreshOnes(t *testing.T) {
	const endpoints = 8
	names := []string{"web", "Web", "web.app", "db", "tasks", "app", "tasks.web"}
	log, random := slog.New(slog.DiscardHandler), rand.New(rand.NewPCG(1, 2))
	learn := func(f *Feature, there *cnm.RemoteEndpoints) {
		f.Core.Learn(&cnm.Change{Elsewhere: []cnm.Pair[cnm.RemoteEndpoints]{{Was: f.Core.View().Elsewhere("app"), Is: there}}})
	}
	start := func() *Feature {
		f := New(Options{Core: core.New(nil, nil, log), Log: log})
		f.Core.Use(f)
		return f
	}
	updated, there := start(), cnm.RemoteEndpoints{NetworkID: "app"}
	for step := range 1000 {
		number := random.IntN(endpoints)
		r := &cnm.RemoteEndpoint{Node: fmt.Sprint(random.IntN(2)), Service: random.IntN(3) == 0, Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, byte(number)})}}
		for range random.IntN(4) {
			r.Names = append(r.Names, names[random.IntN(len(names))])
		}
		if !r.Service && random.IntN(2) == 0 {
			r.Withheld = map[string]string{names[random.IntN(len(names))]: []string{cnm.BackendStopping, cnm.BackendDisabled}[random.IntN(2)]}
		}
		if r.Service && random.IntN(2) == 0 {
			r.ServicePorts = []cnm.ServicePort{{Name: "http", Port: cnm.Port{Protocol: 6, Port: 80}}}
		}
		if r.RoundRobin = r.Service && random.IntN(3) == 0; r.RoundRobin {
			r.Addresses = nil
		}
		if r.DNSRR = !r.Service && random.IntN(3) == 0; r.DNSRR {
			r.MemberOf = names[random.IntN(len(names))]
		}
		there.Endpoints = there.Endpoints.With(fmt.Sprint(number), r)
		if random.IntN(5) == 0 {
			there.Down = map[string]bool{fmt.Sprint(random.IntN(3)): true}
		}
		fresh := start()
		learn(updated, new(there))
		learn(fresh, new(there))
		if got, want := answers(updated, names, endpoints), answers(fresh, names, endpoints); !slices.Equal(got, want) {
			t.Fatalf("step %d: the names are\n%q, want\n%q", step, got, want)
		}
	}
}

// A backend that asks for DNS round robin changes only the answer for its service's name.
func TestBackendAsksForRoundRobin(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	f := New(Options{Core: core.New(nil, nil, log), Log: log})
	f.Core.Use(f)

	there := cnm.RemoteEndpoints{NetworkID: "app"}
	learn := func(number byte, r cnm.RemoteEndpoint) {
		r.Addresses = []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, number})}
		there.Endpoints = there.Endpoints.With(fmt.Sprint(number), &r)
		f.Core.Learn(&cnm.Change{Elsewhere: []cnm.Pair[cnm.RemoteEndpoints]{{Was: f.Core.View().Elsewhere("app"), Is: new(there)}}})
	}
	backend := func(number byte, dnsrr bool, reason string) {
		r := cnm.RemoteEndpoint{Node: "far", Names: []string{fmt.Sprint("web", number), "web"}, MemberOf: "web", DNSRR: dnsrr}
		if reason != "" {
			r.Names = r.Names[:1]
			r.Withheld = map[string]string{"web": reason}
		}
		learn(number, r)
	}
	want := func(name, addresses string) {
		t.Helper()
		found, _ := resolver.NewView(nil, f.current(f.network("app"), false)).Lookup(name)
		slices.SortFunc(found, netip.Addr.Compare)
		if fmt.Sprint(found) != addresses {
			t.Errorf("%s resolves to %v, want %s", name, found, addresses)
		}
	}

	learn(9, cnm.RemoteEndpoint{Node: "far", Names: []string{"web"}, Service: true})
	backend(1, false, "")
	backend(2, false, "")
	want("web", "[10.0.0.9]")

	backend(2, true, "")
	want("web", "[10.0.0.1 10.0.0.2]")
	want("web.app", "[10.0.0.1 10.0.0.2]")

	backend(1, true, cnm.BackendUnchecked)
	want("web", "[10.0.0.2]")

	backend(2, true, cnm.BackendUnchecked)
	want("web", "[10.0.0.1 10.0.0.2]")
	want("tasks.web", "[]")

	backend(1, false, "")
	backend(2, false, "")
	want("web", "[10.0.0.9]")
}
