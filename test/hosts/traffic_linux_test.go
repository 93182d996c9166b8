package hosts_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/etcd"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/intervals"
	"github.com/docker/libnetwork/internal/util/undo"
	"github.com/docker/libnetwork/test/storeserver"
)

// answered is a fake kernel whose probes all hosts answer.
type answered struct{ kernel.Host }

func (a answered) Ports() kernel.Ports { return answeredPorts{a.Host.Ports()} }

type answeredPorts struct{ kernel.Ports }

func (answeredPorts) Probes(context.Context, string) (kernel.ProbeSocket, error) {
	return &echo{}, nil
}

type echo struct{ sent []netstate.MAC }

func (e *echo) Send(to netstate.MAC, _ bool) error { e.sent = append(e.sent, to); return nil }
func (e *echo) Close() error                       { return nil }

func (e *echo) Recipients() ([]netip.Addr, error) { return nil, nil }

func (e *echo) Receive() (answered, synced []netstate.MAC) {
	answered, e.sent = e.sent, nil
	return answered, answered
}

// counted is a connection that adds up what it carries.
type counted struct {
	net.Conn
	bytes *atomic.Int64
}

func (c counted) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.bytes.Add(int64(n))
	return n, err
}

func (c counted) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.bytes.Add(int64(n))
	return n, err
}

// bare is an agent without other features: it acknowledges what it learns at once, and its containers are only records.
type bare struct {
	*agent.Agent
	network *cnm.Network
	bytes   atomic.Int64
}

// Follow implements cnm.Feature.
func (a *bare) Follow(_ context.Context, v *cnm.View, _ *cnm.Change) {
	if remote := v.Elsewhere(a.network.ID); remote != nil {
		a.Table.Acks.Applied(a.network.ID, remote.Cursor, 0)
	}
}

func placeOf(n *cnm.Network, host int, name string) cluster.RemoteEndpoint {
	return cluster.RemoteEndpoint{
		Schema: cluster.RecordVersion, Node: hostID(host), NetworkID: n.ID, Name: name, Container: name, Names: []string{name}, Published: 1,
		MAC: netstate.MAC{2, 4: byte(host >> 8), 5: byte(host)}, Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 9, byte(host >> 8), byte(host)})},
	}
}

// connect records a container with the name and addresses of a place, and returns the change that deletes it.
func (a *bare) connect(id string, p cluster.RemoteEndpoint) (disconnect *cnm.Change) {
	sb := &cnm.Sandbox{ID: id, ContainerID: p.Name}
	ep := &cnm.Endpoint{ID: id, Name: p.Name, NetworkID: p.NetworkID, SandboxID: id, MAC: p.MAC, IPv4: netip.PrefixFrom(p.Addresses[0], 16)}
	a.Local.Core.Learn(&cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Is: ep}}, Sandboxes: []cnm.Pair[cnm.Sandbox]{{Is: sb}}})
	return &cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Was: ep}}, Sandboxes: []cnm.Pair[cnm.Sandbox]{{Was: sb}}}
}

// start runs the agent of a host until ctx is done.
func (a *bare) start(ctx context.Context, group *sync.WaitGroup, store string, host int, tunnel cnm.IngressTunnel) error {
	shared, err := etcd.Open(store, etcd.Options{Timeout: time.Minute, Dial: func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		return counted{conn, &a.bytes}, err
	}})
	if err != nil {
		return err
	}
	machine, disk, log := answered{kerneltest.NewFake()}, memory.New(), slog.New(slog.DiscardHandler)
	c := core.New(machine, disk, log)
	c.LoadSelf(func(self *cnm.Self) { self.ID, self.IngressTunnels = hostID(host), []cnm.IngressTunnel{tunnel} })
	a.Agent, err = agent.New(ctx, agent.Options{Core: c, Host: machine, Shared: shared, Disk: disk, Drivers: &providers.Set{}, ServiceMask: 0xffc00000, Log: log})
	if err != nil {
		return errors.Join(err, shared.Close())
	}
	c.Learn(&cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: a.network}}})
	a.connect(hostID(host), placeOf(a.network, host, fmt.Sprint("first", host)))
	c.Use(a)
	var loops sync.WaitGroup
	a.Start(func(loop func(context.Context)) { loops.Go(func() { loop(ctx) }) })
	loops.Go(c.Queue.Start(ctx))
	group.Go(func() { loops.Wait(); _ = shared.Close() })
	return nil
}

// cycle does with the table what a container's start and stop do, but for the claim of its address.
func (a *bare) cycle(ctx context.Context, id string) error {
	ep := &cnm.Endpoint{ID: id, Name: id[:12], NetworkID: a.network.ID}
	_, claimed, err := a.Table.ClaimEndpoint(ctx, new(undo.Stack), a.network, ep)
	if err != nil {
		return err
	}
	disconnect := a.connect(id, placeOf(a.network, 0, ep.Name))
	claimed()
	a.Table.Acks.Await(ctx, a.network.ID, id)
	time.Sleep(2 * time.Second) // or a slow host acknowledges the start and the stop at once
	a.Local.Core.Learn(disconnect)
	a.Table.ReleaseEndpoints(ctx, []*cnm.Endpoint{ep})
	for pause := 250 * time.Millisecond; pause < time.Minute; pause *= 2 { // as the core's queue does for a resting address
		release, done, err := a.Table.Acks.Released(ctx, a.network.ID, id, netip.Addr{})
		var unaware []string
		if done {
			unaware, err = a.Table.Acks.Unaware(ctx, release, false)
		}
		if err != nil || (done && len(unaware) == 0) {
			return err
		}
		time.Sleep(pause)
	}
	return errors.New("the release is not acknowledged by all hosts")
}

// newAgents returns hosts that have a container each in one network, and a function that stops them.
func newAgents(b *testing.B, count int) (all []*bare, stop func()) {
	server, tunnel := storeserver.Etcd(b, nil), cnm.IngressTunnel{Idle: true}
	n := &cnm.Network{Schema: cluster.RecordVersion, ID: hostID(count), Name: "app", Driver: "overlay", Scope: cnm.Global, TunnelID: 5000}
	n.Subnets4 = []cnm.Subnet{{Pool: cnm.Pool{Prefix: netip.MustParsePrefix("10.9.0.0/16")}}}
	records := map[string]any{"global/network/" + n.ID: n}
	for i := range count {
		first := placeOf(n, i, fmt.Sprint("first", i))
		all = append(all, &bare{network: n})
		records["global/endpoint/"+n.ID+"/"+hostID(i)] = first
		records["global/host/"+hostID(i)] = cluster.Host{Schema: cluster.RecordVersion, ID: hostID(i), Reads: cluster.Reads}
		tunnel.Hosts = append(tunnel.Hosts, cnm.IngressPeer{ID: hostID(i)})
	}
	shared, err := etcd.Open(server.Address, etcd.Options{})
	if err != nil {
		b.Fatal(err)
	}
	err = shared.Update(b.Context(), func(tx cnm.Tx) (err error) {
		for key, record := range records {
			value, encodeErr := json.Marshal(record)
			err = errors.Join(err, encodeErr, tx.Put(key, value))
		}
		return err
	})
	if err := errors.Join(err, shared.Close()); err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithCancel(b.Context())
	var group sync.WaitGroup
	b.Cleanup(group.Wait)
	b.Cleanup(cancel)
	const batch = 50 // all share this machine, which the first reads and heartbeats of more would overload
	for i, a := range all {
		if err := a.start(ctx, &group, server.Address, i, tunnel); err != nil {
			b.Fatal(err)
		}
		if started := i + 1; started%batch == 0 || started == count {
			awaitQuiet(b, all[:started])
		}
	}
	return all, func() { cancel(); group.Wait() }
}

// awaitQuiet waits until these hosts all know that they have ended their heartbeats.
func awaitQuiet(b *testing.B, started []*bare) {
	end := time.Now().Add(5 * time.Minute)
	for _, a := range started {
		for !a.Table.Synced() || len(slices.DeleteFunc(a.Table.Others(), func(h cluster.Host) bool { return !h.Quiet })) < len(started)-1 {
			time.Sleep(time.Second)
			if time.Now().After(end) {
				b.Fatalf("%d hosts do not end their heartbeats", len(started))
			}
		}
	}
}

// agentTraffic returns a host's mean bytes per idle second, and per cycle of a container on the first host: for the others, and for all.
func agentTraffic(b *testing.B, count int) map[string]float64 {
	all, stop := newAgents(b, count)
	defer stop()
	cycle := func(i int) {
		if err := all[0].cycle(b.Context(), hostID(count+i)); err != nil {
			b.Fatal(err)
		}
	}
	cycle(0) // after it all hosts have written their first acknowledgements
	during := func(do func()) (first, others, seconds float64) {
		for _, a := range all {
			a.bytes.Store(0)
		}
		start := time.Now()
		do()
		for _, a := range all[1:] {
			others += float64(a.bytes.Load())
		}
		return float64(all[0].bytes.Load()), others, time.Since(start).Seconds()
	}
	first, others, seconds := during(func() { time.Sleep(2 * intervals.Get().Heartbeat) })
	idleFirst, idleOthers := first/seconds, others/seconds
	const cycles = 4
	first, others, seconds = during(func() {
		for i := range cycles {
			cycle(1 + i)
		}
	})
	first, others = (first-idleFirst*seconds)/cycles, (others-idleOthers*seconds)/cycles
	hosts := float64(count)
	return map[string]float64{"B/s-idle": (idleFirst + idleOthers) / hosts, "B/cycle-others": others / (hosts - 1), "B/cycle-all": (first + others) / hosts}
}

// BenchmarkGoalAgentTraffic compares a host's traffic with etcd among 3 and 500 hosts, or as many as AGENTS says. A real
// cluster of that size needs a service mask of 10 bits, which changes nothing in the store.
func BenchmarkGoalAgentTraffic(b *testing.B) {
	const flat, small = 1.5, 3
	large := number("AGENTS", 500)
	for b.Loop() {
		few, many := agentTraffic(b, small), agentTraffic(b, large)
		b.Log(few, many) // a benchmark that fails reports no metrics
		for _, unit := range slices.Sorted(maps.Keys(few)) {
			b.ReportMetric(few[unit], fmt.Sprint(unit, "/", small))
			b.ReportMetric(many[unit], fmt.Sprint(unit, "/", large))
			if few[unit] <= 0 || many[unit] > flat*few[unit] {
				b.Errorf("%s: %.0f among %d hosts and %.0f among %d; want at most %v times as much", unit, few[unit], small, many[unit], large, flat)
			}
		}
	}
}
