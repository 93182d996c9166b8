package rig_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/rig"
)

// TestServiceHistories: backends start, stop and are disabled on five hosts at random, and daemons end and come back. After each burst,
// every client's VIP and DNS answers lead to the backends that there are, and a repair finds nothing.
func TestServiceHistories(t *testing.T) {
	random := rand.New(rand.NewPCG(kerneltest.Seed(t), 0))
	rig.Run(t, 5, func(c *rig.Cluster) {
		n, hosts := c.CreateNetwork("app", false), c.Hosts()
		service, err := hosts[0].CreateEndpoint(c.T.Context(), engine.Endpoint{Name: "web", NetworkID: n.ID, Balanced: true})
		must(c, err)
		var clients []*rig.Container
		for _, h := range hosts {
			await(c, "the service", func() bool { _, known := h.Service(c.T.Context(), n.ID, service.ID); return known })
			clients = append(clients, h.MustAttach(n, engine.Endpoint{Name: "client-" + h.String()}))
		}
		for burst := range kerneltest.Count(3, 40) {
			off := hosts[random.IntN(len(hosts))]
			off.Stop()
			for range 12 {
				if i := random.IntN(len(hosts)); hosts[i] != off {
					must(c, changeBackend(c.T.Context(), hosts[i], n, fmt.Sprintf("backend%d-%d", i, random.IntN(2)), random.IntN(2) == 0))
				}
			}
			off.Start()
			want := enabledBackends(hosts, n.ID)
			for _, client := range clients {
				c.Eventually(time.Minute, func() error {
					slots, answer := client.Backends(service.IPv4.Addr()), sorted(client.Host.Naming.Resolve(client.Sandbox.ID, "tasks.web").Addresses)
					if !slices.Equal(slots, want) || !slices.Equal(answer, want) {
						return fmt.Errorf("after burst %d, %s has the slots %v and the DNS answer %v; the backends are %v", burst, client, slots, answer, want)
					}
					return client.Host.Drift()
				})
			}
		}
	})
}

// changeBackend starts a backend that is missing. Another one is stopped, or else disabled or enabled.
func changeBackend(ctx context.Context, h *rig.Host, n *engine.Network, name string, stop bool) error {
	c, err := h.Container(name)
	switch {
	case err != nil:
		_, err = h.Attach(ctx, n, engine.Endpoint{Name: name, Service: "web"})
		return err
	case stop:
		return c.Delete(ctx)
	case c.Endpoints()[0].Disabled:
		return h.EnableMember(ctx, c.Endpoints()[0])
	}
	return h.DisableMember(ctx, c.Endpoints()[0])
}

// enabledBackends returns the addresses of the enabled backends, by each host's own records.
func enabledBackends(hosts []*rig.Host, network string) (out []netip.Addr) {
	for _, h := range hosts {
		for _, ep := range h.View().EndpointsOf(network) {
			if ep.Service != "" && !ep.Disabled {
				out = append(out, ep.IPv4.Addr())
			}
		}
	}
	return sorted(out)
}

func sorted(addresses []netip.Addr) []netip.Addr {
	return slices.Compact(slices.SortedFunc(slices.Values(addresses), netip.Addr.Compare))
}
