package docker

import (
	"fmt"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/fixture/pages"
	"github.com/docker/libnetwork/test/stats"
)

// BenchmarkGoalOperations times the library and netavark, in turns, as they connect a container with a published port to a bridge
// network, and remove it. The network has one other container. Only the library's time includes creating the namespace and
// starting a DNS server, and only netavark's includes starting a process.
func BenchmarkGoalOperations(b *testing.B) {
	const rounds, goal, confinedGoal = 31, 5, 10
	kerneltest.RequireRoot(b)
	ok(b, mountProc())

	e, err := engine.OpenForProgram(b.Context(), engine.Config{DataDir: b.TempDir(), ExecRoot: fixture.RunFolder(b), HostNamespace: kerneltest.NewNamespace(b)})
	ok(b, err)
	defer e.Close()
	network, err := e.EnsureNetwork(b.Context(), "n")
	ok(b, err)
	add := func(number int, options ...engine.ContainerOption) *engine.Container {
		options = append(options, engine.WithNetwork(network), engine.Publish(fmt.Sprint(80+number, ":80")))
		c, err := e.AddContainer(b.Context(), fmt.Sprint("c", number), options...)
		ok(b, err)
		return c
	}
	resident := add(1)
	defer func() { ok(b, resident.Delete(b.Context())) }()

	rival := newNetavark(b, kerneltest.NewNamespace(b))
	rival.run("setup", 1, kerneltest.NewNamespace(b))

	var ours, theirs [2][]float64 // milliseconds to connect and to remove
	var confined []float64        // milliseconds for both, with an allow-list
	measure := func(times *[]float64, operation func()) {
		time.Sleep(50 * time.Millisecond) // for what the kernel frees in the background
		began := time.Now()
		operation()
		*times = append(*times, time.Since(began).Seconds()*1000)
	}
	for range rounds {
		var c *engine.Container
		namespace := kerneltest.NewNamespace(b)
		measure(&ours[0], func() { c = add(2) })
		measure(&theirs[0], func() { rival.run("setup", 2, namespace) })
		measure(&ours[1], func() { ok(b, c.Delete(b.Context())) })
		measure(&theirs[1], func() { rival.run("teardown", 2, namespace) })
	}
	for range rounds {
		measure(&confined, func() { ok(b, add(2, engine.WithEgress("pypi.org:443")).Delete(b.Context())) })
	}

	table := tableHead("Median", "`engine`", "netavark "+rival.version)
	for i, title := range []string{"Connect a container with a published port", "Remove it"} {
		our, their := stats.Median(ours[i]), stats.Median(theirs[i])
		table += tableRow(title, fmt.Sprintf("%.1f ms", our), fmt.Sprintf("%.0f ms", their))
		if their < goal*our {
			b.Errorf("%s: %.1f ms against netavark's %.1f; the goal is %d times as fast", title, our, their, goal)
		}
	}

	our, their := stats.Median(confined), stats.Median(theirs[0])+stats.Median(theirs[1])
	table += tableRow("Both, with an allow-list (netavark: without)", fmt.Sprintf("%.1f ms", our), fmt.Sprintf("%.0f ms", their))
	if their < confinedGoal*our {
		b.Errorf("with an allow-list: %.1f ms against netavark's %.1f; the goal is %d times as fast", our, their, confinedGoal)
	}

	fmt.Print(table) // the log of a benchmark is cut short
	if *pathDocs != "" {
		pages.ReplaceTable(b, *pathDocs+"/performance.md", table)
	}
}
