package remote_test

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

func TestNetworkOfSeveralHosts(t *testing.T) {
	h := fixture.NewHosts(t, 2)
	h.Etcd = storeserver.Etcd(t, nil)
	a, b := h.Open(0), h.Open(1)
	web := fixture.Must[libnetwork.Network](t)(a.NewNetwork("macvlan", "web", "", fixture.GlobalOption("192.0.2.0/24")...))
	if web.Info().Scope() != "global" {
		t.Errorf("scope %q", web.Info().Scope())
	}
	there := h.Network(b, "web")
	if there.ID() != web.ID() {
		t.Errorf("id %q there, %q here", there.ID(), web.ID())
	}
	sbA, epA := fixture.Place(t, a, web, "first")
	sbB, epB := fixture.Place(t, b, there, "second")
	if fixture.Address(epA) == fixture.Address(epB) {
		t.Errorf("both have %s", fixture.Address(epA))
	}
	fixture.Ping(t, sbA, fixture.Address(epB))
	fixture.Ping(t, sbB, fixture.Address(epA))
	resolves := func(c libnetwork.NetworkController, sb libnetwork.Sandbox, name string, want netip.Addr) {
		t.Helper()
		fixture.Eventually(t, name+" resolves", func() bool {
			resolution, err := c.(libnetwork.Inspector).Resolve(sb.ID(), name)
			return err == nil && slices.Equal(resolution.Addresses, []netip.Addr{want})
		})
	}
	resolves(b, sbB, "first", fixture.Address(epA))
	resolves(a, sbA, "second.web", fixture.Address(epB))

	if _, err := there.CreateEndpoint("first"); !errors.Is(err, cnm.Exists) {
		t.Errorf("a name of another host: %v", err)
	}
	fixture.OK(t, sbA.Rename("renamed"))
	resolves(b, sbB, "renamed", fixture.Address(epA))
	fixture.OK(t, sbA.Rename("first"))
	resolves(b, sbB, "first", fixture.Address(epA))
	if err := sbB.Rename("first"); !errors.Is(err, cnm.Exists) {
		t.Errorf("renamed to a name of another host: %v", err)
	}
	if _, err := b.NewNetwork("macvlan", "web", "", fixture.GlobalOption("198.51.100.0/24")...); !errors.Is(err, cnm.Exists) && !errors.Is(err, cnm.Forbidden) {
		t.Errorf("a network's name of another host: %v", err)
	}
	if err := there.Delete(); err == nil || !strings.Contains(err.Error(), "second") {
		t.Errorf("deleting a network with an endpoint here: %v", err)
	}
	fixture.OK(t, sbB.Delete())
	if err := there.Delete(); !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), "host") {
		t.Errorf("deleting a network with an endpoint of another host: %v", err)
	}
	fixture.OK(t, sbA.Delete())
	fixture.Eventually(t, "deleted from the other host", func() bool { return there.Delete() == nil })
	fixture.Eventually(t, "gone here", func() bool { _, err := a.NetworkByName("web"); return err != nil })
	h.WantEmpty()
}

// Without the store, containers and local networks work, and changes to shared networks are refused in time.
func TestStoreAway(t *testing.T) {
	h := fixture.NewHosts(t, 2)
	h.StoreTimeout = 2 * time.Second
	h.Etcd = storeserver.Etcd(t, nil)
	a, b := h.Open(0), h.Open(1)
	web := fixture.Must[libnetwork.Network](t)(a.NewNetwork("macvlan", "web", "", fixture.GlobalOption("192.0.2.0/24")...))
	sbA, epA := fixture.Place(t, a, web, "first")
	sbB, epB := fixture.Place(t, b, h.Network(b, "web"), "second")
	fixture.AwaitSpare(t, b)
	h.Etcd.Kill()
	b.Stop()
	b = h.Open(1)
	fixture.WantNoDifference(t, b)
	sbB = fixture.Must[libnetwork.Sandbox](t)(b.SandboxByID(sbB.ID()))
	fixture.Ping(t, sbA, fixture.Address(epB))
	fixture.Ping(t, sbB, fixture.Address(epA))
	local := fixture.Must[libnetwork.Network](t)(b.NewNetwork("bridge", "local", ""))
	sbLocal, _ := fixture.Place(t, b, local, "local")
	start := time.Now()
	there := fixture.Must[libnetwork.Network](t)(b.NetworkByName("web"))
	for what, err := range map[string]error{
		"network": second(b.NewNetwork("macvlan", "more", "", fixture.GlobalOption("198.51.100.0/24")...)),
		"delete":  web.Delete(),
	} {
		if what == "delete" && err != nil {
			continue // it has endpoints
		}
		if !errors.Is(err, cnm.Unavailable) {
			t.Errorf("%s while the store is away: %v", what, err)
		}
	}
	if took := time.Since(start); took > kerneltest.Limit {
		t.Errorf("refused after %s", took)
	}
	sbThird, epThird := fixture.Place(t, b, there, "third")
	fixture.Ping(t, sbA, fixture.Address(epThird))
	h.Etcd.Start()
	var more libnetwork.Network
	fixture.Eventually(t, "a network when the store is back", func() bool {
		var err error
		more, err = b.NewNetwork("macvlan", "more", "", fixture.GlobalOption("198.51.100.0/24")...)
		return err == nil
	})
	h.Network(a, "more")
	for _, sb := range []libnetwork.Sandbox{sbA, sbB, sbThird, sbLocal} {
		fixture.OK(t, sb.Delete())
	}
	for _, n := range []libnetwork.Network{local, more, web} {
		fixture.Eventually(t, "delete "+n.Name(), func() bool { return n.Delete() == nil })
	}
	fixture.Eventually(t, "gone there", func() bool { return len(b.Networks()) == 0 && len(a.Networks()) == 0 })
	h.WantEmpty()
}

func second[T any](_ T, err error) error { return err }

// A host that is killed between the claims and its own record gives them back when it
// starts, and one that was away learns what has gone.
func TestClaimsWithoutRecord(t *testing.T) {
	h := fixture.NewHosts(t, 2)
	h.Etcd = storeserver.Etcd(t, nil)
	a, b := h.Open(0), h.Open(1)
	web := fixture.Must[libnetwork.Network](t)(a.NewNetwork("macvlan", "web", "", fixture.GlobalOption("192.0.2.0/29")...))
	there := h.Network(b, "web")
	var last libnetwork.Endpoint
	for i := range 5 { // all but the gateway
		last = fixture.Must[libnetwork.Endpoint](t)(there.CreateEndpoint(fmt.Sprint("c", i)))
	}
	if _, err := web.CreateEndpoint("more"); !errors.Is(err, cnm.Exhausted) {
		t.Errorf("an address too many: %v", err)
	}
	fixture.OK(t, fixture.LoseRecords(b, last))
	b.Stop()
	b = h.Open(1)
	fixture.Eventually(t, "the address of what was never recorded", func() bool { return second(web.CreateEndpoint("more")) == nil })
	more := fixture.Must[libnetwork.Endpoint](t)(web.EndpointByName("more"))
	if fixture.Address(more) != fixture.Address(last) {
		t.Errorf("address %s, want %s", fixture.Address(more), fixture.Address(last))
	}
	for _, ep := range h.Network(b, "web").Endpoints() {
		fixture.OK(t, ep.Delete(false))
	}
	fixture.OK(t, more.Delete(false))
	b.Stop()
	fixture.Eventually(t, "delete", func() bool { return web.Delete() == nil })
	b = h.Open(1)
	fixture.Eventually(t, "gone there", func() bool { return len(b.Networks()) == 0 })
	h.WantEmpty()
}

// Hosts that ask at once never get one address twice.
func TestAddressesOfSeveralHosts(t *testing.T) {
	const count, each = 3, 12
	h := fixture.NewHosts(t, count)
	h.Etcd = storeserver.Etcd(t, nil)
	var controllers []libnetwork.NetworkController
	for i := range count {
		controllers = append(controllers, h.Open(i))
	}
	web := fixture.Must[libnetwork.Network](t)(controllers[0].NewNetwork("macvlan", "web", "", fixture.GlobalOption("192.0.2.0/24")...))
	var group sync.WaitGroup
	var mu sync.Mutex
	seen := make(map[netip.Addr]string)
	for i, c := range controllers {
		n := h.Network(c, "web")
		group.Go(func() {
			for j := range each {
				name := fmt.Sprintf("c%d-%d", i, j)
				ep, err := n.CreateEndpoint(name)
				if err != nil {
					t.Errorf("%s: %v", name, err)
					return
				}
				mu.Lock()
				if other := seen[fixture.Address(ep)]; other != "" {
					t.Errorf("%s and %s have %s", name, other, fixture.Address(ep))
				}
				seen[fixture.Address(ep)] = name
				mu.Unlock()
			}
		})
	}
	group.Wait()
	if len(seen) != count*each {
		t.Errorf("%d addresses, want %d", len(seen), count*each)
	}
	for _, c := range controllers {
		for _, ep := range h.Network(c, "web").Endpoints() {
			fixture.OK(t, ep.Delete(false))
		}
	}
	fixture.Eventually(t, "delete", func() bool { return web.Delete() == nil })
	fixture.Eventually(t, "gone everywhere", func() bool {
		return !slices.ContainsFunc(controllers, func(c libnetwork.NetworkController) bool { return len(c.Networks()) > 0 })
	})
	h.WantEmpty()
}
