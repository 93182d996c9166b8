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

// Count returns how often a test repeats something: long if LIBNETWORK_LONG is set, as `make long` does.
func Count(short, long int) int {
	if os.Getenv("LIBNETWORK_LONG") != "" {
		return long
	}
	return short
}
