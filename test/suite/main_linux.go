// Command suite runs the project's tests in tiers, reports their CPU time, and fails if a test did not run.
// The scripts behind `make test`, `make race`, `make long` and `make search` start it at the top of the tree.
//
//	suite short [TIER...]          the tests of make test
//	suite short-race [TIER...]     the tests of make race
//	suite flakes [TIER...]         the tests of make test, BUSY_RUNS times beside busy loops and IDLE_RUNS times without
//	suite full [TIER...]           the slow tests and the full counts, with the guest
//	suite guest                    the tests that take minutes in the guest
//	suite parallel DIR TEST...     each test in its own process, several at a time
//	suite generators               list the tests that draw their input from a seed
//	suite search                   play new seeds for TIME, or else SEEDS, with the generators in ONLY
//	suite found                    play the seeds in found.txt
//	go test -json | suite check    show results, and run skipped tests in the guest
//
// A package's directory may stand in place of a tier.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "exec" {
		os.Exit(execTest(os.Args[2:]))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := command(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "suite:", err)
		os.Exit(1)
	}
}

func command(ctx context.Context, arguments []string) error {
	if len(arguments) == 0 {
		return errors.New("want short, short-race, flakes, full, guest, parallel, generators, search, found or check")
	}
	if arguments[0] == "check" {
		skips := newSkips(ctx, allGuests)
		r := newReport(os.Stdout, skips.add)
		return errors.Join(r.follow(os.Stdin), r.err(), skips.finish(os.Stdout), r.nameFailures())
	}
	if arguments[0] == "parallel" {
		if len(arguments) < 3 {
			return errors.New("want parallel DIR TEST...; no test is named")
		}
		return runInParallel(ctx, os.Stdout, arguments[1], arguments[2:])
	}
	tree, err := readTree(".")
	if err != nil {
		return err
	}
	if slices.Contains([]string{"generators", "search", "found"}, arguments[0]) {
		return runSearchCommand(ctx, os.Stdout, tree, arguments)
	}
	if err := checkPlan(tree); err != nil {
		return err
	}
	f, err := formNamed(arguments[0], tree)
	if err != nil {
		return err
	}
	if err := f.keep(arguments[1:]); err != nil {
		return err
	}
	if arguments[0] == "flakes" {
		loads, err := readLoads()
		if err != nil {
			return err
		}
		return f.findFlakes(ctx, tree, loads, os.Stdout)
	}
	return f.run(ctx, tree, os.Stdout)
}
