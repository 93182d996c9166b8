package docker

import (
	"fmt"
	"testing"
	"time"

	"github.com/docker/libnetwork/engine/enginetest"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/stats"
)

// BenchmarkGoalTestHosts times package enginetest as it creates a network with three hosts, and netavark as it connects
// three containers to a new network. Only our time includes creating the namespaces and starting DNS servers.
func BenchmarkGoalTestHosts(b *testing.B) {
	const rounds, hosts = 15, 3
	kerneltest.RequireRoot(b)
	ok(b, mountProc())

	var ours, theirs []float64 // milliseconds
	measure := func(times *[]float64, operation func()) {
		began := time.Now()
		operation()
		*times = append(*times, time.Since(began).Seconds()*1000)
	}

	for range rounds {
		measure(&ours, func() {
			network := enginetest.NewNetwork(b)
			for i := range hosts {
				network.AddHost(fmt.Sprint("host", i))
			}
		})

		rival := newNetavark(b, kerneltest.NewNamespace(b))
		rival.noPorts = true
		var namespaces [hosts]string
		for i := range namespaces {
			namespaces[i] = kerneltest.NewNamespace(b)
		}
		measure(&theirs, func() {
			for i, namespace := range namespaces {
				rival.run("setup", i, namespace)
			}
		})
	}

	our, their := stats.Median(ours), stats.Median(theirs)
	b.ReportMetric(our, "ms/enginetest")
	b.ReportMetric(their, "ms/netavark")
	if our > their {
		b.Errorf("three test hosts take %.1f ms, against netavark's %.1f", our, their)
	}
}
