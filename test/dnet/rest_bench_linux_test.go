package dnet

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/stats"
)

// loggedDown is what a daemon logs when it takes a host for down.
const loggedDown = "a host answers no probes"

// BenchmarkGoalFiftyHosts runs 50 daemons, each with a backend of one encrypted network. It compares a host's traffic at rest
// among 10 and 30 of them, starts all 50 at once, and then switches one off. It needs programs with the intervals of a release.
func BenchmarkGoalFiftyHosts(b *testing.B) {
	for b.Loop() {
		hosts := newHosts(b, 50)
		line, joined := joinLine(b, hosts[0].dnet("cluster", "init")), 0
		hosts[0].dnet("network", "create", "--driver", "overlay", "--subnet", "10.9.0.0/16", "app")
		hosts[0].dnet("service", "create", "web.app")
		grow := func(count int) []*machine {
			for ; joined < count; joined++ {
				if joined > 0 {
					hosts[joined].dnet(line...)
					awaitCalm(hosts[:joined+1])
				}
				hosts[joined].connect("app", fmt.Sprint("c", joined), "--service", "web")
			}
			hosts[0].awaitUp(count)
			return hosts[:count]
		}
		few, many := bytesAtRest(b, grow(10)), bytesAtRest(b, grow(30))
		b.ReportMetric(few, "B/s-10")
		b.ReportMetric(many, "B/s-30")
		if few <= 0 || many > flat*few {
			b.Errorf("a host at rest moves %.0f B/s among 30 and %.0f among 10; want at most %v times as much", many, few, flat)
		}
		bootTogether(b, grow(len(hosts)))
		noticeFailure(b, hosts)
	}
}

// awaitCalm waits until the hosts use less than one core. All of them work at each join, and here they share one machine.
func awaitCalm(hosts []*machine) {
	hosts[0].awaitFor(time.Minute, "the hosts to rest", func() error {
		if cores := coresUsed(hosts, 300*time.Millisecond); cores > 1 {
			return fmt.Errorf("%d use %.1f cores", len(hosts), cores)
		}
		return nil
	}, hosts[0].daemon.log)
}

func (m *machine) awaitUp(count int) {
	m.awaitFor(2*time.Minute, "all hosts to be up", func() error {
		if out, err := m.try("cluster", "ls", "--format", "{{.Status}}"); err != nil || strings.Count(out, "up") < count {
			return errors.Join(err, errors.New(out))
		}
		return nil
	}, m.daemon.log)
}

// bytesAtRest returns what the median host sends and receives in a second.
func bytesAtRest(b *testing.B, hosts []*machine) float64 {
	const window = 20 * time.Second
	counters := regexp.MustCompile(`"bytes":(\d+)`)
	read := func(m *machine) (sum float64) {
		for _, found := range counters.FindAllStringSubmatch(run(b, m.host, "ip", "-json", "-stats", "link", "show", "eth0"), -1) {
			count, _ := strconv.ParseFloat(found[1], 64) // digits
			sum += count
		}
		return sum
	}
	time.Sleep(25 * time.Second) // heartbeats end with the first one after all probes are answered
	rates := make([]float64, len(hosts))
	for i, m := range hosts {
		rates[i] = read(m)
	}
	time.Sleep(window)
	for i, m := range hosts {
		rates[i] = (read(m) - rates[i]) / window.Seconds()
	}
	return stats.Median(rates)
}

// coresUsed returns how many cores the hosts' processes keep busy for a time.
func coresUsed(hosts []*machine, window time.Duration) float64 {
	total := func() (sum time.Duration) {
		for _, m := range hosts {
			for _, u := range m.scratch.Usage() {
				sum += u.CPU
			}
		}
		return sum
	}
	start, before := time.Now(), total()
	time.Sleep(window)
	elapsed := time.Since(start)
	return float64(total()-before) / float64(elapsed)
}

// bootTogether starts all daemons at once. After a minute they must use at most one core, and take no host for down.
func bootTogether(b *testing.B, hosts []*machine) {
	for i := range hosts {
		hosts[len(hosts)-1-i].stop(syscall.SIGTERM) // the etcd members last
	}
	start := time.Now()
	for _, m := range hosts {
		m.daemon = m.run()
	}
	for _, m := range hosts {
		m.scratch.AwaitDaemon(b, m.daemon.process)
	}
	hosts[len(hosts)-1].awaitUp(len(hosts))
	b.ReportMetric(time.Since(start).Seconds(), "s-until-up")
	time.Sleep(time.Until(start.Add(time.Minute)))
	cores := coresUsed(hosts, 30*time.Second)
	b.ReportMetric(cores, "cores")
	if cores <= 0 || cores > 1 || time.Since(start) > 2*time.Minute {
		b.Errorf("%d hosts use %.2f cores, %v after their start", len(hosts), cores, time.Since(start))
	}
	for _, m := range hosts {
		if log := m.daemon.log.String(); strings.Contains(log, loggedDown) {
			b.Fatalf("a host is taken for down:\n%s", log)
		}
	}
}

// noticeFailure switches off a host. One that has just sent to it must notice that as fast as in a small cluster, and one that has
// not must hear of it from the failed host's neighbours.
func noticeFailure(b *testing.B, hosts []*machine) {
	const used, unused = 3 * time.Second, 6 * time.Second
	last := len(hosts) - 1
	sender, idle := hosts[last-1], hosts[last-2]
	sender.dnet("exec", fmt.Sprint("c", last-1), "--", "busybox", "ping", "-c", "2", fmt.Sprint("c", last))
	hosts[last].powerOff()
	start := time.Now()
	for _, c := range []struct {
		*machine
		unit string
		most time.Duration
	}{{sender, "s-down-used", used}, {idle, "s-down-unused", unused}} {
		c.await("the failure to be noticed", func() error {
			if !strings.Contains(c.daemon.log.String(), loggedDown) {
				return errors.New("it is not logged")
			}
			return nil
		}, c.daemon.log)
		took := time.Since(start)
		b.ReportMetric(took.Seconds(), c.unit)
		if took > c.most {
			b.Errorf("%s: %v, want at most %v", c.unit, took, c.most)
		}
	}
}
