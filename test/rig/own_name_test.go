package rig_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// A health check may call its own service by name. So until the check passes, that name must resolve to the backend itself.
func TestUnhealthyBackendResolvesItsServiceToItself(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		ctx, shop, h := c.T.Context(), c.CreateNetwork("shop", false), c.Hosts()[0]
		service, err := h.CreateEndpoint(ctx, engine.Endpoint{Name: "web", NetworkID: shop.ID, Balanced: true, MyAliases: []string{"www"}})
		must(c, err)
		backend, client := h.MustAttach(shop, engine.Endpoint{Name: "web1", Service: "web"}), h.MustAttach(shop, engine.Endpoint{Name: "client"})
		peer := c.Hosts()[1].MustAttach(shop, engine.Endpoint{Name: "web2", Service: "web"})
		vip, own := service.IPv4.Addr(), addressOf(backend)
		for _, state := range []struct {
			health   string
			disabled bool
			want     netip.Addr
		}{{"starting", false, own}, {"", false, vip}, {"unhealthy", false, own}, {"", true, vip}} {
			must(c, h.EditContainer(ctx, backend.Sandbox, func(sb *engine.Sandbox, members []*engine.Endpoint) {
				sb.Runtime.Health, members[0].Disabled = state.health, state.disabled
			}))
			c.Advance(time.Second)
			want := func(asker *rig.Container, name string, address netip.Addr) {
				t.Helper()
				if got, _ := h.Naming.Sees(asker.Sandbox.ID).Lookup(name); !slices.Equal(got, []netip.Addr{address}) {
					t.Errorf("%+v: %s resolves %s to %v, want %s", state, asker.Endpoint.Name, name, got, address)
				}
			}
			for _, name := range []string{"web", "web.shop", "www"} {
				want(backend, name, state.want)
				want(client, name, vip)
			}
			if state.want == own {
				want(backend, "tasks.web", addressOf(peer))
			}
		}
	})
}

// A server may bind the first address of its Compose service's name, which a VIP would make impossible. It may also try
// each address to find its peers.
func TestStartingBackendResolvesItsServiceToItselfFirst(t *testing.T) {
	rig.Run(t, 1, func(c *rig.Cluster) {
		shop := c.CreateNetwork("shop", false)
		h := c.Hosts()[0]
		service, err := h.CreateEndpoint(c.T.Context(), engine.Endpoint{Name: "web", NetworkID: shop.ID, Balanced: true})
		must(c, err)

		setListening := func(backend *rig.Container, listens bool) {
			must(c, h.EditContainer(c.T.Context(), backend.Sandbox, func(sb *engine.Sandbox, _ []*engine.Endpoint) {
				sb.Runtime.NotListening = !listens
			}))
			c.Advance(time.Second)
		}
		start := func(name string, aliases ...string) *rig.Container {
			backend := h.MustAttach(shop, engine.Endpoint{Name: name, Service: "web", MyAliases: aliases})
			setListening(backend, false)
			return backend
		}
		want := func(asker *rig.Container, addresses ...netip.Addr) {
			t.Helper()
			for range 3 { // round robin must not change the order
				if got, _ := h.Naming.Sees(asker.Sandbox.ID).Lookup("web"); !slices.Equal(got, addresses) {
					t.Errorf("%s resolves web to %v, want %s", asker.Endpoint.Name, got, addresses)
				}
			}
		}

		server := start("server", "web")
		want(server, addressOf(server), service.IPv4.Addr())
		setListening(server, true)
		want(server, service.IPv4.Addr())

		want(start("without-alias"), service.IPv4.Addr())

		standby := start("never-listens", "web")
		c.Advance(time.Minute)
		want(standby, addressOf(standby), service.IPv4.Addr())
		c.Advance(time.Minute)
		want(standby, service.IPv4.Addr())

		member := h.MustAttach(shop, engine.Endpoint{Name: "member", Service: "web", MyAliases: []string{"web"}, DNSRR: true})
		setListening(member, false)
		want(member, addressOf(member), addressOf(server))
	})
}
