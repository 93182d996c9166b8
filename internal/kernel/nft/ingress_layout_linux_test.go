package nft

import (
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
)

// A backend that stops is refusing connections until the table has changed, so that change must not build the layout again.
func TestIngressLayoutIsReused(t *testing.T) {
	i, f := Ingress{Table: "ingress"}, families()[0]
	want := netstate.Ingress{Mask: 0xff00, MTU: 1400, Links: []string{"tunnel"}, Ports: []netstate.IngressPort{{Protocol: netstate.TCP, Port: 80}}}
	want.Hosts = []netstate.IngressHost{{Number: 1}}
	first := i.layout(f, &want)
	want.Ports[0].IPv4, want.Hosts = make([]netstate.IngressSlot, netstate.IngressSlots), []netstate.IngressHost{{Number: 2}}
	if i.layout(f, &want).table != first.table {
		t.Error("other backends: the layout was built again")
	}
	for name, change := range map[string]func(*netstate.Ingress){
		"backend MTU": func(w *netstate.Ingress) { w.BackendMTU = 1300 },
		"MTU":         func(w *netstate.Ingress) { w.MTU = 1300 },
		"mask":        func(w *netstate.Ingress) { w.Mask = 0xff0000 },
		"links":       func(w *netstate.Ingress) { w.Links = []string{"other"} },
		"hosts":       func(w *netstate.Ingress) { w.Hosts = []netstate.IngressHost{{Number: 8}} },
		"affinity":    func(w *netstate.Ingress) { w.Ports = []netstate.IngressPort{{Affinity: true}} },
		"floating": func(w *netstate.Ingress) {
			w.Ports = []netstate.IngressPort{{Floating: netip.MustParseAddr("192.0.2.9")}}
		},
	} {
		changed := want
		change(&changed)
		if i.layout(f, &want).layout.mark() == i.layout(f, &changed).layout.mark() {
			t.Errorf("other %s: the layout is the same", name)
		}
	}
}
