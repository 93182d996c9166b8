// Package drift tests that changes to our links are reported and undone.
package drift

import (
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }
