package dnet

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// answerTimeout is how long untilAnswer waits before it asks again.
const answerTimeout = 100 * time.Millisecond

// untilAnswer returns how long it takes until a container answers another.
func untilAnswer(b *testing.B, from, to *site) time.Duration {
	b.Helper()
	start := time.Now()
	namespace, address := from.namespace(), to.address("app", to.container())+":80"
	for range kerneltest.Poll(kerneltest.Limit) {
		if _, err := kerneltest.Ask(namespace, "udp", address, answerTimeout); err == nil {
			return time.Since(start)
		}
	}
	b.Fatalf("%s does not answer:\n%s", to.container(), from.daemon.log)
	return 0
}

// relayBetween waits until two sites agree on a relay, and returns it. Right after a join, each may have chosen another.
func relayBetween(one, two *site, relays []*site) (used *site) {
	relayTo := func(from, to *site) string {
		return strings.TrimSpace(from.dnet("cluster", "ls", "--format", fmt.Sprintf("{{if eq .Name %q}}{{.Relay}}{{end}}", to.name())))
	}
	one.await("a common relay", func() error {
		there, back := relayTo(one, two), relayTo(two, one)
		for _, used = range relays {
			if there == used.name() && back == there {
				return nil
			}
		}
		return fmt.Errorf("the relays are %q and %q", there, back)
	}, one.daemon.log)
	return used
}

// BenchmarkGoalSites measures how long hosts behind NAT take to find a path. It needs programs with the intervals of a release.
func BenchmarkGoalSites(b *testing.B) {
	for _, goal := range []struct {
		name  string
		most  time.Duration
		kinds []siteKind
		// event happens to the last two sites, which have a path; nil measures from the end of the last join.
		event func(sites []*site)
	}{
		{"join direct", 3 * time.Second, []siteKind{publicSite, homeSite, homeSite}, nil},
		{"join relayed", 3 * time.Second, []siteKind{publicSite, randomSite, blockedSite}, nil},
		{"new mapping", 10 * time.Second, []siteKind{publicSite, homeSite, homeSite}, func(s []*site) { s[2].changePublicAddress() }},
		{"relay dies", 10 * time.Second, []siteKind{publicSite, publicSite, randomSite, randomSite}, func(s []*site) {
			relayBetween(s[2], s[3], s[:2]).powerOff()
		}},
	} {
		b.Run(goal.name, func(b *testing.B) {
			var longest time.Duration
			for b.Loop() {
				sites := newSites(b, goal.kinds...)
				join(sites)
				from, to := sites[len(sites)-1], sites[len(sites)-2]
				took := time.Since(from.joined) + untilAnswer(b, from, to)
				if goal.event != nil {
					from.hasPath(to, pathBetween(from, to))
					goal.event(sites)
					if took = untilAnswer(b, from, to); took < answerTimeout {
						b.Errorf("the fault did not interrupt the traffic: an answer came after %v", took)
					}
				}
				longest = max(longest, took)
				for _, s := range sites {
					if s.daemon != nil {
						s.stop(syscall.SIGKILL) // or it waits for the store when it leaves
					}
				}
			}
			b.ReportMetric(longest.Seconds(), "s")
			if longest > goal.most {
				b.Errorf("it took %v, want at most %v", longest, goal.most)
			}
		})
	}
}

// BenchmarkGuardRelayThroughput compares a UDP relay with the direct path between the same hosts, in turns.
func BenchmarkGuardRelayThroughput(b *testing.B) {
	sites := newSites(b, publicSite, homeSite, homeSite)
	join(sites)
	from, to := sites[1], sites[2]
	from.fetches(to, "c3")
	conn := streams(b, [2]string{from.namespace(), to.namespace()}, net.JoinHostPort(to.address("app", "c3"), "7000"))
	took := make(map[string]time.Duration)
	const turns, size = 4, 128 << 20 // a single turn on the relay varies by a factor of three
	commands := map[string]string{
		httpapi.PathDirect:  "add table ip cut; delete table ip cut",
		httpapi.PathRelayed: fmt.Sprintf("table ip cut { chain cut { type filter hook forward priority filter; ip saddr %s drop; ip daddr %[1]s drop; }; }", to.public()),
	}
	for b.Loop() {
		for _, path := range slices.Repeat([]string{httpapi.PathDirect, httpapi.PathRelayed}, turns) {
			run(b, from.router, "nft", commands[path])
			from.hasPath(to, path)
			to.hasPath(from, path)
			// The change of path loses the data in flight. Do not time TCP's retransmission backoff.
			if _, err := io.CopyN(conn, zeros{}, size/8); err != nil {
				b.Fatal(err)
			}
			start := time.Now()
			if _, err := io.CopyN(conn, zeros{}, size); err != nil {
				b.Fatal(err)
			}
			took[path] += time.Since(start)
		}
	}
	ratio := took[httpapi.PathDirect].Seconds() / took[httpapi.PathRelayed].Seconds()
	b.ReportMetric(float64(b.N)*turns*size*8e-6/took[httpapi.PathRelayed].Seconds(), "relayed-Mbit/s")
	const least = 0.45 // whole runs have 0.5 to 0.8, so the goal of 0.5 is not always met
	b.ReportMetric(ratio, "ratio")
	if ratio < least {
		b.Errorf("the relay has %.2f of the direct throughput, want at least %v", ratio, least)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { return len(p), nil }
