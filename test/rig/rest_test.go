package rig_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

func TestNothingIsWrittenWhileAHostIsOff(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		populate(c, c.CreateNetwork("shop", true))
		c.Advance(time.Minute)
		c.Hosts()[2].PowerOff()
		c.Advance(time.Minute)
		state := func() string {
			return fmt.Sprintf("%d commits, %d writes to disk and %d bytes of logs", c.Store.Commits(), c.Hosts()[0].DiskWrites(), len(c.Trace()))
		}
		before := state()
		c.Advance(5 * time.Minute)
		if after := state(); after != before {
			c.T.Errorf("from %s to %s", before, after)
		}
	})
}

// Hosts that reach the store and not each other must go on telling each other that their daemons run.
func TestHostsWithoutTunnelKeepReporting(t *testing.T) {
	for name, before := range map[string]func(c *rig.Cluster, h *rig.Host, toStore *rig.Uplink){
		"the tunnel fails": func(*rig.Cluster, *rig.Host, *rig.Uplink) {},
		"a host boots without it": func(c *rig.Cluster, h *rig.Host, _ *rig.Uplink) {
			h.PowerOff()
			c.Advance(2 * time.Minute)
			h.Start()
		},
		"an uplink returns without it": func(c *rig.Cluster, _ *rig.Host, toStore *rig.Uplink) {
			toStore.SetCut(true)
			c.Advance(2 * time.Minute)
			toStore.SetCut(false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			rig.Run(t, 1, func(c *rig.Cluster) {
				two, toStore := c.NewHost(), new(rig.Uplink)
				two.Configure = func(config *engine.Config) { config.Shared = c.Store.Client(toStore) }
				two.Start()
				c.CreateNetwork("shop", true)
				c.Advance(time.Minute)
				two.Uplink.SetCut(true)
				before(c, two, toStore)
				c.Advance(2 * time.Minute)
				for _, h := range c.Hosts() {
					hosts, err := h.Cluster().Hosts(c.T.Context())
					if err != nil || len(hosts) != 2 {
						c.T.Fatalf("%s lists %d hosts: %v", h, len(hosts), err)
					}
					for _, other := range hosts {
						if age := time.Since(other.Seen); age > 15*time.Second {
							c.T.Errorf("%s last heard of %s %v ago", h, other.Address, age)
						}
					}
				}
			})
		})
	}
}

// withFullDisk runs test after the second host's disk has filled up, and the first host's jobs have gone round a small subnet twice.
// The address of old, which that disk had, has been used again. Kept still runs on the first host.
func withFullDisk(t *testing.T, test func(c *rig.Cluster, kept, old *rig.Container)) {
	rig.Run(t, 1, func(c *rig.Cluster) {
		one, two := c.Hosts()[0], c.AddHost()
		draft := rig.Overlay("app", true)
		draft.IPAM.IPv4 = []cnm.PoolConfig{{Pool: netip.MustParsePrefix("10.7.0.0/28")}}
		n, err := one.CreateNetwork(c.T.Context(), draft)
		if err != nil {
			c.T.Fatal(err)
		}
		c.Advance(time.Second)
		servers, old := populate(c, n), one.MustAttach(n, engine.Endpoint{Name: "old"})
		c.Advance(time.Minute)
		two.SetDiskFull(true)
		for i, job := 0, old; i < 28; i++ {
			if err := one.DeleteSandbox(c.T.Context(), job.Sandbox); err != nil {
				c.T.Fatal(err)
			}
			job = one.MustAttach(n, engine.Endpoint{Name: fmt.Sprint("job", i)})
		}
		if err := rig.Connected(servers...); err != nil {
			c.T.Errorf("beside a full disk: %v", err)
		}
		c.Advance(2 * time.Minute)
		if count := strings.Count(c.Trace(), "level=ERROR"); count == 0 || count > 2 {
			c.T.Errorf("%d errors were logged", count)
		}
		test(c, servers[0], old)
	})
}

// remembered restarts the second host without quorum, and returns the endpoints of other hosts that it knows then.
func remembered(c *rig.Cluster, n *engine.Network) map[string]*cnm.RemoteEndpoint {
	two := c.Hosts()[1]
	c.Store.SetQuorum(false)
	two.Kill()
	two.Start()
	return two.Places(n.ID)
}

func TestFullDiskKeepsNoStaleRights(t *testing.T) {
	withFullDisk(t, func(c *rig.Cluster, _, old *rig.Container) {
		if p := remembered(c, old.Network)[old.Endpoint.ID]; p != nil {
			c.T.Errorf("the host still takes %v for %q", p.Addresses, p.Name)
		}
	})
}

func TestViewIsSavedWhenTheDiskHasRoom(t *testing.T) {
	withFullDisk(t, func(c *rig.Cluster, kept, _ *rig.Container) {
		c.Hosts()[1].SetDiskFull(false)
		c.Advance(time.Minute)
		if places := remembered(c, kept.Network); len(places) != 2 || places[kept.Endpoint.ID] == nil {
			c.T.Errorf("the host remembers %d endpoints, want %s and the last job", len(places), kept)
		}
	})
}

// A host with a full disk cannot store the new keys in its ingress tunnels, so its WireGuard peers wait. Its acknowledgements of
// released addresses must not.
func TestFullDiskDuringARotationHoldsNoAddress(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		n, ctx := c.CreateNetwork("shop", true), c.T.Context()
		one, full := c.Hosts()[0], c.Hosts()[1]
		populate(c, n)
		old := one.MustAttach(n, engine.Endpoint{Name: "old"})
		one.MustAttach(n, engine.Endpoint{Name: "backend", Service: "front", IngressPorts: []engine.PortBinding{{Protocol: 6, Port: 80, HostPort: 8080}}})
		c.Advance(time.Minute)
		full.SetDiskFull(true)
		if _, err := one.Cluster().RotateKeys(ctx); err != nil {
			c.T.Fatal(err)
		}
		c.Advance(5 * time.Second)
		if err := one.DeleteSandbox(ctx, old.Sandbox); err != nil {
			c.T.Fatal(err)
		}
		heir := engine.Endpoint{Name: "heir"}
		heir.SetAddresses(old.Endpoint.IPv4.Addr(), netip.Addr{}, nil)
		c.Hosts()[2].MustAttach(n, heir)
		full.SetDiskFull(false)
	})
}

func TestStoppedDaemonDelaysOneStart(t *testing.T) {
	for _, encrypted := range []bool{true, false} {
		rig.Run(t, 2, func(c *rig.Cluster) {
			one, n := c.Hosts()[0], c.CreateNetwork("shop", encrypted)
			populate(c, n)
			c.Advance(time.Minute)
			c.Hosts()[1].Stop()
			for i := range 4 {
				start := time.Now()
				job := one.MustAttach(n, engine.Endpoint{Name: fmt.Sprint("job", i)})
				if took := time.Since(start); (took >= time.Second) != (i == 0) || took > 2*time.Second {
					c.T.Errorf("encrypted %t: start %d takes %s; only the first may wait a second for the acknowledgement", encrypted, i, took)
				}
				if err := one.DeleteSandbox(c.T.Context(), job.Sandbox); err != nil {
					c.T.Fatal(err)
				}
			}
		})
	}
}
