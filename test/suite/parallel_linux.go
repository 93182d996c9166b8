package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
)

const (
	// jobsVariable overrides defaultJobs.
	jobsVariable = "LIBNETWORK_JOBS"
	// defaultJobs is how many clusters that mostly wait for their containers keep two cores busy.
	defaultJobs = "3"
)

// runInParallel runs each of a package's named tests or subtests in a process of its own, several at a time, and prints
// each one's log when it ends. t.Parallel cannot do that for tests with hosts, because a process has only one LAN.
func runInParallel(ctx context.Context, out io.Writer, dir string, names []string) error {
	jobs, err := strconv.Atoi(cmp.Or(os.Getenv(jobsVariable), defaultJobs))
	if err != nil || jobs < 1 {
		return fmt.Errorf("%s=%s: want a positive number", jobsVariable, os.Getenv(jobsVariable))
	}

	temporary, err := os.MkdirTemp("", "parallel")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temporary) //nolint:errcheck // it holds only the binary

	binary, err := compileTests(ctx, dir, temporary)
	if err != nil {
		return err
	}

	skips := newSkips(ctx, allGuests)
	errs := make([]error, len(names))

	var printing sync.Mutex
	var group errgroup.Group
	group.SetLimit(jobs)
	for i, name := range names {
		group.Go(func() error {
			events, err := runOneTest(ctx, binary, dir, name)

			printing.Lock()
			defer printing.Unlock()

			r := newReport(out, skips.add)
			r.verbose = true
			errs[i] = errors.Join(err, r.follow(bytes.NewReader(events)), r.missing([]testID{{dir, name}}), r.nameFailures())

			return ctx.Err()
		})
	}

	interrupted := group.Wait()

	return errors.Join(cmp.Or(interrupted, errors.Join(errs...)), skips.finish(out))
}

// compileTests builds a package's test binary in the directory "into", and returns its path.
func compileTests(ctx context.Context, dir, into string) (binary string, _ error) {
	binary = filepath.Join(into, strings.ReplaceAll(dir, "/", "-")+".test")
	if output, err := exec.CommandContext(ctx, "go", "test", "-C", dir, "-c", "-vet=off", "-o", binary).CombinedOutput(); err != nil {
		return "", fmt.Errorf("compile %s: %w\n%s", dir, err, output)
	}

	return binary, nil
}

// runOneTest runs one test or subtest of a test binary, with further environment variables. It returns the events as
// "go test -json" prints them.
func runOneTest(ctx context.Context, binary, dir, name string, env ...string) (events []byte, _ error) {
	pattern := "^" + strings.ReplaceAll(name, "/", "$/^") + "$"

	cmd := exec.CommandContext(ctx, "go", "tool", "test2json", "-t", "-p", dir, binary, "-test.v=test2json", "-test.timeout=1h", "-test.run="+pattern)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "LIBNETWORK_HOST_SLOTS=") // the number of jobs is the limit
	cmd.Env = append(cmd.Env, env...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }

	events, err := cmd.CombinedOutput()
	if err != nil {
		return events, fmt.Errorf("%s: %w", name, err)
	}

	return events, nil
}
