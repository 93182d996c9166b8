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

	binary := filepath.Join(temporary, filepath.Base(dir)+".test")
	if output, err := exec.CommandContext(ctx, "go", "test", "-C", dir, "-c", "-vet=off", "-o", binary).CombinedOutput(); err != nil {
		return fmt.Errorf("compile %s: %w\n%s", dir, err, output)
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

// runOneTest runs one test or subtest of a test binary, and returns its events as "go test -json" prints them.
func runOneTest(ctx context.Context, binary, dir, name string) (events []byte, _ error) {
	pattern := "^" + strings.ReplaceAll(name, "/", "$/^") + "$"

	cmd := exec.CommandContext(ctx, "go", "tool", "test2json", "-t", "-p", dir, binary, "-test.v=test2json", "-test.timeout=1h", "-test.run="+pattern)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "LIBNETWORK_HOST_SLOTS=") // the number of jobs is the limit
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }

	events, err := cmd.CombinedOutput()
	if err != nil {
		return events, fmt.Errorf("%s: %w", name, err)
	}

	return events, nil
}
