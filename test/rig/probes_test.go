package rig_test

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/hoststate"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// The times in which a host notices a failure, with frequent and with rare probes.
const noticedFast, noticedSlowly = 3 * time.Second, 8 * time.Second

// slowestNotice cuts a host off at several moments, and returns the longest time until the watcher considers it down.
func slowestNotice(c *rig.Cluster, watcher, failing *rig.Host) (slowest time.Duration) {
	node := failing.Shared.Node
	for pause := range 5 {
		c.Advance(15*time.Second + time.Duration(pause)*time.Second)
		if watcher.Shared.Down(node) {
			c.T.Fatalf("%s considers %s down before the fault", watcher, failing)
		}
		failing.Uplink.SetCut(true)
		start := time.Now()
		for !watcher.Shared.Down(node) && time.Since(start) < 2*noticedSlowly {
			c.Advance(100 * time.Millisecond)
		}
		slowest = max(slowest, time.Since(start))
		failing.Uplink.SetCut(false)
	}
	return slowest
}

func TestHostProbesOftenOnlyWhereItUsesBackends(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		shop, other := c.CreateNetwork("shop", true), c.CreateNetwork("other", true)
		watcher, failing, third := c.Hosts()[0], c.Hosts()[1], c.Hosts()[2]
		want := func(when string, fast bool) {
			c.T.Helper()
			if took := slowestNotice(c, watcher, failing); (took <= noticedFast) != fast || took > noticedSlowly {
				c.T.Errorf("%s, a failure is noticed within %v", when, took)
			}
		}
		failing.MustAttach(shop, engine.Endpoint{Name: "backend", Service: "web"})
		watcher.MustAttach(other, engine.Endpoint{Name: "bystander"})
		want("without a container in the network", false)

		client := watcher.MustAttach(shop, engine.Endpoint{Name: "client"})
		want("with a client", true)
		must(c, watcher.DeleteSandbox(c.T.Context(), client.Sandbox))
		want("after the client has left", false)

		published, err := third.CreateEndpoint(c.T.Context(), engine.Endpoint{
			Name: "front", NetworkID: shop.ID, Balanced: true, IngressPorts: []engine.PortBinding{{Protocol: 6, Port: 80, HostPort: 8080}},
		})
		must(c, err)
		want("with a published service", true)
		must(c, third.DeleteEndpoint(c.T.Context(), published, false))
		want("after that service is gone", false)
	})
}

// The host may not have noticed the failure yet, and must do so within the failover time of its first client's start.
func TestFirstClientAvoidsHostThatHasJustFailed(t *testing.T) {
	for _, quorum := range []bool{true, false} {
		for wait := range 5 {
			t.Run(fmt.Sprintf("quorum=%t/%ds", quorum, wait), func(t *testing.T) {
				rig.Run(t, 3, func(c *rig.Cluster) {
					shop, hosts := c.CreateNetwork("shop", true), c.Hosts()
					web, err := hosts[1].CreateEndpoint(c.T.Context(), engine.Endpoint{Name: "web", NetworkID: shop.ID, Balanced: true})
					must(c, err)
					kept := hosts[1].MustAttach(shop, engine.Endpoint{Name: "kept", Service: "web"})
					hosts[2].MustAttach(shop, engine.Endpoint{Name: "lost", Service: "web"})
					// An earlier container leaves the host the addresses that it needs without quorum.
					earlier := hosts[0].MustAttach(shop, engine.Endpoint{Name: "earlier"})
					c.Advance(time.Second)
					must(c, hosts[0].DeleteSandbox(c.T.Context(), earlier.Sandbox))
					c.Advance(20 * time.Second)
					c.Store.SetQuorum(quorum)
					c.Advance(20*time.Second + time.Duration(wait)*time.Second)
					hosts[2].PowerOff()
					client := hosts[0].MustAttach(shop, engine.Endpoint{Name: "client"})
					c.Eventually(noticedFast, func() error {
						if got := client.Backends(web.IPv4.Addr()); len(got) != 1 || got[0] != kept.Endpoint.IPv4.Addr() {
							return fmt.Errorf("the VIP leads to %v", got)
						}
						return nil
					})
				})
			})
		}
	}
}

// After a power failure, a host first reads the others' records when quorum returns. That is no sign of life from them.
func TestOldRecordIsNoHeartbeat(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		shop := c.CreateNetwork("shop", true)
		for _, h := range c.Hosts() {
			h.MustAttach(shop, engine.Endpoint{Name: h.String(), Service: "web"})
		}
		watcher, off, blocked := c.Hosts()[0], c.Hosts()[1], c.Hosts()[2]
		want := map[string]hoststate.State{
			off.Shared.Node:     {Status: httpapi.HostDown},
			blocked.Shared.Node: {Status: httpapi.HostDown, Daemon: httpapi.DaemonRunning},
		}
		c.Advance(time.Minute)
		watcher.Stop()
		off.PowerOff()
		watcher.BlockTunnels(blocked)
		watcher.Uplink.SetStoreCut(true)
		watcher.Start()
		c.Advance(time.Minute)
		watcher.Uplink.SetStoreCut(false)
		c.Advance(30 * time.Second)

		got := make(map[string]hoststate.State)
		for _, p := range watcher.Agent.Peers() {
			got[p.ID] = hoststate.Of(p, watcher.Shared.Outage())
		}
		if !maps.Equal(got, want) {
			c.T.Errorf("the hosts' states are %v, want %v", got, want)
		}
	})
}
