package dns_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestMain(m *testing.M) {
	if name := os.Getenv(lookedUp); name != "" {
		if err := lookUpAndEnd(name); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	kerneltest.Main(m)
}
