package engine_test

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestMain(m *testing.M) {
	if os.Geteuid() != 0 {
		// Unlike a test, an example cannot skip itself.
		fmt.Println("examples need root, to make network namespaces: they are left out")
		flag.Parse()
		if err := flag.Set("test.skip", "^Example"); err != nil {
			panic(err)
		}
	}
	kerneltest.Main(m)
}
