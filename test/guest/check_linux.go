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
)

// slowInGuest returns why only the long form runs a package's tests in the guest, or nothing.
func slowInGuest(pkg string) string {
	return map[string]string{
		enginePackage: "Docker Engine in the guest (make long ONLY=engine)",
		"test/crash":  "failure injection and kills in the guest (make long ONLY=full)",
	}[pkg]
}

// needsIcount reports whether a test runs more hosts than the emulator can serve in real time.
func needsIcount(t skippedTest) bool {
	return t.Package == "test/dnet" && t.Test == "TestSiteMatrixByKernel"
}

// check follows `go test -json`. Each skipped test must pass in a guest or have an excuse; the end names what was left out.
func check(ctx context.Context, from io.Reader, to io.Writer, all bool) error {
	recent, stable := &queue{machine: machine{kernel: recentKernel}}, &queue{machine: machine{kernel: stableKernel}}
	counting := &queue{machine: machine{kernel: recentKernel, icount: true}}
	leftOut := make(map[string][]string) // by reason
	var errs []error
	err := follow(from, to, func(skipped []skippedTest) {
		if os.Geteuid() != 0 { // scripts/test says what that leaves out
			return
		}
		var onRecent, onBoth, onCounting []skippedTest
		for _, t := range skipped {
			reason, err := excused(t)
			switch missing := missingFeatures(t.Output); {
			case strings.Contains(t.Output, kerneltest.NeedsGuest):
				onBoth = append(onBoth, t)
			case missing != nil && needsIcount(t):
				onCounting = append(onCounting, t)
			case missing != nil && (all || slowInGuest(t.Package) == ""):
				onRecent = append(onRecent, t)
			case missing != nil:
				reason = slowInGuest(t.Package)
				fallthrough
			case err == nil:
				leftOut[reason] = append(leftOut[reason], t.Package+" "+t.Test)
			default:
				errs = append(errs, err)
			}
		}
		recent.add(ctx, slices.Concat(onRecent, onBoth))
		stable.add(ctx, onBoth)
		counting.add(ctx, onCounting)
	})
	errs = append(errs, err, recent.wait(), stable.wait(), counting.wait())
	for _, reason := range slices.Sorted(maps.Keys(leftOut)) {
		_, _ = fmt.Fprintf(to, "LEFT OUT: %s:\n\t%s\n", reason, strings.Join(leftOut[reason], "\n\t"))
	}
	return errors.Join(errs...)
}
