package hosts_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// TestServiceHistories: backends start, stop and are disabled on five hosts at random, and daemons end and come back. After each burst,
// every client's VIP and DNS answers lead to the backends that there are, and a repair finds nothing.
func TestServiceHistories(t *testing.T) {
	hosts, network := newHosts(t, 5)
	random := rand.New(rand.NewPCG(kerneltest.Seed(t), 0))
	service, err := hosts[0].CreateEndpoint(t.Context(), engine.Endpoint{Name: "web", NetworkID: network, Balanced: true})
	if err != nil {
		t.Fatal(err)
	}
	for i, h := range hosts {
		await(t, "the service", func() bool { _, known := h.Service(t.Context(), network, service.ID); return known })
		if err := h.attach(network, fmt.Sprint("client", i)); err != nil {
			t.Fatal(err)
		}
	}
	for burst := range kerneltest.Count(3, 40) {
		off := hosts[random.IntN(len(hosts))]
		off.Close()
		for range 12 {
			if i := random.IntN(len(hosts)); hosts[i] != off {
				hosts[i].changeBackend(network, fmt.Sprintf("backend%d-%d", i, random.IntN(2)), random.IntN(2) == 0)
			}
		}
		off.open()
		want := fmt.Sprint(backends(hosts, network))
		for i, h := range hosts {
			var got string
			for range kerneltest.Poll(kerneltest.Limit) {
				if got = h.sees(fmt.Sprint("client", i), service.IPv4.Addr()); got == want+want+"[]" {
					break
				}
			}
			if got != want+want+"[]" {
				t.Fatalf("after burst %d, host %d has the slots, DNS answer and differences %s; the backends are %s", burst, i, got, want)
			}
		}
	}
}

// changeBackend starts one that is missing. Another one is stopped, or else disabled or enabled.
func (h *host) changeBackend(network, name string, stop bool) {
	ctx := h.t.Context()
	c, err := h.Container(name)
	switch {
	case err != nil:
		_, _, err = h.Attach(ctx, engine.Sandbox{ContainerID: name}, engine.Endpoint{NetworkID: network, Service: "web"})
	case stop:
		err = c.Delete(ctx)
	case c.Endpoints()[0].Disabled:
		err = h.EnableMember(ctx, c.Endpoints()[0])
	default:
		err = h.DisableMember(ctx, c.Endpoints()[0])
	}
	if err != nil {
		h.t.Fatal(err)
	}
}

// backends returns the addresses of the enabled ones, by each host's own records.
func backends(hosts []*host, network string) (out []netip.Addr) {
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

// sees returns the backends in a client's slots for a VIP, those in its DNS answer, and what a dry run finds on its host.
func (h *host) sees(client string, vip netip.Addr) string {
	c, err := h.Container(client)
	if err != nil {
		h.t.Fatal(err)
	}
	var slots []netip.Addr
	for _, table := range h.machine.Tables(c.Namespace()) {
		if balancers, is := table.(netstate.Balancers); is {
			slots = balancers.Except(netstate.Balancers{})[vip]
		}
	}
	kerneltest.WaitIdle(h.t, h.Inside())
	differences, err := h.Repair(h.t.Context(), engine.RepairOptions{DryRun: true})
	if err != nil {
		h.t.Fatal(err)
	}
	return fmt.Sprint(sorted(slots)) + fmt.Sprint(sorted(h.Naming.Resolve(c.Sandbox().ID, "tasks.web").Addresses)) + fmt.Sprint(differences)
}
