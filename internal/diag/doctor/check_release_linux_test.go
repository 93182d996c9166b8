package doctor

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/diag"
)

func TestReplacedDaemonIsReported(t *testing.T) {
	own, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for program, want := range map[string]bool{own: false, "/bin/sh": true, own + ".gone": true} {
		x := examination{options: diag.Options{Program: program}}
		found := x.checkRelease(t.Context(), nil)
		if slices.ContainsFunc(found, func(c complaint) bool { return strings.Contains(c.message, program) }) != want {
			t.Errorf("%s: %+v", program, found)
		}
	}
}

func TestHidingPackage(t *testing.T) {
	root := t.TempDir()
	install := func(path string, want ...string) {
		t.Helper()
		err := errors.Join(os.MkdirAll(filepath.Dir(root+path), 0o755), os.WriteFile(root+path, nil, 0o644))
		if got := hidingPackage(root); err != nil || !slices.Equal(got, want) {
			t.Errorf("with %s: %q, %v; want %q", path, got, err, want)
		}
	}
	install("/usr/local/bin/dnetd")
	install("/usr/bin/dnet") // Debian 12's docker.io has one
	if err := os.Symlink("../../bin/dnet", root+"/usr/local/bin/dnet"); err != nil {
		t.Fatal(err)
	}
	install("/usr/libexec/dnet/dnetd", "/usr/local/bin/dnetd")
}
