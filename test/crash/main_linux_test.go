package crash_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestMain(m *testing.M) {
	if arguments := os.Getenv(victim); arguments != "" {
		fmt.Fprintln(os.Stderr, beVictim(arguments))
		os.Exit(1)
	}
	kerneltest.Main(m)
}
