package wireguard_test

import (
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/wireguard"
	"github.com/docker/libnetwork/internal/netstate"
)

func TestSteer(t *testing.T) {
	kerneltest.NeedWireGuard(t)
	steer(t)
}

func TestSteerKernel(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureWireGuard)
	steer(t)
}

// steer has a link reach another through a loopback endpoint that only Steer gives it, and that Set then leaves alone.
func steer(t *testing.T) {
	ctx, host := t.Context(), kerneltest.NewHost(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(host.Apply(ctx, netstate.Diff(nil, []netstate.Part{{Owner: "parent/wg-1", Links: []netstate.Link{
		{Name: "wg-8", Kind: netstate.WireGuard, MTU: 1400}, {Name: "wg-9", Kind: netstate.WireGuard, MTU: 1400},
	}}})))
	one, onePublic := newKey(t)
	two, twoPublic := newKey(t)
	wrong, right := netip.MustParseAddrPort("192.0.2.1:7"), netip.MustParseAddrPort("127.0.0.1:4786")
	e := wireguard.New(host.Ports().Do)
	must(e.Set(ctx, netstate.Encryption{Link: "wg-9", Key: two, Port: 4786, Peers: []netstate.WireGuardPeer{{Key: onePublic, Endpoint: wrong}}}))
	set := func(steered bool) {
		must(e.Set(ctx, netstate.Encryption{Link: "wg-8", Key: one, Port: 4787, Peers: []netstate.WireGuardPeer{{Key: twoPublic, Endpoint: wrong, Steered: steered}}}))
	}
	change := func(course netstate.Course) (before netstate.Session) {
		must(e.Steer(ctx, "wg-8", func(_ netstate.PublicKey, s netstate.Session) netstate.Course { before = s; return course }))
		return before
	}
	set(true)
	change(netstate.Course{Endpoint: right, Restart: true})
	for range kerneltest.Poll(kerneltest.Limit) {
		if change(netstate.Course{}).Met {
			break
		}
	}
	set(true)
	if change(netstate.Course{}) != (netstate.Session{Endpoint: right, Met: true}) {
		t.Errorf("a steered peer is %+v", change(netstate.Course{}))
	}
	set(false)
	if change(netstate.Course{}).Endpoint != wrong {
		t.Errorf("a peer that is no longer steered is %+v", change(netstate.Course{}))
	}
}
