package kerneltest

import "testing"

const (
	// NeedsGuest is the message that NeedGuest passes to t.Skip.
	NeedsGuest = "changes the whole kernel: make long runs it in virtual machines"
	// NeedsEveryKernel is the message that NeedEveryKernel passes to t.Skip.
	NeedsEveryKernel = NeedsGuest + ", also on Linux 5.10"
)

// NeedGuest skips the test unless it runs in a virtual machine started by the test/guest runner. The runner reruns such
// skipped tests on Linux 6.12 and 6.1. Use NeedGuest in tests that change kernel-wide state, such as the loaded
// modules.
func NeedGuest(t testing.TB) {
	t.Helper()
	RequireRoot(t)
	if !inGuest() {
		t.Skip(NeedsGuest)
	}
}

// NeedEveryKernel is like [NeedGuest], but the test/guest runner also reruns the skipped test on Linux 5.10.
func NeedEveryKernel(t testing.TB) {
	t.Helper()
	RequireRoot(t)
	if !inGuest() {
		t.Skip(NeedsEveryKernel)
	}
}
