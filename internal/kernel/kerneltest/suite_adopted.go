package kerneltest

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// foreignLinks creates unmarked links on the host, as a plugin would.
func (w *world) foreignLinks(names ...string) {
	w.Helper()
	if fake, ok := w.host.(*Fake); ok {
		for _, name := range names {
			fake.Plant("", netstate.Link{Name: name, Kind: netstate.Dummy, MTU: 1400})
		}
		return
	}
	foreignPairs(w.T, w.host, names...)
}

// adopting returns the desired state of an endpoint that adopts a link created by another program.
func adopting(id, namespace, name, source string, addresses ...string) netstate.Part {
	p := netstate.Part{
		Owner: "endpoint/" + id, Namespace: namespace,
		Links: []netstate.Link{{Name: name, Kind: netstate.Adopted, Source: source}, {Name: "lo", Kind: netstate.Existing}},
	}
	for _, a := range addresses {
		p.Addrs = append(p.Addrs, netstate.Addr{Link: name, Prefix: netip.MustParsePrefix(a)})
	}
	return p
}

// linkOwners maps the name of each link in a namespace to its netstate.Part.Owner.
func (w *world) linkOwners(namespace string) map[string]string {
	owners := make(map[string]string)
	for _, p := range w.observe(namespace) {
		if p.Namespace != namespace {
			continue
		}
		for _, l := range p.Links {
			owners[l.Name] = p.Owner
		}
	}
	return owners
}

func testAdoptedLink(t *testing.T, w *world) {
	ns := w.namespace("one")
	w.foreignLinks("made0", "made1")
	wanted := []netstate.Part{adopting("1", ns, "eth0", "made0", "192.0.2.7/24"), adopting("2", ns, "wan", "made1", "2001:db8::7/64")}
	wanted[0].Routes = []netstate.Route{{Destination: netip.MustParsePrefix("0.0.0.0/0"), Gateway: netip.MustParseAddr("192.0.2.1"), Link: "eth0"}}
	for range 2 {
		for _, c := range netstate.Diff(nil, wanted) {
			w.apply(netstate.Changes{c})
			w.apply(netstate.Changes{c})
		}
		w.wantParts(wanted, ns)
		if owners := w.linkOwners(""); len(owners) > 3 {
			w.Errorf("on the host while both are adopted: %v", owners)
		}
		w.lead(wanted, nil)
		w.lead(wanted, nil)
		owners := w.linkOwners("")
		for _, name := range []string{"made0", "made1"} {
			if owner, ok := owners[name]; !ok || owner != "" {
				w.Errorf("link %q is back: %v, of %q; want no owner", name, ok, owner)
			}
		}
		if owners := w.linkOwners(ns); len(owners) != 1 {
			w.Errorf("left in the container: %v", owners)
		}
	}

	bridge := bridgePart("br0", "192.0.2.1/24")
	w.lead(nil, []netstate.Part{bridge})
	for source, want := range map[string]cnm.Kind{"lo": cnm.Forbidden, "br0": cnm.Forbidden, "none0": cnm.NotFound} {
		err := w.host.Apply(w.Context(), netstate.Diff(nil, []netstate.Part{adopting("3", ns, "eth0", source)}))
		if !errors.Is(err, want) {
			w.Errorf("adopting %q: %v; want kind %q", source, err, want)
		}
	}
	w.lead([]netstate.Part{bridge}, nil)
}
