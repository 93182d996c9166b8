package oldapi

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestProgramBuildsWithOneMoreLine builds a module of another's with a replace line, as docs/library/legacy-api.md says, and
// runs it.
func TestProgramBuildsWithOneMoreLine(t *testing.T) {
	here, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	copyFile := func(from, to string) {
		t.Helper()
		content, err := os.ReadFile(from)
		if err == nil {
			err = os.WriteFile(filepath.Join(folder, to), content, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	copyFile("testdata/program/main.go", "main.go")
	copyFile("../../go.sum", "go.sum") // so that no server is asked for sums
	module := fmt.Sprintf("module example.org/program\n\ngo 1.27.0\n\nrequire %s v0.8.0\n\nreplace %s => %s\n", module, module, here)
	if err := os.WriteFile(filepath.Join(folder, "go.mod"), []byte(module), 0o600); err != nil {
		t.Fatal(err)
	}
	command := exec.Command("go", "run", "-mod=mod", ".")
	command.Dir, command.Stderr = folder, os.Stderr
	command.Env = append(os.Environ(), "GOPROXY=off", "GOFLAGS="+os.Getenv("GOFLAGS")+" -buildvcs=false -trimpath", "GOWORK=off")
	got, err := command.Output()
	const want = "10.0.0.2\tweb\n10.0.0.0/24 4096 1 8080 [10.0.0.1] true 31 no bit available\n"
	if err != nil || string(got) != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
