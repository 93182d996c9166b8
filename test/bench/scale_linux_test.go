package bench_test

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// BenchmarkScale restarts and repairs a controller with many containers, and attaches others meanwhile.
func BenchmarkScale(b *testing.B) {
	for _, count := range []int{100, 1000} {
		b.Run(fmt.Sprint("containers=", count), func(b *testing.B) { benchScale(b, count) })
	}
}

func benchScale(b *testing.B, count int) {
	host, data, run := kerneltest.NewNamespace(b), b.TempDir(), fixture.RunFolder(b)
	open := func() libnetwork.NetworkController {
		return fixture.Must[libnetwork.NetworkController](b)(libnetwork.New(config.OptionHostNamespace(host), config.OptionDataDir(data),
			config.OptionExecRoot(run), config.OptionAnnounce(0, 0)))
	}
	c := open()
	networks := benchNetworks(b, c, count)
	for i := range count {
		fixture.Must[libnetwork.Sandbox](b)(fixture.Attach(networks[i%len(networks)], c, fmt.Sprint("present", i)))
	}
	var restart, cpu, repairing time.Duration
	var attaches []time.Duration
	for b.Loop() {
		c.Stop()
		began, used := time.Now(), processorTime(b)
		c = open()
		restart, cpu = restart+time.Since(began), cpu+processorTime(b)-used

		network := fixture.Must[libnetwork.Network](b)(c.NetworkByName(networks[0].Name()))
		repaired := make(chan error, 1)
		go func() {
			began := time.Now()
			err := fixture.Repair(b.Context(), c)
			repairing += time.Since(began)
			repaired <- err
		}()
		for done := false; !done; {
			began := time.Now()
			sb := fixture.Must[libnetwork.Sandbox](b)(fixture.Attach(network, c, "late"))
			attaches = append(attaches, time.Since(began))
			fixture.OK(b, sb.Delete())
			select {
			case err := <-repaired:
				fixture.OK(b, err)
				done = true
			default:
			}
		}
	}
	n := float64(b.N)
	slices.Sort(attaches)
	b.ReportMetric(float64(restart.Milliseconds())/n, "ms/restart")
	b.ReportMetric(float64(cpu.Milliseconds())/n, "ms-cpu/restart")
	b.ReportMetric(float64(repairing.Milliseconds())/n, "ms/repair")
	b.ReportMetric(float64(attaches[len(attaches)/2].Microseconds())/1000, "ms/attach-p50")
	b.ReportMetric(float64(attaches[len(attaches)-1].Microseconds())/1000, "ms/attach-max")
	fixture.Empty(b, c)
	c.Stop()
}

func processorTime(b *testing.B) time.Duration {
	b.Helper()
	var usage syscall.Rusage
	fixture.OK(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
