package egress

import (
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/stats"
)

// inTurns times each function once in each round, and returns their median times. So all meet the same load of the machine.
func inTurns(b *testing.B, rounds int, all ...func() error) (medians []time.Duration) {
	times := make([][]time.Duration, len(all))
	for round := range rounds {
		for step := range all {
			i := (round + step) % len(all)
			began := time.Now()
			fixture.OK(b, all[i]())
			times[i] = append(times[i], time.Since(began))
		}
	}
	for _, one := range times {
		medians = append(medians, stats.Median(one))
	}
	return medians
}

// roundTrips returns a function that sends a request to the remote machine and a reply back, ten times. One goroutine has both ends,
// so no wake-up hides the cost of the firewall.
func (s *site) roundTrips(c *engine.Container, size int) func() error {
	var listener net.Listener
	var client net.Conn
	s.resolve(c, "www.example.org", dns.RcodeSuccess)
	fixture.OK(s, kerneltest.Do(s.Remote, func() (err error) { listener, err = net.Listen("tcp", ":7"); return err }))
	fixture.OK(s, kerneltest.Do(c.Namespace(), func() (err error) { client, err = net.Dial("tcp", kerneltest.RemoteIPv4+":7"); return err }))
	server, buffer := fixture.Must[net.Conn](s)(listener.Accept()), make([]byte, size)
	fixture.OK(s, listener.Close())
	s.Cleanup(func() { _, _ = client.Close(), server.Close() })
	return func() error {
		for range 10 {
			for _, ends := range [][2]net.Conn{{client, server}, {server, client}} {
				_, writeErr := ends[0].Write(buffer)
				if _, err := io.ReadFull(ends[1], buffer); err != nil || writeErr != nil {
					return errors.Join(writeErr, err)
				}
			}
		}
		return nil
	}
}

// BenchmarkGoalOpenConnection compares a selected container, and one beside it, with one on a host without policies.
func BenchmarkGoalOpenConnection(b *testing.B) {
	plain, s := newSite(b, ""), newSite(b, "")
	s.create("names", "app=build", "*.example.org:7")
	base, build, other := plain.add("base", "base"), s.add("build", "build"), s.add("other", "other")
	for b.Loop() {
		for name, size := range map[string]int{"1B": 1, "32KiB": 32 << 10} {
			// Connections differ by several percent, by where their buffers are. So this is the median of many.
			var more [2][]float64
			var took []time.Duration
			for range 41 {
				took = inTurns(b, 60, plain.roundTrips(base, size), s.roundTrips(build, size), s.roundTrips(other, size))
				for i := range more {
					more[i] = append(more[i], 100*(took[i+1].Seconds()/took[0].Seconds()-1))
				}
			}
			selected, beside := stats.Median(more[0]), stats.Median(more[1])
			b.ReportMetric(took[0].Seconds()*1e6/10, name+"-µs")
			b.ReportMetric(selected, name+"-selected-%")
			b.ReportMetric(beside, name+"-other-%")
			if selected > 5 || beside > 3 { // two equal hosts differ by up to 2 %
				b.Errorf("round trips of %s take %.1f %% longer for a selected container and %.1f %% for another; the goals are 5 and none", name, selected, beside)
			}
		}
	}
}

// lookups returns a function that resolves the next of so many names, each time to a new address.
func (s *site) lookups(c *engine.Container, names int) func() error {
	var conn *dns.Conn
	fixture.OK(s, kerneltest.Do(c.Namespace(), func() (err error) { conn, err = dns.Dial("udp", fixture.Embedded); return err }))
	s.Cleanup(func() { _ = conn.Close() })
	next := 0
	return func() error {
		next++
		name := fmt.Sprintf("%s%d.n%d.example.org.", c.ID(), next, next%names)
		reply, _, err := (&dns.Client{Timeout: kerneltest.Limit}).ExchangeWithConn(new(dns.Msg).SetQuestion(name, dns.TypeA), conn)
		if err == nil && len(reply.Answer) == 0 {
			err = fmt.Errorf("%s: %s", name, dns.RcodeToString[reply.Rcode])
		}
		return err
	}
}

// BenchmarkGoalAnswer measures what a policy adds to a forwarded answer with a new address: with 10 names, and with 10,000 whose
// addresses are all open.
func BenchmarkGoalAnswer(b *testing.B) {
	plain := newSite(b, "")
	all := []func() error{plain.lookups(plain.add("base", "base"), 1)}
	for _, names := range []int{10, 10_000} {
		s, allow := newSite(b, ""), []string(nil)
		for i := range names {
			allow = append(allow, fmt.Sprintf("*.n%d.example.org:443", i))
		}
		s.create("names", "app=build", allow...)
		lookup := s.lookups(s.add("build", "build"), names)
		inTurns(b, names, lookup)
		all = append(all, lookup, s.lookups(s.add("other", "other"), 1))
	}
	for b.Loop() {
		took := inTurns(b, 1000, all...)
		few, many, other := took[1]-took[0], took[3]-took[0], took[4]-took[0]
		for name, d := range map[string]time.Duration{"plain-µs": took[0], "10-names-more-µs": few, "10000-names-more-µs": many, "other-more-µs": other} {
			b.ReportMetric(d.Seconds()*1e6, name)
		}
		if max(few, many) > 300*time.Microsecond || took[3] > took[1]*5/4 || other > took[0]/5 {
			b.Errorf("an answer takes %s; a policy adds %s with 10 names, %s with 10,000, and %s for another container", took[0], few, many, other)
		}
	}
}

// cpuTime returns the CPU time that this process has used.
func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	fixture.OK(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
