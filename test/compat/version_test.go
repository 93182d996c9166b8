package compat

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/engine"
)

func TestNewerMembershipIsRefused(t *testing.T) {
	dir := t.TempDir()
	for content, want := range map[string]error{`{"id":"a"}`: nil, `{"version":1,"id":"a"}`: engine.Unsupported} {
		if err := os.WriteFile(filepath.Join(dir, "host.json"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := membership.Directory(dir).Load(); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", content, err, want)
		}
	}
}
