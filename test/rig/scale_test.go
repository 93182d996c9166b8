package rig_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// crowd is a cluster in which every host runs a backend of the service "web".
type crowd struct {
	*rig.Cluster
	network  *engine.Network
	backends []*rig.Container
}

func newCrowd(c *rig.Cluster) *crowd {
	s := &crowd{Cluster: c, network: c.CreateNetwork("shop", true)}
	for _, h := range c.Hosts() {
		s.start(h)
	}
	c.Advance(time.Minute)
	return s
}

func (s *crowd) start(h *rig.Host) {
	s.backends = append(s.backends, h.MustAttach(s.network, engine.Endpoint{Name: fmt.Sprint("web", len(s.backends)), Service: "web"}))
}

// cost returns the most that any host has sent during an event and the given time after it, and the keys that all have written.
func (s *crowd) cost(event func(), after time.Duration) (most rig.Traffic, keys int) {
	for _, h := range s.Hosts() {
		h.Uplink.TakeTraffic()
	}
	event()
	s.Advance(after)
	for _, h := range s.Hosts() {
		t := h.Uplink.TakeTraffic()
		most.Commits, most.Reads, most.Probes = max(most.Commits, t.Commits), max(most.Reads, t.Reads), max(most.Probes, t.Probes)
		keys += t.Keys
	}
	return most, keys
}

// costsAmong plays the same events in a cluster of the given size.
func costsAmong(t *testing.T, hosts int) map[string]rig.Traffic {
	costs := make(map[string]rig.Traffic)
	rig.Run(t, hosts-1, func(c *rig.Cluster) {
		s := newCrowd(c)
		measure := func(name string, after time.Duration, event func()) int {
			cost, keys := s.cost(event, after)
			costs[name] = cost
			t.Logf("%d hosts, %s: at most %+v; %d keys in all", hosts, name, cost, keys)
			return keys
		}
		measure("a join", 45*time.Second, func() {
			h := c.AddHost()
			await(c, "the network", func() bool { return h.View().Network(s.network.ID) != nil })
			s.start(h)
		})
		measure("rest", 10*time.Second, func() {})
		measure("a start", 5*time.Second, func() { s.start(c.Hosts()[0]) })
		c.Store.SetQuorum(false)
		c.Advance(25 * time.Second)
		if keys := measure("the end of an outage", 15*time.Second, func() { c.Store.SetQuorum(true) }); keys > 4*hosts {
			t.Errorf("%d hosts write %d keys when quorum returns", hosts, keys)
		}
		measure("a key rotation", 5*time.Second, func() { rotate(c) })
		must(c, rig.Connected(s.backends...))
		c.Advance(40 * time.Second) // no host is in use any more
		failed := c.Hosts()[hosts/2]
		node := failed.Shared.Node
		measure("a host failure", 10*time.Second, failed.PowerOff)
		for _, h := range c.Hosts() {
			if h != failed && !h.Shared.Down(node) {
				t.Errorf("%s has not noticed the failure among %d hosts", h, hosts)
			}
		}
	})
	return costs
}

var largeCluster = flag.Int("hosts", kerneltest.Count(24, 48), "the size of the large cluster; 128, the supported limit, takes minutes")

func TestHostCostsTheSameInALargeCluster(t *testing.T) {
	hosts := *largeCluster
	few, many := costsAmong(t, 10), costsAmong(t, hosts)
	for event, got := range many {
		want := rig.Traffic{Commits: 2*few[event].Commits + 2, Reads: 2*few[event].Reads + 10, Probes: few[event].Probes * 3 / 2}
		if event == "a key rotation" { // a host acknowledges the new records of each other host, in one commit if they come together
			want.Commits += hosts
		}
		if event == "a join" { // the new host reads each host's records, and its five address claims a few times
			want.Reads = 30 * hosts
		}
		if event == "the end of an outage" { // all hosts read at once
			want.Reads = few[event].Reads + 10
		}
		if got.Commits > want.Commits || got.Reads > want.Reads || got.Probes > want.Probes || few[event].Probes == 0 {
			t.Errorf("%s costs a host %+v among %d, and %+v among 10; want at most %+v", event, got, hosts, few[event], want)
		}
	}
}

// In a large cluster, a host that sends to a backend notices its failure as fast as in a small one, and needs neither quorum nor
// a neighbour for that. The others hear of it from the neighbours.
func TestFailoverInALargeCluster(t *testing.T) {
	rig.Run(t, 24, func(c *rig.Cluster) {
		s := newCrowd(c)
		client := s.backends[0]
		vip := cnm.DirectoryOf(client.Host.View(), s.network.ID).Service("web").Addresses[0]
		avoided := func(backend *rig.Container) func() error {
			return func() error {
				if slices.Contains(client.Backends(vip), backend.Endpoint.IPv4.Addr()) {
					return fmt.Errorf("the VIP leads to %s", backend)
				}
				return nil
			}
		}
		for i, unused := range s.backends[8:12] {
			c.Advance(time.Duration(i) * time.Second)
			unused.Host.Uplink.SetCut(true)
			c.Eventually(2*noticedFast, avoided(unused))
		}
		c.Store.SetQuorum(false)
		c.Advance(20 * time.Second)
		for i, used := range s.backends[16:20] {
			must(c, client.Host.Reaches(used))
			c.Advance(time.Duration(i+1) * time.Second)
			used.Host.Uplink.SetCut(true)
			c.Eventually(noticedFast, avoided(used))
		}
		for _, h := range c.Hosts() {
			h.Uplink.SetCut(false)
		}
		await(c, "all backends to be back", func() bool { return len(client.Backends(vip)) == len(s.backends) })
	})
}

// A store that has lost receipts gets them again, although the hosts rewrite nothing after an ordinary outage.
func TestReceiptsAreRewrittenAfterARestore(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		s := newCrowd(c)
		want := c.Store.List("global/receipt/")
		must(c, c.Hosts()[0].Shared.Store().Update(c.T.Context(), func(tx cnm.Tx) (err error) {
			for _, entry := range want {
				err = errors.Join(err, tx.Delete(entry.Key))
			}
			return err
		}))
		s.Store.SetQuorum(false)
		c.Advance(20 * time.Second)
		s.Store.SetQuorum(true)
		await(c, "the receipts", func() bool { return len(c.Store.List("global/receipt/")) == len(want) && len(want) == 6 })
	})
}

// putCopies writes records of containers that are like one of another host, from the first number to the last.
func putCopies(c *rig.Cluster, like *cluster.RemoteEndpoint, first, last int) {
	must(c, c.Store.Client(new(rig.Uplink)).Update(c.T.Context(), func(tx cnm.Tx) (err error) {
		for i := first; i <= last; i++ {
			p := *like
			p.Name, p.Published = fmt.Sprint("copy", i), p.Published+int64(i)
			base := like.Addresses[0].As4()
			p.Container, p.Names, p.MAC = p.Name, []string{p.Name}, netstate.MAC{6, 4: byte(i >> 8), 5: byte(i)}
			p.Addresses = []netip.Addr{netip.AddrFrom4([4]byte{base[0], base[1], 1 + byte(i>>8), byte(i)})}
			if like.Listing != nil {
				p.Listing = &cnm.Listing{ID: p.Name, Name: p.Name, Labels: like.Listing.Labels}
			}
			value, marshalErr := json.Marshal(p)
			err = errors.Join(err, marshalErr, tx.Put(fmt.Sprintf("global/endpoint/%s/%064x", p.NetworkID, i), value))
		}
		return err
	}))
	c.Advance(0)
}

// A container that starts on another host makes this one allocate about as much in a large network as in a small one, even with a
// policy, a published service, and a client that looks up its name.
func TestChangeElsewhereCostsWhatChanged(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		here, there := c.Hosts()[0], c.Hosts()[1]
		draft := rig.Overlay("app", true)
		draft.IPAM.IPv4 = []cnm.PoolConfig{{Pool: netip.MustParsePrefix("10.7.0.0/16")}}
		draft.Policies = []cnm.Policy{{Name: "all", From: []cnm.PolicyPeer{{Network: "app"}}}}
		n, err := here.CreateNetwork(c.T.Context(), draft)
		must(c, err)
		client := here.MustAttach(n, engine.Endpoint{Name: "client", Service: "web", IngressPorts: servicePorts(8080)})
		c.Advance(time.Second)
		seed := there.MustAttach(n, engine.Endpoint{Name: "seed"})
		c.Advance(time.Minute)
		there.Stop()
		like, count := here.Places(n.ID)[seed.Endpoint.ID], 0
		beside := func(others int) (least uint64) {
			putCopies(c, like, count+1, others)
			c.Advance(10 * time.Second)
			var all []uint64
			for count = others; count < others+5; {
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				count++
				putCopies(c, like, count, count)
				if got, err := here.Resolve(client.Sandbox.ID, fmt.Sprint("copy", count)); err != nil || len(got.Addresses) != 1 {
					t.Fatalf("copy%d resolves to %+v: %v", count, got, err)
				}
				runtime.ReadMemStats(&after)
				all = append(all, after.Mallocs-before.Mallocs)
			}
			return slices.Min(all)
		}
		if few, many := beside(100), beside(2000); many > few*3/2 {
			t.Errorf("a start elsewhere takes %d allocations beside 2,000 containers, and %d beside 100", many, few)
		}
	})
}
