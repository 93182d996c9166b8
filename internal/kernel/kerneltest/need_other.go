//go:build !linux

package kerneltest

import (
	"testing"

	"github.com/docker/libnetwork/internal/kernel"
)

// need does nothing: only the fake runs here, and it has all features.
func need(testing.TB, ...Feature) {}

// flushFirewall fails the test, since only Linux has a real firewall.
func flushFirewall(t testing.TB, _ kernel.Host) {
	t.Helper()
	t.Fatal("there is no packet filter on this system")
}

// foreignPairs fails the test, since only Linux has real links.
func foreignPairs(t testing.TB, _ kernel.Host, _ ...string) {
	t.Helper()
	t.Fatal("there are no links on this system")
}
