package dnet

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// gauge is a figure that must level off in a soak.
type gauge struct {
	name string
	// The late median may exceed the early maximum by percent, plus slack. In a one-hour soak the two are about 40 rounds
	// apart, so a count shows the leak of one object per round.
	percent, slack int
	// warms is true if the gauge rises until etcd compacts, or until the Go heaps have reached their size.
	warms bool
	// perRevision is true if it grows with the history that etcd keeps.
	perRevision bool
}

func gauges() []gauge {
	return []gauge{
		{name: "dnetd-KiB", percent: 10, slack: 4 << 10, warms: true},
		{name: "store-KiB", percent: 15, slack: 8 << 10, warms: true, perRevision: true},
		{name: "wg-KiB", percent: 25, slack: 8 << 10, warms: true},
		{name: "etcd-KiB", percent: 20, warms: true, perRevision: true},
		{name: "data-KiB", percent: 25, slack: 256, warms: true},
		{name: "keys", slack: 20, warms: true},
		{name: "fds", slack: 30}, // it swings by 8 per host, for minutes at a time
		{name: "goroutines", slack: 20},
		{name: "links", slack: 10},
		{name: "routes", slack: 20},
		{name: "neighbours", slack: 20},
		{name: "fdb", slack: 20},
		{name: "nft", slack: 20},
		{name: "ebpf", slack: 10},
		{name: "files", slack: 10},
		{name: "run-KiB", slack: 40},
	}
}

// sample is the state of the hosts between two rounds of a soak.
type sample struct {
	at time.Duration
	// cpu is the CPU time of the hosts' programs so far.
	cpu time.Duration
	// failed is true if the round before the sample did not complete.
	failed bool
	// compacted is the revision at which etcd's history begins, or 0 while it has all of the churn. history is the number of
	// revisions since.
	compacted, history int64
	// values has the gauges by name.
	values map[string]int
}

func sampleHeader() string {
	out := "   time cpu-s compacted history"
	for _, g := range gauges() {
		out += fmt.Sprintf(" %5s", g.name)
	}
	return out
}

func (s sample) String() string {
	out := fmt.Sprintf("%7s %5.1f %9d %7d", s.at.Truncate(time.Second), s.cpu.Seconds(), s.compacted, s.history)
	for _, g := range gauges() {
		out += fmt.Sprintf(" %*d", max(5, len(g.name)), s.values[g.name])
	}
	return out
}

// judgeSoak compares the first and last third of the samples since the first compaction, and returns what has not levelled off.
// Unless full is set, it starts after the first quarter instead, and leaves out the gauges that need longer.
func judgeSoak(all []sample, full bool) (problems []string) {
	from := len(all) / 4
	if !full {
		fmt.Printf("LEFT OUT: memory and the store, which need a soak of %v\n", fullSoak)
	} else if from = slices.IndexFunc(all, func(s sample) bool { return s.compacted > 0 }); from < 0 {
		return []string{"etcd has not compacted its history"}
	}
	third := (len(all) - from) / 3
	if third == 0 {
		return []string{fmt.Sprintf("%d samples are too few to compare", len(all)-from)}
	}
	early, late := all[from:from+third], all[len(all)-third:]
	if full && late[third-1].compacted == early[0].compacted {
		problems = append(problems, "etcd has compacted its history only once")
	}
	if failed := len(slices.DeleteFunc(slices.Clone(all[from:]), func(s sample) bool { return !s.failed })); failed > (len(all)-from)/4 {
		problems = append(problems, fmt.Sprintf("%d of the last %d rounds failed", failed, len(all)-from))
	}
	// A machine that was slow at first has less history then.
	growth := float64(longestHistory(all)) / float64(longestHistory(all[:from+third]))
	for _, g := range gauges() {
		if g.warms && !full {
			continue
		}
		before, after := sortedValues(early, g.name)[third-1], sortedValues(late, g.name)[third/2]
		limit := before + before*g.percent/100 + g.slack
		if g.perRevision {
			limit = int(float64(limit) * growth)
		}
		text := fmt.Sprintf("%s: at most %d until %v, and a median of %d from %v; the limit is %d",
			g.name, before, early[third-1].at.Truncate(time.Second), after, late[0].at.Truncate(time.Second), limit)
		fmt.Println(text)
		if after > limit {
			problems = append(problems, text)
		}
	}
	return problems
}

func longestHistory(samples []sample) (most int64) {
	for _, s := range samples {
		most = max(most, s.history)
	}
	return most
}

func sortedValues(samples []sample, name string) (values []int) {
	for _, s := range samples {
		values = append(values, s.values[name])
	}
	slices.Sort(values)
	return values
}

func TestSoakJudgement(t *testing.T) {
	const rounds, perCompaction = 120, 20
	for name, test := range map[string]struct {
		change func(round int, s *sample)
		want   string
	}{
		"level":   {func(int, *sample) {}, ""},
		"a spike": {func(round int, s *sample) { s.values["fds"] += 1000 * (round / (rounds - 5)) }, ""},
		"a machine that speeds up": {func(round int, s *sample) {
			s.history, s.values["etcd-KiB"] = s.history*int64(1+round/80), 5000*(1+round/80)
		}, ""},
		"a leak in each round": {func(round int, s *sample) { s.values["fdb"] += round }, "fdb"},
		"a store that grows":   {func(round int, s *sample) { s.values["etcd-KiB"] = 60 * round }, "etcd-KiB"},
		"no compaction":        {func(_ int, s *sample) { s.compacted = 0 }, "not compacted"},
		"one compaction":       {func(_ int, s *sample) { s.compacted = min(s.compacted, 1) }, "only once"},
		"no churn":             {func(round int, s *sample) { s.failed = round > 75 }, "rounds failed"},
	} {
		var samples []sample
		for round := range rounds {
			s := sample{compacted: int64(max(0, round/perCompaction-1)), history: int64(perCompaction + round%perCompaction), values: make(map[string]int)}
			for _, g := range gauges() {
				s.values[g.name] = 5000
			}
			test.change(round, &s)
			samples = append(samples, s)
		}
		if got := strings.Join(judgeSoak(samples, true), "\n"); (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
