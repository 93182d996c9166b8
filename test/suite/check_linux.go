package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/guest/vm"
)

// guestUse says which tests a run passes to the guest when they need another kernel.
type guestUse int

const (
	noGuest guestUse = iota
	quickGuests
	allGuests
)

// needsIcount reports whether a test runs more hosts than the emulator can serve in real time.
func needsIcount(t skippedTest) bool {
	return t.Package == "test/dnet" && t.Test == "TestSiteMatrixByKernel"
}

// skips handles skipped tests. Each must pass in a guest, belong to another part of `make long`, or have an excuse.
type skips struct {
	ctx                                   context.Context
	use                                   guestUse
	newest, recent, stable, old, counting queue
	leftOut                               map[string][]string // by reason
	errs                                  []error
}

func newSkips(ctx context.Context, use guestUse) *skips {
	return &skips{
		ctx: ctx, use: use, leftOut: make(map[string][]string),
		newest:   queue{Machine: vm.Machine{Kernel: vm.NewestKernel}},
		recent:   queue{Machine: vm.Machine{Kernel: vm.RecentKernel}},
		stable:   queue{Machine: vm.Machine{Kernel: vm.StableKernel}},
		old:      queue{Machine: vm.Machine{Kernel: vm.OldKernel}},
		counting: queue{Machine: vm.Machine{Kernel: vm.RecentKernel, Icount: true}},
	}
}

// add takes the skipped tests of one package.
func (s *skips) add(skipped []skippedTest) {
	if os.Geteuid() != 0 { // scripts/test says what that leaves out
		return
	}
	var onNewest, onRecent, onStable, onOld, onCounting []skippedTest
	for _, t := range skipped {
		reason, err := s.use.leavesOut(t)
		switch {
		case err != nil:
			s.errs = append(s.errs, err)
		case reason != "":
			s.leftOut[reason] = append(s.leftOut[reason], t.Package+" "+t.Test)
		case slices.Contains(missingFeatures(t.Output), kerneltest.FeatureTunnelGSO):
			onNewest = append(onNewest, t)
		case needsIcount(t):
			onCounting = append(onCounting, t)
		case strings.Contains(t.Output, kerneltest.NeedsEveryKernel):
			onRecent, onStable, onOld = append(onRecent, t), append(onStable, t), append(onOld, t)
		case strings.Contains(t.Output, kerneltest.NeedsGuest):
			onRecent, onStable = append(onRecent, t), append(onStable, t)
		default:
			onRecent = append(onRecent, t)
		}
	}
	s.newest.add(s.ctx, onNewest)
	s.recent.add(s.ctx, onRecent)
	s.stable.add(s.ctx, onStable)
	s.old.add(s.ctx, onOld)
	s.counting.add(s.ctx, onCounting)
}

// leavesOut returns why a run may leave a skipped test out. With neither a reason nor an error, the test goes to the guest.
func (use guestUse) leavesOut(t skippedTest) (reason string, err error) {
	switch {
	case missingFeatures(t.Output) == nil && !strings.Contains(t.Output, kerneltest.NeedsGuest):
		return excused(t)
	case use != allGuests && isSlowInGuest(t):
		return "tests that take minutes in the guest (make long ONLY=kernels/guest)", nil
	case use == noGuest:
		return "tests that need the guest's kernel (make long ONLY=full)", nil
	}
	return "", nil
}

// finish waits for the guests, and prints the tests that were left out.
func (s *skips) finish(out io.Writer) error {
	err := errors.Join(append(s.errs, s.newest.wait(), s.recent.wait(), s.stable.wait(), s.old.wait(), s.counting.wait())...)
	for _, reason := range slices.Sorted(maps.Keys(s.leftOut)) {
		_, _ = fmt.Fprintf(out, "LEFT OUT: %s:\n\t%s\n", reason, strings.Join(s.leftOut[reason], "\n\t"))
	}
	return err
}
