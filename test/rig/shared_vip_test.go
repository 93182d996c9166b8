package rig_test

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// reusedVIP is a cluster whose backup has an endpoint "old" of the second host at an address that is now the VIP of the
// first host's service "web".
type reusedVIP struct {
	*rig.Cluster
	shop     *engine.Network
	one, two *rig.Host
	old      *engine.Endpoint
	backend  *rig.Container
	vip      netip.Addr
	restore  func()
}

func reuseVIP(c *rig.Cluster, oldIsService, declared bool) reusedVIP {
	r := reusedVIP{Cluster: c, shop: c.CreateNetwork("shop", false), one: c.Hosts()[0], two: c.Hosts()[1]}
	if oldIsService {
		old, err := r.two.CreateEndpoint(c.T.Context(), engine.Endpoint{Name: "old", NetworkID: r.shop.ID, Balanced: true})
		must(c, err)
		r.old = old
	} else {
		r.old = r.two.MustAttach(r.shop, engine.Endpoint{Name: "old"}).Endpoint
	}
	c.Advance(time.Second)
	r.vip, r.restore = r.old.IPv4.Addr(), c.Store.Backup()
	must(c, r.two.DeleteEndpoint(c.T.Context(), r.old, true))
	c.Advance(time.Minute)
	if declared {
		draft := withAddress("web", r.vip)
		draft.NetworkID, draft.Balanced = r.shop.ID, true
		_, err := r.one.CreateEndpoint(c.T.Context(), draft)
		must(c, err)
	}
	draft := withAddress("backend", netip.AddrFrom4([4]byte(append(r.vip.AsSlice()[:3], 100))))
	draft.Service = "web"
	r.backend = r.one.MustAttach(r.shop, draft)
	c.Advance(time.Second)
	if r.resolve("web") != r.vip {
		c.T.Fatalf("web has the VIP %s, want %s", r.resolve("web"), r.vip)
	}
	return r
}

func (r reusedVIP) resolve(name string) netip.Addr {
	answer, _ := r.one.Resolve(r.backend.Sandbox.ID, name)
	if len(answer.Addresses) != 1 {
		r.T.Fatalf("%s resolves to %v", name, answer.Addresses)
	}
	return answer.Addresses[0]
}

// checkWeb checks that the VIP of web leads to its backend, and that no host can allocate it.
func (r reusedVIP) checkWeb() {
	vip := r.resolve("web")
	if got := r.backend.Backends(vip); !slices.Equal(got, []netip.Addr{r.backend.Endpoint.IPv4.Addr()}) {
		r.T.Errorf("the VIP %s of web leads to %v", vip, got)
	}
	checkClaimed(r.Cluster, r.shop, vip)
}

// checkClaimed checks that the third host cannot allocate an address.
func checkClaimed(c *rig.Cluster, n *engine.Network, address netip.Addr) {
	draft := withAddress("late", address)
	draft.NetworkID = n.ID
	if _, err := c.Hosts()[2].CreateEndpoint(c.T.Context(), draft); !errors.Is(err, cnm.Exists) {
		c.T.Errorf("an endpoint at %s: got %v, want a refusal", address, err)
	}
}

func TestImpliedServiceLeavesVIPThatRestoreGaveAway(t *testing.T) {
	for name, test := range map[string]struct{ service, takenOver bool }{
		"to a container":              {},
		"to a service":                {service: true},
		"to a service that it adopts": {service: true, takenOver: true},
	} {
		t.Run(name, func(t *testing.T) {
			rig.Run(t, 3, func(c *rig.Cluster) {
				r := reuseVIP(c, test.service, false)
				r.two.Kill()
				if test.takenOver { // the host has both services before its watch shows the conflict
					r.one.Uplink.SetLag(4 * time.Second)
				}
				r.restore()
				if test.takenOver {
					_, err := r.one.OwnService(c.T.Context(), r.shop, r.old.ID)
					must(c, err)
				}
				c.Advance(2 * time.Minute)
				if r.resolve("web") == r.vip {
					c.T.Errorf("web still has %s, the address of old", r.vip)
				}
				r.checkWeb()
				checkClaimed(c, r.shop, r.vip)
			})
		})
	}
}

func TestDeclaredServiceReportsSharedVIP(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		r := reuseVIP(c, true, true)
		r.two.Kill()
		r.restore()
		c.Advance(time.Minute)
		if failed := r.one.Failures(); len(failed) != 1 || !strings.Contains(failed[0].Err.Error(), `service "web": another endpoint has its VIP `+r.vip.String()) {
			c.T.Errorf("the failures are %v", failed)
		}
		r.two.Start() // withdraws old
		c.Advance(2 * time.Minute)
		if failed := r.one.Failures(); len(failed) > 0 || r.resolve("web") != r.vip {
			c.T.Errorf("web has the VIP %s, want %s; the failures are %v", r.resolve("web"), r.vip, failed)
		}
		r.checkWeb()
	})
}

func TestContainerClaimsAddressOnceRestoredClaimIsGone(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		shop, one, two := c.CreateNetwork("shop", false), c.Hosts()[0], c.Hosts()[1]
		old := two.MustAttach(shop, engine.Endpoint{Name: "old"}).Endpoint
		c.Advance(time.Second)
		restore := c.Store.Backup()
		must(c, two.DeleteEndpoint(c.T.Context(), old, true))
		c.Advance(time.Minute)
		one.MustAttach(shop, withAddress("new", old.IPv4.Addr()))
		two.Kill()
		restore()
		c.Advance(time.Minute)
		two.Start() // withdraws old, and frees its address
		c.Advance(time.Minute)
		checkClaimed(c, shop, old.IPv4.Addr())
	})
}

func TestRecreatedServiceLeavesSharedVIPToTheOther(t *testing.T) {
	for _, name := range []string{"old", "web"} {
		t.Run(name, func(t *testing.T) {
			rig.Run(t, 3, func(c *rig.Cluster) {
				r := reuseVIP(c, true, true)
				r.two.Kill()
				r.restore()
				c.Advance(time.Minute)
				_, err := r.one.OwnService(c.T.Context(), r.shop, r.old.ID)
				must(c, err)
				c.Advance(time.Second)
				own := r.one.View().EndpointsOf(r.shop.ID)
				must(c, r.one.DeleteEndpoint(c.T.Context(), own[slices.IndexFunc(own, func(ep *engine.Endpoint) bool { return ep.Name == name })], false))
				_, err = r.one.CreateEndpoint(c.T.Context(), engine.Endpoint{Name: name, NetworkID: r.shop.ID, Balanced: true})
				if name != "web" || !errors.Is(err, cnm.Exists) { // web has a backend, which may have implied it again first
					must(c, err)
				}
				c.Advance(time.Minute)
				if r.resolve(name) == r.vip || len(r.one.Failures()) > 0 {
					c.T.Errorf("%s has the VIP %s; the failures are %v", name, r.resolve(name), r.one.Failures())
				}
				r.checkWeb()
				checkClaimed(c, r.shop, r.vip)
			})
		})
	}
}

// The owner sees no outage, and the backup has its current host record and all its endpoints.
func TestAddressFreedSinceBackupIsFreedAgain(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		shop, owner := c.CreateNetwork("shop", false), c.Hosts()[0]
		old := owner.MustAttach(shop, engine.Endpoint{Name: "old"})
		c.Advance(time.Minute)
		restore := c.Store.Backup()
		stop(c, old)
		c.Advance(time.Second)
		restore()
		c.Advance(time.Minute)
		c.Hosts()[1].MustAttach(shop, withAddress("new", old.Endpoint.IPv4.Addr()))
	})
}
