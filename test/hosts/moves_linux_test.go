package hosts_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/util/parallel"
	_ "github.com/docker/libnetwork/stores/etcd"
	"github.com/docker/libnetwork/test/storeserver"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

// number is what a variable says, or the short form of a test.
func number(variable string, short int) int {
	if n, err := strconv.Atoi(os.Getenv(variable)); err == nil && n > 0 {
		return n
	}
	return short
}

// host is one of many. Its machine and its records outlive its engine.
type host struct {
	t       testing.TB
	config  engine.Config
	store   string
	machine *kerneltest.Fake
	*inside
}

type inside = engine.Engine

func (h *host) open() {
	h.t.Helper()
	var err error
	if h.config.Shared, err = engine.OpenStore("etcd", h.store, engine.StoreOptions{}); err != nil {
		h.t.Fatal(err)
	}
	e, err := engine.Open(context.Background(), h.config)
	if err != nil {
		h.t.Fatal(err)
	}
	h.inside = e
}

func hostID(i int) string { return fmt.Sprintf("%04x%060x", i+1, i+1) }

// newHost opens the engine of a host with a store, counted from zero.
func newHost(t testing.TB, store string, i int) *host {
	t.Helper()
	machine := kerneltest.NewFake()
	h := &host{t: t, store: store, machine: machine, config: engine.Config{
		Machine: machine, ID: hostID(i), Store: kept{memory.New()}, ExecRoot: t.TempDir(),
		Address: netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)}), Log: slog.New(slog.DiscardHandler),
	}}
	h.open()
	t.Cleanup(func() { h.Close() })
	return h
}

// newHosts returns hosts that have an overlay network in common.
func newHosts(t testing.TB, count int) (all []*host, network string) {
	t.Helper()
	etcd := storeserver.Etcd(t, nil)
	for i := range count {
		all = append(all, newHost(t, etcd.Address, i))
	}
	n, err := all[0].CreateNetwork(t.Context(), engine.Network{Name: "app", Driver: "overlay", EnableIPv4: true, Internal: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range all {
		for end := time.Now().Add(kerneltest.Limit); h.View().Network(n.ID) == nil; time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("a host has not got the network")
			}
		}
	}
	return all, n.ID
}

// kept is a store of records that is there for the next engine.
type kept struct{ engine.Store }

// Close implements engine.Store.
func (kept) Close() error { return nil }

func (h *host) attach(network, name string) error {
	_, _, err := h.Attach(h.t.Context(), engine.Sandbox{ContainerID: name}, engine.Endpoint{NetworkID: network, Name: name})
	return err
}

// BenchmarkGoalReachable measures how long a container takes that each of many hosts must know before it starts.
func BenchmarkGoalReachable(b *testing.B) {
	hosts, network := newHosts(b, number("HOSTS", 8))
	for i, h := range hosts {
		if err := h.attach(network, fmt.Sprint("first", i)); err != nil {
			b.Fatal(err)
		}
	}
	var took []time.Duration
	for b.Loop() {
		for range number("CONTAINERS", 40) {
			start := time.Now()
			if err := hosts[len(took)%len(hosts)].attach(network, fmt.Sprint("c", len(took))); err != nil {
				b.Fatal(err)
			}
			took = append(took, time.Since(start))
		}
	}
	slices.Sort(took)
	longest := took[len(took)*99/100]
	b.ReportMetric(took[len(took)/2].Seconds(), "median-s")
	b.ReportMetric(longest.Seconds(), "p99-s")
	if longest >= time.Second { // when a host is not waited for any longer
		b.Errorf("99 %% of the containers take %v", longest)
	}
}

// TestMoves: containers come, go and move between hosts at random, and daemons end and come back. After each burst
// all hosts lead frames where the containers are.
func TestMoves(t *testing.T) {
	hosts, network := newHosts(t, number("HOSTS", kerneltest.Count(4, 8)))
	random := rand.New(rand.NewPCG(kerneltest.Seed(t), 0))
	const burst = 50
	for done := 0; done < number("MOVES", kerneltest.Count(2, 4)*burst); done += burst {
		off := hosts[random.IntN(len(hosts))]
		off.Close()
		plans := make([][]string, len(hosts)) // of containers to start or to end, by host
		for range burst {
			i := random.IntN(len(hosts))
			plans[i] = append(plans[i], fmt.Sprint("c", random.IntN(3)))
		}
		parallel.Each(len(hosts), func(i int) {
			if hosts[i] != off {
				hosts[i].carryOut(network, plans[i], i)
			}
		})
		off.open()
		want := places(hosts, network)
		end := time.Now().Add(kerneltest.Limit)
		for _, h := range hosts {
			diff := cmp.Diff(h.without(want), h.forwards(), cmpopts.EquateEmpty())
			for ; diff != "" && time.Now().Before(end); diff = cmp.Diff(h.without(want), h.forwards(), cmpopts.EquateEmpty()) {
				time.Sleep(5 * time.Millisecond)
			}
			if diff != "" {
				t.Fatalf("after %d moves host %s leads frames otherwise (-want +got):\n%s", done+burst, h.config.Address, diff)
			}
		}
	}
}

// carryOut starts the containers of a host that are not there, and ends the others.
func (h *host) carryOut(network string, containers []string, i int) {
	for _, name := range containers {
		name = fmt.Sprintf("%s-%d", name, i)
		all := h.View().Sandboxes()
		at := slices.IndexFunc(all, func(sb *engine.Sandbox) bool { return sb.ContainerID == name })
		var err error
		if at >= 0 {
			err = h.DeleteSandbox(h.t.Context(), all[at])
		} else {
			err = h.attach(network, name)
		}
		if err != nil {
			h.t.Errorf("host %s, container %s: %v", h.config.Address, name, err)
		}
	}
}

// places returns where frames for each container go, such as "02:42:0a:00:00:02 192.0.2.1".
func places(hosts []*host, network string) (out []string) {
	for _, h := range hosts {
		for _, ep := range h.View().EndpointsOf(network) {
			if ep.SandboxID != "" {
				out = append(out, fmt.Sprint(ep.MAC, " ", h.config.Address))
			}
		}
	}
	slices.Sort(out)
	return out
}

func (h *host) without(places []string) []string {
	return slices.DeleteFunc(slices.Clone(places), func(p string) bool { return strings.HasSuffix(p, " "+h.config.Address.String()) })
}

// forwards returns where the host's machine sends frames.
func (h *host) forwards() (out []string) {
	parts, err := h.machine.Observe(h.t.Context(), "")
	if err != nil {
		h.t.Fatal(err)
	}
	for _, p := range parts {
		for _, f := range p.Forwards {
			if !strings.HasPrefix(f.Link, cnm.IngressTunnel{}.Link()) { // those are for hosts
				out = append(out, fmt.Sprint(f.MAC, " ", f.Host))
			}
		}
	}
	slices.Sort(out)
	return out
}
