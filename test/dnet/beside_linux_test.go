package dnet

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

func TestMain(m *testing.M) {
	// The hosts are what is bounded. An argument of the command line still counts, as it is read later.
	if err := flag.Set("test.parallel", "1000"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	kerneltest.Main(m)
}

// beside runs a test in parallel with others, as soon as that many hosts are free. Tests that measure time or throughput do not
// call it, and run before the parallel ones.
func beside(t *testing.T, hosts int) {
	t.Helper()
	t.Parallel()
	testhost.Reserve(t, hosts)
}
