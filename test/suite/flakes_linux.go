package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// load is what runs beside the tests.
type load string

const (
	idle load = "idle"
	busy load = "busy" // one busy loop for each core
)

// flakeRun is the outcome of one run of a form.
type flakeRun struct {
	load    load
	elapsed time.Duration
	err     error
	report  *report
}

// readLoads returns the load of each run, from BUSY_RUNS and IDLE_RUNS. The busy runs come first, because they find more.
func readLoads() ([]load, error) {
	busyRuns, busyErr := readRunCount("BUSY_RUNS", "3")
	idleRuns, idleErr := readRunCount("IDLE_RUNS", "7")
	if err := errors.Join(busyErr, idleErr); err != nil {
		return nil, err
	}
	if busyRuns+idleRuns == 0 {
		return nil, errors.New("BUSY_RUNS and IDLE_RUNS are both 0: want at least one run")
	}

	return append(slices.Repeat([]load{busy}, busyRuns), slices.Repeat([]load{idle}, idleRuns)...), nil
}

func readRunCount(variable, fallback string) (int, error) {
	count, err := strconv.ParseUint(cmp.Or(os.Getenv(variable), fallback), 10, 16)
	if err != nil {
		return 0, fmt.Errorf("%s=%s: want a number of runs", variable, os.Getenv(variable))
	}

	return int(count), nil
}

// findFlakes builds the form's tests, and runs them once under each load, also after a run has failed. It then lists the
// runs, and each test's failures. After an interrupt, it lists the runs that have ended.
func (f form) findFlakes(ctx context.Context, tree testTree, loads []load, out io.Writer) error {
	for _, t := range f.tiers {
		_, _ = fmt.Fprintf(out, "-- build the tests of the tier %s\n", t.name)
		if err := t.build(ctx, tree); err != nil {
			return err
		}
	}

	var runs []flakeRun
	for i, l := range loads {
		_, _ = fmt.Fprintf(out, "== run %d of %d, %s\n", i+1, len(loads), l)
		run := f.runUnder(ctx, tree, l, out)
		if ctx.Err() != nil {
			break
		}

		runs = append(runs, run)
		_, _ = fmt.Fprintf(out, "== %s\n", run.describe(i))
	}

	printFlakes(out, runs)

	errs := []error{ctx.Err()}
	all := newReport(out, nil)
	for i, run := range runs {
		all.failures = append(all.failures, run.report.failures...)
		if run.err != nil {
			errs = append(errs, fmt.Errorf("run %d: %w", i+1, run.err))
		}
	}
	all.failures = slices.Compact(slices.Sorted(slices.Values(all.failures)))

	return errors.Join(append(errs, all.nameFailures())...)
}

// build links the test binaries of a tier that keeps them, so that its runs neither compile nor link.
func (t tier) build(ctx context.Context, tree testTree) error {
	root, err := os.Getwd()
	if err != nil {
		return err
	}

	for i, b := range t.batches(tree) {
		arguments := slices.Concat([]string{"test", "-C", b.module, "-c", "-vet=off"}, t.keepFlags(root, i), b.dirs(root))
		cmd := exec.CommandContext(ctx, "go", arguments...)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
		if output, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("build the tier %s: %w\n%s", t.name, err, output)
		}
	}

	return nil
}

func (f form) runUnder(ctx context.Context, tree testTree, l load, out io.Writer) flakeRun {
	if l == busy {
		stop := startBusyLoops(runtime.NumCPU())
		defer stop()
	}

	start := time.Now()
	r, err := f.runTiers(ctx, tree, out)

	return flakeRun{load: l, elapsed: time.Since(start), err: err, report: r}
}

// startBusyLoops keeps cores busy until stop is called. The loops are goroutines, so none can outlive a killed run.
func startBusyLoops(count int) (stop func()) {
	done := make(chan struct{})

	var loops sync.WaitGroup
	for range count {
		loops.Go(func() {
			for !isClosed(done) { //nolint:revive // spinning is the purpose
			}
		})
	}

	return func() {
		close(done)
		loops.Wait()
	}
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// describe returns the line of the run with the given index in the list of runs.
func (run flakeRun) describe(index int) string {
	result := "passed"
	if run.err != nil {
		result = "FAILED"
	}

	return fmt.Sprintf("run %d, %s: %s in %.0f s", index+1, run.load, result, run.elapsed.Seconds())
}

// printFlakes prints the output of each failure, grouped by test, and then the result of each run.
func printFlakes(out io.Writer, runs []flakeRun) {
	failures := make(map[string][]string) // by package and test
	for i, run := range runs {
		for id, output := range run.report.failedOutput {
			name := strings.TrimSpace(id.Package + " " + id.Test)
			failures[name] = append(failures[name], fmt.Sprintf("-- run %d, %s:\n%s", i+1, run.load, output))
		}
	}

	for _, name := range slices.Sorted(maps.Keys(failures)) {
		_, _ = fmt.Fprintf(out, "\n== %s failed in %d of %d runs\n%s", name, len(failures[name]), len(runs), strings.Join(failures[name], ""))
	}

	_, _ = fmt.Fprintln(out)
	for i, run := range runs {
		_, _ = fmt.Fprintln(out, run.describe(i))
	}
}
