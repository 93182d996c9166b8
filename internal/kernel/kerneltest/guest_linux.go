package kerneltest

import (
	"os"
	"slices"
	"strings"
	"testing"
)

const (
	// GuestMark is on the kernel command line of the virtual machines that test/guest starts.
	GuestMark = "libnetwork.guest"
	// NeedsGuest is the reason with which NeedGuest skips a test.
	NeedsGuest = "changes the whole kernel: make long runs it in virtual machines"
	// NeedsEveryKernel is the reason with which NeedEveryKernel skips a test.
	NeedsEveryKernel = NeedsGuest + ", also on Linux 5.10"
)

// NeedGuest skips the test unless it runs in a virtual machine of test/guest. That runner reruns the skipped test on
// Linux 6.12 and 6.1. NeedGuest is for tests that change what no namespace isolates, such as the loaded modules.
func NeedGuest(t testing.TB) {
	t.Helper()
	RequireRoot(t)
	if !inGuest() {
		t.Skip(NeedsGuest)
	}
}

// NeedEveryKernel skips the test unless it runs in a virtual machine of test/guest. That runner reruns the skipped test
// on Linux 5.10 and on the kernels of [NeedGuest].
func NeedEveryKernel(t testing.TB) {
	t.Helper()
	RequireRoot(t)
	if !inGuest() {
		t.Skip(NeedsEveryKernel)
	}
}

func inGuest() bool {
	line, err := os.ReadFile("/proc/cmdline")
	return err == nil && slices.Contains(strings.Fields(string(line)), GuestMark)
}
