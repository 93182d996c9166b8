package overlay_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

func clusterOf(c libnetwork.NetworkController) engine.Cluster {
	return c.(interface{ Cluster() engine.Cluster }).Cluster()
}

// encryptingLinks returns those of a host, of which there must be one.
func encryptingLinks(t *testing.T, host string) (names []string) {
	t.Helper()
	for line := range strings.Lines(fixture.Run(t, host, "ip", "-o", "link")) {
		if name := strings.Fields(line)[1]; strings.HasPrefix(name, "wg-") {
			names = append(names, strings.TrimSuffix(name, ":"))
		}
	}
	if len(names) == 0 {
		t.Fatal("the host has no link that encrypts")
	}
	return names
}

// rotate has all hosts replace their keys, and waits until the old ones are gone.
func rotate(t *testing.T, asked libnetwork.NetworkController) {
	t.Helper()
	begin := time.Now()
	number := fixture.Must[int](t)(clusterOf(asked).RotateKeys(t.Context()))
	wantRotated(t, asked, number)
	t.Logf("rotation %d took %v", number, time.Since(begin).Round(time.Millisecond))
}

// rotationLimit covers the steps of a rotation on two hosts, each of which waits for the other host.
var rotationLimit = 2 * kerneltest.Limit

// wantRotated waits until hosts have new keys and no old ones: those that are named, or all.
func wantRotated(t *testing.T, asked libnetwork.NetworkController, number int, hosts ...string) {
	t.Helper()
	for end := time.Now().Add(rotationLimit); ; time.Sleep(100 * time.Millisecond) {
		var left string
		for _, h := range fixture.Must[[]engine.ClusterHost](t)(clusterOf(asked).Hosts(t.Context())) {
			if (len(hosts) == 0 || slices.Contains(hosts, h.ID)) && (h.Rotation < number || len(h.Keys) != 1) {
				left += fmt.Sprintf(" %s: rotation %d of %d, %d keys, waits for %q;", h.ID[:12], h.Rotation, number, len(h.Keys), h.Waits)
			}
		}
		if left == "" {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("keys are not replaced:%s", left)
		}
	}
}

// TestKeysChange: while containers ping each other, all hosts replace their keys, and no packet is lost or in clear.
func TestKeysChange(t *testing.T) {
	kerneltest.NeedWireGuard(t)
	keysChange(t)
}

// TestKeysChangeByKernel is the same where the kernel encrypts.
func TestKeysChangeByKernel(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureWireGuard)
	keysChange(t)
}

func keysChange(t *testing.T) {
	t.Helper()
	h := fixture.NewHosts(t, 2)
	h.Etcd = storeserver.Etcd(t, nil)
	addresses, wire := h.Underlay(), tapWires(h)
	near, far := h.Open(0, config.OptionDiscoveryAddress(addresses[0])), h.Open(1, config.OptionDiscoveryAddress(addresses[1]))
	web := fixture.Must[libnetwork.Network](t)(near.NewNetwork("overlay", "web", "", encrypted()))
	one, first := fixture.Place(t, near, web, "one")
	two, second := fixture.Place(t, far, h.Network(far, "web"), "two")
	fixture.Eventually(t, "the containers reach each other", func() bool { return reaches(one, fixture.Address(second)) && reaches(two, fixture.Address(first)) })

	there, back := kerneltest.StartPings(t, one.Key(), fixture.Address(second), secret), kerneltest.StartPings(t, two.Key(), fixture.Address(first), secret)
	before := []string{encryptingLinks(t, h.Each[0].Host)[0], encryptingLinks(t, h.Each[1].Host)[0]}
	rotate(t, near)
	rotate(t, far)
	there.WantAll("one way")
	back.WantAll("the other way")
	wire.wantEncrypted(t, secret)
	for i, link := range before {
		if now := encryptingLinks(t, h.Each[i].Host); len(now) != 1 || now[0] == link {
			t.Errorf("host %d encrypts by %q, and did by %q before", i, now, link)
		}
	}
	fixture.Eventually(t, "answers to probes", func() bool { return fixture.PeersUp(near) && fixture.PeersUp(far) })
	fixture.WantNoDifference(t, near)
	fixture.WantNoDifference(t, far)
	for _, sb := range []libnetwork.Sandbox{one, two} {
		fixture.OK(t, sb.Delete())
	}
	// A host that times out on etcd deletes its shared endpoint later.
	fixture.Eventually(t, "the network is deleted", func() bool { return web.Delete() == nil })
}

// TestKeysChangeWithoutHost: a host whose daemon is away, and whose containers go on, is waited for. One that is off is
// not, and finds its way when it is back.
func TestKeysChangeWithoutHost(t *testing.T) {
	kerneltest.NeedWireGuard(t)
	h := fixture.NewHosts(t, 2)
	h.Etcd = storeserver.Etcd(t, nil)
	addresses := h.Underlay()
	open := func(i int) libnetwork.NetworkController {
		return h.Open(i, config.OptionDiscoveryAddress(addresses[i]))
	}
	near, far := open(0), open(1)
	web := fixture.Must[libnetwork.Network](t)(near.NewNetwork("overlay", "web", "", encrypted()))
	one, _ := fixture.Place(t, near, web, "one")
	two, second := fixture.Place(t, far, h.Network(far, "web"), "two")
	fixture.Eventually(t, "the containers reach each other", func() bool { return reaches(one, fixture.Address(second)) })

	pings := kerneltest.StartPings(t, one.Key(), fixture.Address(second), secret)
	far.Stop()
	number := fixture.Must[int](t)(clusterOf(near).RotateKeys(t.Context()))
	fixture.Eventually(t, "the first host waits for the other one", func() bool {
		return slices.ContainsFunc(fixture.Must[[]engine.ClusterHost](t)(clusterOf(near).Hosts(t.Context())), func(h engine.ClusterHost) bool {
			return h.ID == near.ID() && strings.Contains(h.Waits, "unreachable on UDP port 4786")
		})
	})
	far = open(1)
	wantRotated(t, near, number)
	pings.WantAll("while a daemon was away")

	far.Stop()
	fixture.Run(t, h.Each[1].Host, "ip", "link", "set", "phys0", "down")
	// The link that comes in its place has not met the host.
	link := encryptingLinks(t, h.Each[0].Host)[0]
	fixture.Run(t, h.Each[0].Host, "ip", "link", "delete", link)
	fixture.Eventually(t, "the link is back", func() bool { return strings.Contains(fixture.Run(t, h.Each[0].Host, "ip", "-o", "link"), link) })
	number = fixture.Must[int](t)(clusterOf(near).RotateKeys(t.Context()))
	wantRotated(t, near, number, near.ID())
	fixture.Run(t, h.Each[1].Host, "ip", "link", "set", "phys0", "up")
	far = open(1)
	fixture.Eventually(t, "the host that was off finds its way", func() bool { return reaches(one, fixture.Address(second)) })
	wantRotated(t, near, number)
	fixture.OK(t, one.Delete())
	fixture.OK(t, fixture.Must[libnetwork.Sandbox](t)(far.SandboxByID(two.ID())).Delete())
	fixture.OK(t, web.Delete())
}
