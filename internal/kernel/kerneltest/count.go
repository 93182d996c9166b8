package kerneltest

import (
	"os"
	"testing"
)

// NeedsLong is the reason with which NeedLong skips a test.
const NeedsLong = "is slow: make long runs it"

// NeedLong skips a test unless LIBNETWORK_LONG is set.
func NeedLong(t testing.TB) {
	t.Helper()
	if Count(0, 1) == 0 {
		t.Skip(NeedsLong)
	}
}

// Count chooses between two repetition counts for a test. It returns the long count if LIBNETWORK_LONG is set, as by
// `make long`, and the short count otherwise.
func Count(short, long int) int {
	if os.Getenv("LIBNETWORK_LONG") != "" {
		return long
	}
	return short
}
