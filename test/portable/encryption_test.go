package portable

import (
	"errors"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// This package's tests do not import package encryption.
func TestOverlayIsRefusedWithoutEncryption(t *testing.T) {
	e, err := engine.Open(t.Context(), engine.Config{Machine: kerneltest.NewFake(), Store: memory.New(), ExecRoot: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()

	_, err = e.EnsureNetwork(t.Context(), "shop", engine.WithDriver("overlay"))
	if !errors.Is(err, engine.Invalid) || !strings.Contains(err.Error(), "libnetwork/encryption") {
		t.Errorf("got %v, want a refusal that names the import", err)
	}
}
