package egress

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/stats"
)

// newRunner returns a host that records flows, as a program's engine does, and whose network has room for many jobs.
func newRunner(b *testing.B) *site {
	s := newSite(b, "")
	s.engine.Flows.Enable()
	s.network = fixture.Must[*engine.Network](b)(s.engine.EnsureNetwork(b.Context(), "jobs", engine.WithSubnet("10.88.0.0/21")))
	return s
}

// cycle returns a function that creates a container, and deletes it.
func (s *site) cycle(options ...engine.ContainerOption) func() error {
	return func() error {
		c, err := s.engine.AddContainer(s.Context(), "next", append(options, engine.WithNetwork(s.network))...)
		if err != nil {
			return err
		}
		return c.Delete(s.Context())
	}
}

// medianCosts calls each function in turns, and returns its median time and CPU time in milliseconds. The CPU time includes
// the background work that a call causes.
func medianCosts(b *testing.B, sites []*site, all ...func() error) (elapsed, cpu []float64) {
	const rounds = 41
	samples := make([][2][]float64, len(all))
	for range rounds {
		for i, one := range all {
			began, before := time.Now(), cpuTime(b)
			fixture.OK(b, one())
			samples[i][0] = append(samples[i][0], time.Since(began).Seconds()*1e3)

			for _, s := range sites {
				kerneltest.WaitIdle(b, s.engine)
			}
			time.Sleep(50 * time.Millisecond) // for what the kernel frees in the background
			samples[i][1] = append(samples[i][1], (cpuTime(b)-before).Seconds()*1e3)
		}
	}

	for _, sample := range samples {
		elapsed, cpu = append(elapsed, stats.Median(sample[0])), append(cpu, stats.Median(sample[1]))
	}
	return elapsed, cpu
}

func reportCosts(b *testing.B, elapsed, cpu []float64, names ...string) {
	for i, name := range names {
		b.ReportMetric(elapsed[i], name+"-ms")
		b.ReportMetric(cpu[i], name+"-cpu-ms")
	}
}

// BenchmarkGoalAllowList compares creating and deleting a container without an allow-list, with one, and with one beside
// 1,000 other such containers.
func BenchmarkGoalAllowList(b *testing.B) {
	const others, goal = 1000, 1.5
	plain, alone, crowded := newRunner(b), newRunner(b), newRunner(b)
	list := engine.WithEgress("pypi.org:443", "*.pythonhosted.org:443")
	for i := range others {
		fixture.Must[*engine.Container](b)(crowded.engine.AddContainer(b.Context(), fmt.Sprint("other", i), list, engine.WithNetwork(crowded.network)))
	}

	for b.Loop() {
		elapsed, cpu := medianCosts(b, []*site{plain, alone, crowded}, plain.cycle(), alone.cycle(list), crowded.cycle(list), crowded.cycle())
		reportCosts(b, elapsed, cpu, "unconfined", "confined", "crowded", "crowded-unconfined")
		if elapsed[1] > goal*elapsed[0] || elapsed[2] > goal*elapsed[1] {
			b.Errorf("unconfined, confined and crowded take %.1f ms; the goal is at most %.1f times the one before", elapsed[:3], goal)
		}
	}
}

// BenchmarkGoalJobPolicy compares creating and deleting a policy by label beside 10 and beside 250 jobs that have their own.
func BenchmarkGoalJobPolicy(b *testing.B) {
	const goal = 1.5
	var sites []*site
	var cycles []func() error
	for _, others := range []int{10, 250} {
		s := newRunner(b)
		for i := range others {
			name := fmt.Sprint("other", i)
			s.create(name, "job="+name, name+".example.org:443")
			fixture.Must[*engine.Container](b)(s.engine.AddContainer(b.Context(), name, engine.WithNetwork(s.network, engine.WithEndpointLabel("job", name))))
		}

		policy := s.policy("next", "job=next", "pypi.org:443")
		sites, cycles = append(sites, s), append(cycles, func() error {
			return errors.Join(s.engine.CreatePolicy(b.Context(), s.network, policy), s.engine.DeletePolicy(b.Context(), s.network, policy.Name))
		})
	}

	for b.Loop() {
		elapsed, cpu := medianCosts(b, sites, cycles...)
		reportCosts(b, elapsed, cpu, "10", "250")
		if elapsed[1] > goal*elapsed[0] {
			b.Errorf("a policy takes %.1f ms beside 10 jobs, and %.1f ms beside 250; the goal is at most %.1f times as much", elapsed[0], elapsed[1], goal)
		}
	}
}
