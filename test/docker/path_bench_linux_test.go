package docker

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/pages"
)

var (
	pathDocs   = flag.String("docs", "", "the `directory` of the manual, whose tables the benchmarks replace")
	pathScenes = flag.String("scenes", "dnet,dnet-cached,full,iptables,iptables-cached,busy,busy-cached,crowded,docker,netavark", "the scenes that BenchmarkGuardPacketPath builds; kernel needs WireGuard")
	pathOnly   = flag.String("paths", "", "a regular `expression` for the scene/path/load that it measures, as for a profile")
	pathRounds = flag.Int("rounds", 81, "how often it measures each round trip; streams take a quarter of that")
	pathStream = flag.Int("stream", 48, "the size of a stream, in MiB")
	pathWrk    = flag.Int("wrk", 61, "how many short turns wrk gets against nginx on a path; 0 leaves that out")
)

// pathRow is a row of the tables. A scene whose name ends in "-cached" is the same with the setting flowcache.
type pathRow struct {
	title, name, baseline string
	// trip and cachedTrip are the most for a TCP round trip, without and with the setting, and stream the least for a
	// stream; zero is no limit. Most guard the current figure plus noise.
	trip, cachedTrip, stream float64
}

func pathRows() []pathRow {
	return []pathRow{
		{"The host's own traffic", "dnet/host", "host", 1.18, 0, 0},
		{"... beside services and policies", "busy/host", "host", 0, 0, 0},
		{"... beside 100 networks and 1,000 ports", "crowded/host", "host", 0, 0, 0},
		{"Bridge", "dnet/bridge", "bridge", 1.10, 1.10, 0},
		{"... with a service", "busy/served", "bridge", 0, 0, 0},
		{"... beside 100 networks and 1,000 ports", "crowded/bridge", "bridge", 1.10, 0, 0},
		{"... without the fast path", "full/bridge", "bridge", 0, 0, 0},
		{"Published port", "dnet/port", "port", 0, 0.90, 0},
		{"... with the iptables backend", "iptables/port", "port", 0, 0.97, 0},
		{"... beside services and policies", "busy/port", "port", 0, 0.90, 0},
		{"... beside 100 networks and 1,000 ports", "crowded/port", "port", 0, 0, 0},
		{"Outbound", "dnet/outbound", "outbound", 0, 0.90, 0},
		{"... with the iptables backend", "iptables/outbound", "outbound", 0, 0.97, 0},
		{"Overlay, unencrypted", "dnet/overlay", "overlay", 1.26, 0.96, 0.80},
		{"... with a service", "served/overlay", "overlay", 0, 0, 0},
		{"... beside services and policies", "busy/overlay", "overlay", 1.42, 1.07, 0},
		{"... to a VIP", "busy/vip", "overlay", 1.47, 1.12, 0},
		{"... through a policy", "busy/policy", "overlay", 1.42, 1.07, 0},
		{"... without the fast path", "full/overlay", "overlay", 0, 0, 0},
		{"Published service, by a host without a backend", "busy/mesh", "mesh", 1.89, 0.90, 0},
		{"Overlay, encrypted by `dnet-wireguard`", "dnet/encrypted", "encrypted", 0, 0, 0.80},
		{"Overlay with a service, encrypted by the kernel", "kernel/encrypted", "kernel/encrypted", 1.27, 0, 0.70},
	}
}

// cached returns the name of the row's path with the setting flowcache.
func (row pathRow) cached() string { return strings.Replace(row.name, "/", "-cached/", 1) }

// rival returns the name of the row's path in another program's scene, or "".
func (row pathRow) rival(scene string) string {
	if path, plain := strings.CutPrefix(row.name, "dnet/"); plain {
		return scene + "/" + path
	}
	return ""
}

// BenchmarkGuardPacketPath compares what packets cost on each path with the same path built by hand, and with Docker and netavark.
// It measures all of them in shuffled turns and takes the median of each round's ratio, so a busy machine changes little.
// "make bench-path" writes the tables of the manual.
func BenchmarkGuardPacketPath(b *testing.B) {
	kerneltest.RequireRoot(b)
	ok(b, mountProc())
	var missed []string
	// Apart from the limits, since a failure prints the logs of all engines.
	b.Run("all", func(b *testing.B) { missed = comparePaths(b) })
	for _, text := range missed {
		b.Error(text)
	}
}

// comparePaths returns the limits that were exceeded.
func comparePaths(b *testing.B) []string {
	r, versions := newRack(b), make(map[string]string)
	r.byHand()
	for scene := range strings.SplitSeq(*pathScenes, ",") {
		kind, cached := strings.CutSuffix(scene, "-cached")
		settings := map[bool]string{true: "flowcache = true\n"}[cached]
		build, known := map[string]func(){
			"dnet": func() { r.plain(scene, settings) }, "full": func() { r.plain(scene, "disablefastpath = true\n") },
			"iptables": func() { r.daemons(1, settings+"firewallbackend = 'iptables'\n")[0].single(scene) },
			"kernel":   r.kernel, "busy": func() { r.busy(scene, settings) }, "crowded": r.crowded,
			"docker": func() { versions[scene] = r.docker() }, "netavark": func() { versions[scene] = r.netavark() },
		}[kind]
		if !known {
			b.Fatalf("there is no scene %q", scene)
		}
		build()
	}
	only := regexp.MustCompile(*pathOnly)
	probes := r.measureHTTP(only)
	maps.Copy(probes, r.measure(only))
	summary, details := summaryTable(probes, versions), detailTables(probes)
	fmt.Print(summary, "\n", details) // the log of a benchmark is cut short
	if *pathDocs != "" {
		pages.ReplaceTable(b, *pathDocs+"/performance.md", summary)
		pages.ReplaceTable(b, *pathDocs+"/internals/benchmarks.md", details)
	}
	return exceededLimits(probes)
}

// measure returns the probes by "scene/path/load".
func (r *rack) measure(only *regexp.Regexp) map[string]*probe {
	probes, servers := make(map[string]*probe), make(listeners)
	connects := regexp.MustCompile(`^(hand|dnet|served|busy|docker|netavark)/(port|outbound|overlay)$`)
	for name, way := range r.routes {
		for _, load := range []string{loadTCP, loadIPv6, loadUDP, loadStream, loadConnect} {
			// The round trips of a userspace tunnel are those of the scheduler.
			userspace := strings.HasSuffix(name, "/encrypted") && !strings.Contains(name, "kernel/")
			if !only.MatchString(name+"/"+load) || (userspace && load != loadStream) {
				continue
			}
			if load == loadConnect && !connects.MatchString(name) {
				continue
			}
			if p := servers.open(r.b, way, load); p != nil {
				probes[name+"/"+load] = p
			}
		}
	}
	measured(probes).takeTurns(r.b)
	return probes
}

// takeTurns measures all probes in shuffled order, once in each round.
func (m measured) takeTurns(b *testing.B) {
	unpin, err := pinThread()
	ok(b, err)
	defer unpin()
	const trips, connections, roundsPerStream = 200, 20, 4
	names, clocks := slices.Collect(maps.Keys(m)), cpuClocks()
	for round := range *pathRounds {
		rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		for _, name := range names {
			var err error
			switch p := m[name]; {
			case strings.HasSuffix(name, loadConnect):
				err = p.connections(connections)
			case !strings.HasSuffix(name, loadStream):
				err = p.trips(trips)
			case round%roundsPerStream != 0:
			case strings.Contains(name, "kernel/"):
				err = p.stream(func() int64 { return machineTime(b) })
			case strings.Contains(name, "/encrypted/"):
				err = p.stream(func() int64 { return cpuTime(clocks) })
			default:
				err = p.stream(func() int64 { return cpuTime([]int32{unix.CLOCK_THREAD_CPUTIME_ID}) })
			}
			if err != nil {
				b.Fatalf("%s: %v", name, err)
			}
		}
	}
}
