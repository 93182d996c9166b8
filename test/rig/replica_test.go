package rig_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// A replica of a published service uses only its own host's backends of another, as long as both are spread in the same way.
func TestReplicaStaysOnItsHost(t *testing.T) {
	runPorts(t, func(l portLab, one, two *rig.Host) {
		c, ctx := l.Cluster, l.T.Context()
		app, proxies := l.create(one, l.shop, "app", 8080), l.create(one, l.shop, "proxy", 8081)
		started := 0
		start := func(h *rig.Host, service string) *rig.Container {
			started++
			return h.MustAttach(l.shop, engine.Endpoint{Name: fmt.Sprint("container", started), Service: service})
		}
		want := func(when string, client *rig.Container, backends ...*rig.Container) {
			t.Helper()
			c.Advance(time.Second)
			addresses := client.Backends(app.IPv4.Addr())
			missing := func(b *rig.Container) bool { return !slices.Contains(addresses, addressOf(b)) }
			if len(addresses) != len(backends) || slices.ContainsFunc(backends, missing) {
				t.Errorf("%s, the VIP leads to %v, want %d others", when, addresses, len(backends))
			}

			v := client.Host.View()
			said, to := why.AtVIP(v, v.Members(client.Sandbox.ID), l.shop.ID, "app", true, func(string) string { return "" })
			if !slices.Equal(sorted(to), addresses) {
				t.Errorf("%s, the VIP leads to %v, and why says: %s", when, addresses, said)
			}
		}
		update := func(service *engine.Endpoint, edit func(*engine.Endpoint)) {
			must(c, one.UpdateService(ctx, l.shop, service.ID, func(draft *engine.Endpoint) error { edit(draft); return nil }))
		}

		near, far, proxy := start(one, "app"), start(two, "app"), start(one, "proxy")
		want("with one proxy", proxy, near, far)
		other := start(two, "proxy")
		want("with a proxy on each host", proxy, near)
		want("with a proxy on each host", other, far)
		want("for a client that is no backend", start(one, ""), near, far)
		want("for a backend of the same service", near, near, far)

		near2 := start(one, "app")
		want("with more backends on one host", proxy, near, near2, far)
		far2 := start(two, "app")
		want("with twice the backends on each host", proxy, near, near2)

		update(proxies, func(s *engine.Endpoint) { s.PreferLocal = true })
		want("if the proxies prefer local clients", proxy, near, near2, far, far2)
		update(proxies, func(s *engine.Endpoint) { s.PreferLocal, s.Affinity = false, true })
		want("if the proxies have affinity", proxy, near, near2, far, far2)
		update(proxies, func(s *engine.Endpoint) { s.Affinity = false })
		want("without these options", proxy, near, near2)

		ports := proxies.IngressPorts
		update(proxies, func(s *engine.Endpoint) { s.IngressPorts = nil })
		want("if no published port balances the proxies", proxy, near, near2, far, far2)
		want("if no published port balances the proxies", other, near, near2, far, far2)
		update(proxies, func(s *engine.Endpoint) { s.IngressPorts = ports })
		want("with the port again", proxy, near, near2)
		want("with the port again", other, far, far2)

		l.stop(other)
		want("without the other proxy", proxy, near, near2, far, far2)
	})
}
