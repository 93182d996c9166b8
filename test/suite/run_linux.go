package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/docker/libnetwork/test/binaries"
)

// run runs the tiers, and names the failed tests.
func (f form) run(ctx context.Context, tree testTree, out io.Writer) error {
	r, err := f.runTiers(ctx, tree, out)
	if ctx.Err() != nil {
		return err
	}

	return errors.Join(err, r.nameFailures())
}

// runTiers runs the tiers, also after one has failed.
func (f form) runTiers(ctx context.Context, tree testTree, out io.Writer) (*report, error) {
	skips := newSkips(ctx, f.guest)
	progress := &heartbeat{out: out, interval: quietLimit}
	r := newReport(progress, func(skipped []skippedTest) {
		progress.packageEnded()
		skips.add(skipped)
	})
	var (
		errs           []error
		costs, results string
	)
	for i, t := range f.tiers {
		r.printf("-- %s\n", t.name)
		r.tier = t
		clear(r.cpu)
		clear(r.results)
		start, stopCompiling := time.Now(), func() {}
		if t.waits && i+1 < len(f.tiers) {
			stopCompiling = f.tiers[i+1].compileAhead(ctx, tree)
		}
		progress.begin(t)
		total, err := t.run(ctx, tree, r)
		progress.end()
		stopCompiling()
		if ctx.Err() != nil {
			return r, errors.Join(ctx.Err(), skips.finish(io.Discard))
		}
		errs = append(errs, err, r.missing(t.expected(tree)))
		costs += t.cost(time.Since(start), total, r.cpu)
		results += fmt.Sprintf("%s, %s: %s\n", t.name, t.detector(), r.summary())
	}
	errs = append(errs, r.err(), skips.finish(out))
	if f.reportRest {
		rest, ran := fullForm(tree).expected(tree), f.expected(tree)
		maps.DeleteFunc(rest, func(id testID, _ bool) bool { return ran[id] })
		if len(rest) > 0 {
			r.printf("LEFT OUT: %d more tests (make long ONLY=full)\n", len(rest))
		}
	}
	r.printf("%s%s", costs, results)
	return r, errors.Join(errs...)
}

// detector describes which of the tier's binaries are built with the race detector.
func (t tier) detector() string {
	switch {
	case t.race:
		return "with the race detector"
	case t.raceDaemon:
		return "with the race detector in dnetd"
	}
	return "without the race detector"
}

// compileAhead fills the build cache for a tier that does not use the race detector. It runs at idle priority. It ignores
// errors, because the tier's own run reports them, and compiles whatever is still missing.
func (t tier) compileAhead(ctx context.Context, tree testTree) (stop func()) {
	arguments := []string{"-n", "19", "go", "list", "-export", "-test", "-deps"}
	for _, s := range t.packages {
		if tree[s.dir].module == "." {
			arguments = append(arguments, "./"+s.dir)
		}
	}
	// Use our own temporary directory, because an interrupted "go list" neither stops its compilers nor removes its files.
	temporary, err := os.MkdirTemp("", "ahead")
	if err != nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	cmd := exec.CommandContext(ctx, "nice", arguments...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOTMPDIR="+temporary)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	done := make(chan error)
	go func() { done <- cmd.Run() }()
	return func() {
		cancel()
		<-done //nolint:errcheck // the tier itself reports what does not compile
		_ = os.RemoveAll(temporary)
	}
}

// missing returns an error for the tests that have no result.
func (r *report) missing(expected []testID) error {
	var names []string
	for _, id := range expected {
		if r.results[id] == "" {
			names = append(names, id.Package+" "+id.Test)
		}
	}
	if len(names) > 0 {
		return fmt.Errorf("%d tests did not run: %s", len(names), strings.Join(names, ", "))
	}
	return nil
}

// cost describes the time that a tier took, with a warning if its tests exceeded the budget.
// The warning does not fail the run, because CPU time depends on the machine.
func (t tier) cost(elapsed, total time.Duration, byPackage map[string]time.Duration) string {
	if t.cached {
		return fmt.Sprintf("%6.0f s  %s: %.0f CPU s in tests, compiling and linking\n", elapsed.Seconds(), t.name, total.Seconds())
	}
	var tests time.Duration
	for _, spent := range byPackage {
		tests += spent
	}
	text := fmt.Sprintf("%6.0f s  %s: %.0f CPU s in tests, %.0f in compiling and linking\n", elapsed.Seconds(), t.name, tests.Seconds(), max(0, total-tests).Seconds())
	if t.budget == 0 || tests <= t.budget {
		return text
	}
	dirs := slices.SortedFunc(maps.Keys(byPackage), func(a, b string) int { return int(byPackage[b] - byPackage[a]) })
	return text + fmt.Sprintf("WARNING: tier %s is over its budget of %.0f CPU s (test/suite/plan_linux.go); most expensive: %s\n",
		t.name, t.budget.Seconds(), strings.Join(dirs[:min(3, len(dirs))], ", "))
}

// batch is the packages of one `go test`.
type batch struct {
	module   string
	packages []selection
}

// dirs returns the absolute paths of the packages.
func (b batch) dirs(root string) (dirs []string) {
	for _, s := range b.packages {
		dirs = append(dirs, filepath.Join(root, s.dir))
	}

	return dirs
}

// batches splits a tier by module. The go command names a test binary after the last element of its package's path. In a
// tier that keeps its binaries, a package whose name is taken therefore goes into another batch.
func (t tier) batches(tree testTree) (out []batch) {
	for _, s := range t.packages {
		module, namesake := tree[s.dir].module, func(o selection) bool { return path.Base(o.dir) == path.Base(s.dir) }
		i := slices.IndexFunc(out, func(b batch) bool {
			return b.module == module && (!t.keep || !slices.ContainsFunc(b.packages, namesake))
		})
		if i < 0 {
			i, out = len(out), append(out, batch{module: module})
		}
		out[i].packages = append(out[i].packages, s)
	}
	return out
}

// run runs `go test` for each batch, and returns the CPU time of all its processes. The batches run side by side, because all
// but the first are too small to keep the cores busy.
func (t tier) run(ctx context.Context, tree testTree, r *report) (total time.Duration, _ error) {
	batches := t.batches(tree)
	spent, errs := make([]time.Duration, len(batches)), make([]error, len(batches))

	var running sync.WaitGroup
	for i, b := range batches {
		running.Go(func() { spent[i], errs[i] = t.runBatch(ctx, b, i, r) })
	}
	running.Wait()

	for _, cpu := range spent {
		total += cpu
	}

	return total, errors.Join(errs...)
}

// runBatch runs `go test` for a batch, and returns the CPU time of all its processes.
func (t tier) runBatch(ctx context.Context, b batch, number int, r *report) (time.Duration, error) {
	cmd, err := t.command(ctx, b, number)
	if err != nil {
		return 0, err
	}

	events, err := cmd.StdoutPipe()
	if err != nil {
		return 0, err
	}
	if err := cmd.Start(); err != nil {
		return 0, err
	}

	if err = errors.Join(r.follow(events), events.Close(), cmd.Wait()); err != nil {
		err = fmt.Errorf("tier %s: go test: %w", t.name, err)
	}

	return cpuTime(cmd.ProcessState), err
}

// command returns the `go test` for a batch. It starts each test binary through execTest,
// except in a cached tier: Go caches no result under -exec.
func (t tier) command(ctx context.Context, b batch, number int) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	wrapper := []string{"'" + self + "'", "exec"}
	var skip []string
	for _, s := range b.packages {
		if t.cached && s.only != nil {
			return nil, fmt.Errorf("tier %s is cached, and cannot select tests of %s", t.name, s.dir)
		}
		skip = append(skip, s.skip...)
		for _, flag := range s.flags() {
			wrapper = append(wrapper, s.dir+":"+flag)
		}
	}

	// `make lint` includes vet.
	arguments := []string{"test", "-C", b.module, "-json", "-vet=off", "-timeout=1h", "-p", strconv.Itoa(t.jobs * max(1, runtime.NumCPU()/2))}
	env := append(os.Environ(), rootVariable+"="+root, "CGO_ENABLED=0")
	if t.race {
		arguments, env = append(arguments, "-race"), append(env, "CGO_ENABLED=1")
	}
	if t.raceDaemon {
		env = append(env, binaries.Variable+"="+os.Getenv("LIBNETWORK_RACE_PROGRAMS"))
	}
	if t.keep {
		arguments = append(arguments, t.keepFlags(root, number)...)
	}
	if !t.cached {
		arguments = append(arguments, "-count=1", "-exec", strings.Join(append(wrapper, "--"), " "))
	} else if skip != nil {
		// The flag applies to all packages. If another one has a test of the same name, the run fails for its missing result.
		arguments = append(arguments, "-skip", runPattern(skip))
	}
	cmd := exec.CommandContext(ctx, "go", append(arguments, b.dirs(root)...)...)
	cmd.Env, cmd.Stderr = env, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	return cmd, nil
}

// keepFlags returns the flags of `go test` that leave the binaries of a batch in bin/test.
func (t tier) keepFlags(root string, number int) []string {
	// With -o, the go command would also link debug information, which takes longer.
	return []string{"-ldflags=-s -w", "-o", filepath.Join(root, "bin/test", fmt.Sprint(t.name, "-", number)) + "/"}
}
