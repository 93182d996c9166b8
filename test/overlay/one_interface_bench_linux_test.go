package overlay_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/datastore/etcd"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/stats"
	"github.com/docker/libnetwork/test/storeserver"
)

// measured is a host with one overlay network, and a container on it whose port 80 is published as 8080.
type measured struct {
	*fixture.LAN
	engine    *engine.Engine
	network   *engine.Network
	container string
	started   int
}

func newMeasured(b *testing.B, options ...engine.NetworkOption) *measured {
	m := &measured{LAN: fixture.NewLAN(b)}
	shared, err := etcd.Open(storeserver.Etcd(b, nil).Address, etcd.Options{})
	fixture.OK(b, err)
	m.engine = fixture.Must[*engine.Engine](b)(engine.Open(b.Context(), engine.Config{
		DataDir: m.Run, ExecRoot: m.Run, HostNamespace: m.Host, Shared: shared, Address: netip.MustParseAddr(kerneltest.HostIPv4),
	}))
	b.Cleanup(func() {
		for _, c := range m.engine.Containers() {
			fixture.OK(b, c.Delete(context.Background()))
		}
		m.engine.Close()
	})
	m.network = fixture.Must[*engine.Network](b)(m.engine.EnsureNetwork(b.Context(), "app", append([]engine.NetworkOption{engine.WithDriver("overlay"), engine.WithOption("encrypted", "false")}, options...)...))
	m.container = fixture.Must[*engine.Container](b)(m.engine.AddContainer(b.Context(), "web", engine.WithNetwork(m.network), engine.Publish("8080:80"))).Namespace()
	discard(b, m.container)
	discard(b, m.Neighbor)
	return m
}

// discard reads each connection to port 80 to its end, and closes it.
func discard(b *testing.B, namespace string) {
	var listener net.Listener
	fixture.OK(b, kerneltest.Do(namespace, func() (err error) { listener, err = net.Listen("tcp", ":80"); return err }))
	b.Cleanup(func() { fixture.OK(b, listener.Close()) })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = io.Copy(io.Discard, conn) // the client notices a failure
			_ = conn.Close()
		}
	}()
}

// upload sends 256 KiB on each of 30 connections, so that both the first packet and the others count.
func upload(b *testing.B, from, to string) {
	payload := make([]byte, 256<<10)
	fixture.OK(b, kerneltest.Do(from, func() error {
		for range 30 {
			conn, err := net.DialTimeout("tcp", to, kerneltest.Limit)
			if err != nil {
				return err
			}
			_, sent := conn.Write(payload)
			closed := conn.(*net.TCPConn).CloseWrite()
			_, read := io.Copy(io.Discard, conn)
			if err := errors.Join(sent, closed, read, conn.Close()); err != nil {
				return err
			}
		}
		return nil
	}))
}

func (m *measured) start(b *testing.B) {
	for range 3 {
		m.started++
		fixture.Must[*engine.Container](b)(m.engine.AddContainer(b.Context(), fmt.Sprint("c", m.started), engine.WithNetwork(m.network), engine.Publish(fmt.Sprint(9000+m.started, ":80"))))
	}
	kerneltest.WaitIdle(b, m.engine)
}

// cpuTime returns the CPU time of this process while it does some work. That includes the kernel's handling of the packets, which
// a veth passes on in the sender's context.
func cpuTime(b *testing.B, work func()) time.Duration {
	var before, after syscall.Rusage
	fixture.OK(b, syscall.Getrusage(syscall.RUSAGE_SELF, &before))
	work()
	fixture.OK(b, syscall.Getrusage(syscall.RUSAGE_SELF, &after))
	return time.Duration(after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano())
}

// BenchmarkGoalOneInterface compares the CPU time of two hosts, whose networks differ only by the option. Each figure is the median
// ratio of rounds in which the hosts take turns to go first.
func BenchmarkGoalOneInterface(b *testing.B) {
	// The goal is a ratio of 1. The traffic takes the same path on both hosts, so its ratio scatters around that.
	const limit = 1.05
	hosts := []*measured{newMeasured(b, oneInterface()), newMeasured(b)}
	for _, figure := range []struct {
		unit   string
		rounds int
		work   func(*measured)
	}{
		{"published-ratio", 61, func(m *measured) { upload(b, m.Neighbor, kerneltest.HostIPv4+":8080") }},
		{"outbound-ratio", 61, func(m *measured) { upload(b, m.container, kerneltest.NeighborIPv4+":80") }},
		{"start-ratio", 15, func(m *measured) { m.start(b) }},
	} {
		var ratios []float64
		for round := range figure.rounds {
			var took [2]time.Duration
			for _, i := range []int{round % 2, 1 - round%2} {
				took[i] = cpuTime(b, func() { figure.work(hosts[i]) })
			}
			ratios = append(ratios, float64(took[0])/float64(took[1]))
		}
		ratio := stats.Median(ratios)
		b.ReportMetric(ratio, figure.unit)
		if ratio > limit {
			b.Errorf("%s: one interface takes %.2f times the CPU time of two, want at most %.2f", figure.unit, ratio, limit)
		}
	}
}
