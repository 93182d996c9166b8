package service

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// watched tells which services have been written to a namespace.
type watched struct {
	kernel.Host
	given chan map[netip.Addr][]netip.Addr
}

func (w watched) Apply(ctx context.Context, changes netstate.Changes) error {
	err := w.Host.Apply(ctx, changes)
	was, _ := changes[0].Was.(netstate.Balancers)
	if written := changes[0].Object.(netstate.Balancers).Except(was); len(written) > 0 {
		w.given <- written
	}
	return err
}

// TestChangeAmongMany: a change of one backend writes one service, however many a client's network has.
func TestChangeAmongMany(t *testing.T) {
	for _, count := range []int{1, kerneltest.Count(500, 10000)} {
		t.Run(fmt.Sprint("services=", count), func(t *testing.T) { changeAmong(t, count) })
	}
}

func BenchmarkGoalChangeAmongMany(b *testing.B) {
	for b.Loop() {
		took := changeAmong(b, 10000)
		b.ReportMetric(float64(took), "ns/change")
		if took > 5*time.Millisecond {
			b.Errorf("a change takes %v, want at most 5ms", took)
		}
	}
}

// changeAmong returns the time of the fastest of some changes.
func changeAmong(t testing.TB, count int) time.Duration {
	host, log := watched{kerneltest.NewHost(t), make(chan map[netip.Addr][]netip.Addr, 16)}, slog.New(slog.DiscardHandler)
	c := core.New(host, nil, log)
	f := New(Options{Core: c, Container: host.Container(), Log: log})
	c.Use(f)
	commit := func(change *cnm.Change) {
		c.Learn(change)
		change.RunAfterUnlock(t.Context())
	}
	commit(manyServices(count, kerneltest.NewNamespace(t)))
	ctx, cancel := context.WithCancel(t.Context())
	wait := c.Queue.Start(ctx)
	defer func() { cancel(); wait() }()
	address := netip.MustParseAddr("10.0.0.1")
	if first := <-host.given; len(first) != count || len(first[address]) == 1 {
		t.Fatalf("the client is told %d services, the first with %d slots", len(first), len(first[address]))
	}
	var took []time.Duration
	for i := range 41 {
		is := *c.View().Endpoint("second")
		is.Disabled = i%2 == 0
		start := time.Now()
		commit(&cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Was: c.View().Endpoint("second"), Is: &is}}})
		given := <-host.given
		took = append(took, time.Since(start))
		if slots := given[address]; len(given) != 1 || (len(slots) == 1) != is.Disabled {
			t.Fatalf("disabled %t: told %d services, the first with %d slots", is.Disabled, len(given), len(slots))
		}
	}
	return slices.Min(took)
}

// manyServices has a number of services with a member each, the first one with a second member, and a client.
func manyServices(count int, namespace string) *cnm.Change {
	c := &cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: &cnm.Network{ID: "net", Name: "net"}}}}
	sandbox := func(id string, n cnm.Namespace) {
		c.Sandboxes = append(c.Sandboxes, cnm.Pair[cnm.Sandbox]{Is: &cnm.Sandbox{ID: id, ContainerID: id, Namespace: n}})
	}
	sandbox("client", cnm.Namespace{Path: namespace})
	sandbox("members", cnm.Namespace{Kind: cnm.HostNamespace})
	add := func(ep cnm.Endpoint) {
		ep.NetworkID = "net"
		c.Endpoints = append(c.Endpoints, cnm.Pair[cnm.Endpoint]{Is: &ep})
	}
	address := netip.MustParseAddr("10.0.0.0")
	next := func() netip.Prefix { address = address.Next(); return netip.PrefixFrom(address, 8) }
	for i := range count {
		name := fmt.Sprint("service", i)
		add(cnm.Endpoint{ID: name, Name: name, IPv4: next(), Balanced: true})
	}
	for i := range count {
		add(cnm.Endpoint{ID: fmt.Sprint("member", i), Name: fmt.Sprint("member", i), IPv4: next(), SandboxID: "members", MyAliases: []string{fmt.Sprint("service", i)}})
	}
	add(cnm.Endpoint{ID: "second", Name: "second", IPv4: next(), SandboxID: "members", MyAliases: []string{"service0"}})
	add(cnm.Endpoint{ID: "client", Name: "client", IPv4: next(), SandboxID: "client"})
	return c
}
