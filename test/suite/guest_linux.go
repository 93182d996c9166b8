package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/guest/job"
	"github.com/docker/libnetwork/test/guest/vm"
)

// dockerPackage runs Docker Engines, which take minutes in a guest.
const dockerPackage = "test/docker"

// maxPackages is more than the tree has, so that adding to a queue never blocks.
const maxPackages = 4096

// queue runs tests in one guest, beside the tests on this machine. The guest starts with the first of them.
type queue struct {
	vm.Machine
	packages chan []skippedTest
	result   chan error
}

// add queues tests of one package.
func (q *queue) add(ctx context.Context, tests []skippedTest) {
	if len(tests) == 0 {
		return
	}
	if q.packages == nil {
		q.packages, q.result = make(chan []skippedTest, maxPackages), make(chan error)
		go func() { q.result <- q.run(ctx) }()
	}
	q.packages <- tests
}

// wait returns when all tests have run.
func (q *queue) wait() error {
	if q.packages == nil {
		return nil
	}
	close(q.packages)
	return <-q.result
}

func (q *queue) run(ctx context.Context) error {
	folder, err := os.MkdirTemp("", "guest")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder) //nolint:errcheck // a temporary folder
	var (
		tests  []skippedTest
		output strings.Builder
		begun  float64
		errs   []error
	)
	next := func() job.Program {
		for tests = range q.packages {
			p, err := buildTests(ctx, folder, tests)
			if err == nil {
				return p
			}
			errs = append(errs, err)
		}
		return job.Program{}
	}
	err = vm.Boot(ctx, q.Machine, next, func(e job.Event) {
		switch e.Kind {
		case job.Begun:
			begun = e.Seconds
		case job.Output:
			output.Write(e.Output)
		case job.Ended:
			result := "ok"
			if wrong := verdict(tests, output.String(), e.Status); wrong != nil {
				result, errs = output.String()+"FAIL", append(errs, wrong)
			}
			output.Reset()
			fmt.Printf("%s\t%s\t%.1fs\tin the guest (%s): %s\n", result, tests[0].Package, e.Seconds-begun, q.Kernel, strings.Join(topLevel(tests), " "))
		}
	})
	fmt.Print(output.String()) // of tests that the end of the guest cut off
	return errors.Join(append(errs, err)...)
}

// buildTests builds tests of one package as a static program. The working directory is the top of the tree.
func buildTests(ctx context.Context, parent string, tests []skippedTest) (p job.Program, err error) {
	pkg := tests[0].Package
	if p.Folder, err = filepath.Abs(pkg); err != nil {
		return p, err
	}
	// The guest caches what it has read, so no path is used twice.
	folder, err := os.MkdirTemp(parent, "")
	if err != nil {
		return p, err
	}
	p.Path, p.Args = filepath.Join(folder, "test"), []string{"-test.v", "-test.run", runPattern(testNames(tests))}
	cmd := exec.CommandContext(ctx, "go", "test", "-C", p.Folder, "-c", "-vet=off", "-ldflags=-s -w", "-o", p.Path)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return p, fmt.Errorf("build the tests of %s: %w: %s", pkg, err, out)
	}
	p.Env = []string{binaries.Variable + "=" + folder, "GOGC=400"}
	for _, name := range []string{"LIBNETWORK_ENGINE", "LIBNETWORK_LONG"} {
		p.Env = append(p.Env, name+"="+os.Getenv(name))
	}
	// The guest is too slow for the compiler and for the race detector.
	starts := map[string][]string{dockerPackage: {"dnet", "dnetd", "dnet-swarm"}, "test/dnet": {"dnet", "dnetd", "dnet-store", "dnet-relay"}}
	return p, binaries.Options{RealIntervals: true}.Build(folder, starts[pkg]...)
}

func testNames(tests []skippedTest) (names []string) {
	for _, t := range tests {
		names = append(names, t.Test)
	}
	return names
}
