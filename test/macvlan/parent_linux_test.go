package macvlan_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func awaitFar(t *testing.T, sb libnetwork.Sandbox, after string) {
	t.Helper()
	for range kerneltest.Poll(kerneltest.Limit) {
		if kerneltest.PingWithin(sb.Key(), netip.MustParseAddr(fixture.FarIPv4), 200*time.Millisecond) == nil {
			return
		}
	}
	t.Fatalf("after %s, container %s does not reach the far machine", after, sb.ContainerID())
}

// parentReturns deletes a network's parent link and creates it again, once with a restart of the engine in between. The
// containers must get their interfaces back.
func parentReturns(t *testing.T, driver string) {
	w := fixture.NewWire(t)
	c := w.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork(driver, "lan", "", fixture.OnWire("parent=phys0")...))
	a, ep := fixture.Place(t, c, n, "a")
	address := fixture.Address(ep)
	fixture.OK(t, kerneltest.DeleteLink(w.Host, "phys0"))
	w.Plug(t)
	awaitFar(t, a, "the parent's return")
	fixture.OK(t, kerneltest.Ping(w.Far, address))

	fixture.OK(t, kerneltest.DeleteLink(w.Host, "phys0"))
	c.Stop()
	c = w.Open(t)
	w.Plug(t)
	awaitFar(t, a, "a restart without the parent")
	fixture.Empty(t, c)
}

func TestMacvlanParentReturns(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	parentReturns(t, "macvlan")
}

func TestIPvlanParentReturns(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureIPvlan)
	parentReturns(t, "ipvlan")
}

func TestVLANParentReturns(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureVLAN, kerneltest.FeatureMacvlan)
	const tag = "ip link add tagged up link eth0 type vlan id 10; ip address flush dev eth0; ip address add " + fixture.FarIPv4 + "/24 dev tagged"
	w := fixture.NewWire(t)
	fixture.Run(t, w.Far, "sh", "-ec", tag)
	c := w.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", "lan", "", fixture.OnWire("parent=phys0.10")...))
	a, _ := fixture.Place(t, c, n, "a")
	fixture.OK(t, kerneltest.DeleteLink(w.Host, "phys0.10"))
	awaitFar(t, a, "the deletion of the VLAN")
	fixture.OK(t, kerneltest.DeleteLink(w.Host, "phys0"))
	w.Plug(t)
	fixture.Run(t, w.Far, "sh", "-ec", tag)
	awaitFar(t, a, "the return of the VLAN's own parent")
	fixture.Empty(t, c)
}
