package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

const (
	defaultSearchTime = "1h"
	// storiesPerProcess is the number of simulated stories that one process plays. Other generators get one seed at a time.
	storiesPerProcess = 5
	// storyWeight is how much more time a generator of stories gets than another, because stories have found most faults.
	storyWeight = 20
)

// searchRequest is what `make search` was asked for.
type searchRequest struct {
	generators []generator
	// seeds has the seeds to play, by generator. If it is nil, the search plays new seeds for the duration.
	seeds    map[generator][]uint64
	duration time.Duration
}

// readSearchRequest reads the variables ONLY, SEEDS and TIME.
func readSearchRequest(all []generator) (r searchRequest, err error) {
	only, list, limit := os.Getenv("ONLY"), os.Getenv("SEEDS"), os.Getenv("TIME")

	if r.generators, err = selectGenerators(all, strings.Fields(strings.ReplaceAll(only, ",", " "))); err != nil {
		return r, err
	}

	switch {
	case os.Getenv("SEED") != "":
		return r, errors.New("SEED has no effect; name the seeds in SEEDS")
	case list == "":
		if r.duration, err = time.ParseDuration(cmp.Or(limit, defaultSearchTime)); err != nil || r.duration <= 0 {
			return r, fmt.Errorf("TIME=%s: want a positive duration, such as 90m", limit)
		}
		return r, nil
	case limit != "":
		return r, errors.New("SEEDS plays each seed once, however long that takes; unset TIME")
	}

	seeds, err := kerneltest.ParseSeeds(list)
	r.seeds = make(map[generator][]uint64)
	for _, g := range r.generators {
		r.seeds[g] = seeds
	}

	return r, err
}

// searcher is the state of one generator in a search. Only the goroutine of its lane changes it.
type searcher struct {
	generator
	// pending has the requested seeds that have not been played yet.
	pending []uint64
	// next is the next new seed.
	next    uint64
	played  int
	spent   time.Duration
	failed  []uint64
	skipped string
}

// search plays seeds, and reports those that fail.
type search struct {
	searchRequest
	// dir is a temporary directory for the test binaries.
	dir string

	printing sync.Mutex
	out      io.Writer
}

// run plays the request's seeds, and returns the state of each generator.
func (r searchRequest) run(ctx context.Context, out io.Writer) ([]*searcher, error) {
	dir, err := os.MkdirTemp("", "search")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // it holds only binaries

	s := &search{searchRequest: r, dir: dir, out: out}
	first := 1_000_000 + rand.Uint64N(1_000_000_000) //nolint:gosec // it only has to be above the fixed seeds, and new

	var all []*searcher
	lanes := make(map[string][]*searcher)
	for _, g := range r.generators {
		one := &searcher{generator: g, pending: r.seeds[g], next: first}
		all, lanes[g.lane] = append(all, one), append(lanes[g.lane], one)
	}

	var group sync.WaitGroup
	var simulatedErr, realErr error
	group.Go(func() { simulatedErr = s.runLane(ctx, lanes[simulatedLane]) })
	group.Go(func() { realErr = s.runLane(ctx, lanes[realLane]) })
	group.Wait()

	return all, cmp.Or(ctx.Err(), errors.Join(simulatedErr, realErr))
}

// runLane lets the generators take turns. The one that is furthest behind its share of the time goes next.
func (s *search) runLane(ctx context.Context, lane []*searcher) error {
	binaries := make(map[string]string) // by package

	for start := time.Now(); ctx.Err() == nil; {
		lane = slices.DeleteFunc(lane, s.isDone)
		if len(lane) == 0 || (s.seeds == nil && time.Since(start) >= s.duration) {
			break
		}

		g := slices.MinFunc(lane, func(a, b *searcher) int { return cmp.Compare(a.measureShare(), b.measureShare()) })
		if binaries[g.Package] == "" {
			binary, err := compileTests(ctx, g.Package, s.dir)
			if err != nil {
				return err
			}
			binaries[g.Package] = binary
		}

		s.play(ctx, g, binaries[g.Package], g.takeSeeds())
	}

	return nil
}

// isDone reports whether a generator has nothing more to play. After a failure, more new seeds would mostly find the same fault.
func (s *search) isDone(g *searcher) bool {
	if s.seeds != nil {
		return g.skipped != "" || len(g.pending) == 0
	}

	return g.skipped != "" || len(g.failed) > 0
}

// measureShare returns the generator's time in proportion to its weight. The head start lets the stories go first in a short
// search, before any other package is compiled.
func (g *searcher) measureShare() time.Duration {
	const headStart = time.Second

	if g.playsStories {
		return g.spent / storyWeight
	}
	return g.spent + headStart
}

// takeSeeds returns the seeds for the generator's next process.
func (g *searcher) takeSeeds() (seeds []uint64) {
	count := 1
	if g.playsStories && g.lane == simulatedLane {
		count = storiesPerProcess
	}

	if len(g.pending) > 0 {
		count = min(count, len(g.pending))
		seeds, g.pending = g.pending[:count], g.pending[count:]
		return seeds
	}

	for range count {
		seeds = append(seeds, g.next)
		g.next++
	}
	return seeds
}

// play runs a generator in a process of its own, and prints the output of its failures.
func (s *search) play(ctx context.Context, g *searcher, binary string, seeds []uint64) {
	start := time.Now()
	events, err := runOneTest(ctx, binary, g.Package, g.Test, "LIBNETWORK_LONG=1", kerneltest.SeedsVariable+"="+joinSeeds(seeds),
		fmt.Sprint("RAPID_SEED=", seeds[0]), "RAPID_CHECKS=100", "RAPID_NOFAILFILE=true")
	g.spent += time.Since(start)
	if ctx.Err() != nil {
		return
	}

	var output strings.Builder
	var skipped []skippedTest
	r := newReport(&output, func(tests []skippedTest) { skipped = tests })
	err = errors.Join(err, r.follow(bytes.NewReader(events)), r.missing([]testID{g.testID}))

	if err == nil {
		g.countPlayed(seeds, skipped)
		return
	}

	failed := g.listFailed(r, seeds)
	g.played += len(seeds)
	g.failed = append(g.failed, failed...)

	s.printing.Lock()
	defer s.printing.Unlock()
	_, _ = fmt.Fprintf(s.out, "%s%v\n%s", &output, err, describeFailures(g.generator, failed))
}

// countPlayed counts the seeds of a process that has passed. A test or a story that was skipped has played nothing.
func (g *searcher) countPlayed(seeds []uint64, skipped []skippedTest) {
	for _, t := range skipped {
		if t.Test == g.Test || slices.ContainsFunc(seeds, func(seed uint64) bool { return t.Test == g.nameStory(seed) }) {
			g.skipped = strings.TrimSpace(t.Output)
			return
		}
	}

	g.played += len(seeds)
}

func (g generator) nameStory(seed uint64) string { return fmt.Sprint(g.Test, "/", seed) }

// listFailed returns the seeds that have made a process fail: those of the stories that have failed, or that a crash or a
// timeout has cut off. If no story is to blame, it returns all.
func (g generator) listFailed(r *report, seeds []uint64) []uint64 {
	failed := slices.DeleteFunc(slices.Clone(seeds), func(seed uint64) bool {
		story := g.nameStory(seed)
		return r.results[testID{g.Package, story}] != "fail" && r.written[g.Package+" "+story] == nil
	})
	if len(failed) == 0 {
		return seeds
	}

	return failed
}

func joinSeeds(seeds []uint64) string {
	var texts []string
	for _, seed := range seeds {
		texts = append(texts, strconv.FormatUint(seed, 10))
	}

	return strings.Join(texts, ",")
}

// describeFailures names each failed seed, with the command that plays it alone.
func describeFailures(g generator, seeds []uint64) (text string) {
	command := "make search"
	if g.lane == realLane {
		command = "sudo " + command
	}

	for _, seed := range seeds {
		text += fmt.Sprintf("FAILED: %s with seed %d\n\t%s ONLY=%[1]s SEEDS=%[2]d\n", g, seed, command)
	}
	return text
}

// summarize prints what each generator has played, and returns an error unless the search has passed.
func (r searchRequest) summarize(out io.Writer, all []*searcher) error {
	var played, failed, skipped, notReached int
	var table, leftOut, failures string

	for _, g := range all {
		played += g.played
		failed += len(g.failed)
		failures += describeFailures(g.generator, g.failed)

		switch {
		case g.skipped != "":
			skipped++
			leftOut += fmt.Sprintf("LEFT OUT: %s:\n%s\n", g, g.skipped)
		case g.played == 0:
			notReached++
		default:
			table += fmt.Sprintf("%6d seeds %6.0f s  %s\n", g.played, g.spent.Seconds(), g)
		}
	}
	if notReached > 0 {
		leftOut += fmt.Sprintf("LEFT OUT: %d of %d generators, which the search has not reached\n", notReached, len(all))
	}
	_, _ = fmt.Fprint(out, table, leftOut)

	switch {
	case failed > 0:
		return errors.Join(fmt.Errorf("%d of %d seeds failed", failed, played), nameFailures(out, failures))
	case played == 0:
		return errors.New("no seed was played")
	case skipped > 0 && r.seeds != nil:
		return fmt.Errorf("%d generators have skipped their seeds", skipped)
	}
	return nil
}
