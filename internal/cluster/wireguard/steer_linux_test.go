package wireguard_test

import (
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/wireguard"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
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
	one, two := cluster.PrivateKey{1: 1, 31: 64}, cluster.PrivateKey{1: 2, 31: 64}
	wrong, right := netip.MustParseAddrPort("192.0.2.1:7"), netip.MustParseAddrPort("127.0.0.1:4786")
	e := wireguard.New(host.Ports())
	must(e.Set(ctx, cluster.Encryption{Link: "wg-9", Key: two, Port: 4786, Peers: []cluster.Peer{{Key: one.Public(), Endpoint: wrong}}}))
	set := func(steered bool) {
		must(e.Set(ctx, cluster.Encryption{Link: "wg-8", Key: one, Port: 4787, Peers: []cluster.Peer{{Key: two.Public(), Endpoint: wrong, Steered: steered}}}))
	}
	change := func(course cluster.Course) (before cluster.Session) {
		must(e.Steer(ctx, "wg-8", func(_ cluster.PublicKey, s cluster.Session) cluster.Course { before = s; return course }))
		return before
	}
	set(true)
	change(cluster.Course{Endpoint: right, Restart: true})
	for range kerneltest.Poll(kerneltest.Limit) {
		if change(cluster.Course{}).Met {
			break
		}
	}
	if set(true); change(cluster.Course{}) != (cluster.Session{Endpoint: right, Met: true}) {
		t.Errorf("a steered peer is %+v", change(cluster.Course{}))
	}
	if set(false); change(cluster.Course{}).Endpoint != wrong {
		t.Errorf("a peer that is no longer steered is %+v", change(cluster.Course{}))
	}
}
