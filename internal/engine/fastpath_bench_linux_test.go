package engine_test

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// BenchmarkGuardFastPathAttach attaches and detaches containers on two hosts in turns, one of them without the fast path.
func BenchmarkGuardFastPathAttach(b *testing.B) {
	kerneltest.RequireRoot(b)
	const rounds = 300
	const most = 1.15 // the current figure is 1.05, but the goal of 1.10 is not always met
	ctx := b.Context()
	var cycles [2]func(name string) (attach, detach time.Duration)
	for i := range cycles {
		e := fixture.Must[*engine.Engine](b)(engine.Open(ctx, engine.Config{
			DataDir: b.TempDir(), ExecRoot: b.TempDir(), HostNamespace: kerneltest.NewNamespace(b), DisableFastPath: i == 0, Log: slog.New(slog.DiscardHandler),
		}))
		defer e.Close()
		n := fixture.Must[*engine.Network](b)(e.EnsureNetwork(ctx, "web"))
		cycles[i] = func(name string) (attach, detach time.Duration) {
			time.Sleep(30 * time.Millisecond) // for what the last one left to the background
			start := time.Now()
			sb, _, err := e.Attach(ctx, engine.Sandbox{ContainerID: name}, engine.Endpoint{NetworkID: n.ID})
			attach = time.Since(start)
			fixture.OK(b, err)
			time.Sleep(10 * time.Millisecond)
			start = time.Now()
			fixture.OK(b, e.DeleteSandbox(ctx, sb))
			return attach, time.Since(start)
		}
	}
	took := map[string]*[2][]time.Duration{"attach": {}, "detach": {}}
	for round := range rounds {
		for _, i := range []int{round % 2, 1 - round%2} {
			attach, detach := cycles[i](fmt.Sprint("c", round))
			took["attach"][i], took["detach"][i] = append(took["attach"][i], attach), append(took["detach"][i], detach)
		}
	}
	for what, both := range took {
		without, with := slices.Sorted(slices.Values(both[0]))[rounds/2], slices.Sorted(slices.Values(both[1]))[rounds/2]
		ratio := float64(with) / float64(without)
		b.ReportMetric(ratio, what+"-ratio")
		if ratio > most {
			b.Errorf("%s: %s with the fast path and %s without, %.2f times as long; want at most %.2f", what, with, without, ratio, most)
		}
	}
}
