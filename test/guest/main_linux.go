// Command guest runs one static program on a stock Debian kernel in QEMU.
//
//	go run ./test/guest [-kernel PACKAGE] [-icount] run PROGRAM [ARGS...]
//
// The guest's timers run in real time, so the emulator gets a core ahead of all other processes. Only one guest on a machine
// is busy at a time, or the tests beside them would starve. For a cluster, -icount ties the guest's clock to its
// instructions, so that etcd does not time out.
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
	"github.com/docker/libnetwork/test/guest/vm"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var m vm.Machine
	flag.StringVar(&m.Kernel, "kernel", vm.RecentKernel, "the Debian package of the kernel")
	flag.BoolVar(&m.Icount, "icount", false, "advance the guest's clock by its instructions")
	flag.Parse()
	if err := command(ctx, flag.Args(), m); err != nil {
		fmt.Fprintln(os.Stderr, "guest:", err)
		os.Exit(1) //nolint:gocritic // nothing that is deferred matters now
	}
}

func command(ctx context.Context, arguments []string, m vm.Machine) error {
	if len(arguments) < 2 || arguments[0] != "run" {
		return errors.New("want run PROGRAM [ARGS...]")
	}
	path, err := filepath.Abs(arguments[1])
	if err != nil {
		return err
	}
	dir, err := os.Getwd()
	if err != nil {
		return err
	}
	return runOne(ctx, m, job.Program{Path: path, Args: arguments[2:], Folder: dir})
}

// runOne shows what a program writes, and fails if it does.
func runOne(ctx context.Context, m vm.Machine, p job.Program) error {
	status := -1
	err := vm.Boot(ctx, m, vm.InTurn(p), func(e job.Event) {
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
