// Command guest runs tests in a kernel that has what this one lacks: a stock Debian kernel
// in an emulator, with the root of this machine below, which it can only read.
//
//	go test -json ./... | go run ./test/guest [-all] check                  show results, and run skipped tests in guests
//	go run ./test/guest [-kernel PACKAGE] [-icount] run PROGRAM [ARGS...]   run one static program in a guest
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/docker/libnetwork/test/guest/job"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	all := flag.Bool("all", false, "check: also run the tests that are slow in the guest")
	var m machine
	flag.StringVar(&m.kernel, "kernel", recentKernel, "run: the Debian package of the kernel")
	flag.BoolVar(&m.icount, "icount", false, "run: advance the guest's clock by its instructions")
	flag.Parse()
	if err := command(ctx, flag.Args(), m, *all); err != nil {
		fmt.Fprintln(os.Stderr, "guest:", err)
		os.Exit(1) //nolint:gocritic // nothing that is deferred matters now
	}
}

func command(ctx context.Context, arguments []string, m machine, all bool) error {
	switch {
	case len(arguments) == 1 && arguments[0] == "check":
		return check(ctx, os.Stdin, os.Stdout, all)
	case len(arguments) > 1 && arguments[0] == "run":
		path, err := filepath.Abs(arguments[1])
		if err != nil {
			return err
		}
		folder, err := os.Getwd()
		if err != nil {
			return err
		}
		return runOne(ctx, m, job.Program{Path: path, Args: arguments[2:], Folder: folder})
	}
	return errors.New("want check, or run PROGRAM [ARGS...]")
}

// runOne shows what a program writes, and fails if it does.
func runOne(ctx context.Context, m machine, p job.Program) error {
	status := -1
	err := boot(ctx, m, inTurn(p), func(e job.Event) {
		switch e.Kind {
		case job.Output:
			_, _ = os.Stdout.Write(e.Output)
		case job.Ended:
			status = e.Status
		}
	})
	if err == nil && status != 0 {
		err = fmt.Errorf("%s ended with status %d", p.Path, status)
	}
	return err
}
