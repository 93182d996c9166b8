// Package binaries gives tests the project's programs. `make test` builds them once for all
// packages; a package that is tested alone builds the ones that it asks for.
package binaries

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Variable is the environment variable that names a directory of programs that are already built.
const Variable = "LIBNETWORK_PROGRAMS"

var (
	building sync.Mutex
	// kerneltest.Main mounts a private /run, which disappears with the process.
	ownDir = sync.OnceValues(func() (string, error) {
		dir, err := os.MkdirTemp("/run", "programs")
		if err != nil {
			return "", err
		}
		return dir, os.Chmod(dir, 0o755) // some tests run the programs as another user
	})
)

// Dir returns a directory that holds the named programs. Without names these are dnet and the
// programs that it starts. Tests share the directory and must not write to it.
// The package's TestMain must call kerneltest.Main, which also fails the run if a program reports a race.
func Dir(t testing.TB, names ...string) string {
	t.Helper()
	if dir := os.Getenv(Variable); dir != "" {
		return dir
	}
	if len(names) == 0 {
		names = []string{"dnet", "dnetd", "dnet-compose", "dnet-store", "dnet-wireguard"}
	}
	dir, err := ownDir()
	if err != nil {
		t.Fatal(err)
	}
	building.Lock()
	defer building.Unlock()
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			continue
		}
		if err := Build(dir, name, raceEnabled()); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Path returns the path of one program in Dir.
func Path(t testing.TB, name string) string {
	t.Helper()
	return filepath.Join(Dir(t, name), name)
}

func raceEnabled() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// Build builds one program into dir, an absolute path. With race, the daemon gets the race detector.
// Other programs are static: tests start most of them thousands of times.
func Build(dir, name string, race bool) error {
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/docker/libnetwork").Output()
	if err != nil {
		return fmt.Errorf("find the source of %s: %w", name, err)
	}
	arguments, cgo := []string{"build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", filepath.Join(dir, name)}, "0"
	if race && name == "dnetd" {
		arguments, cgo = append(arguments, "-race"), "1"
	}
	module, pkg := source(name)
	build := exec.Command("go", append(arguments, pkg)...)
	build.Dir = filepath.Join(strings.TrimSpace(string(root)), module)
	build.Env = append(build.Environ(), "CGO_ENABLED="+cgo)
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w: %s", name, err, out)
	}
	return nil
}

// source returns the directory of a program's module, and its package.
func source(name string) (module, pkg string) {
	switch name {
	case "dnet-swarm":
		return "swarm", "."
	case "cri":
		return "test/cri", "."
	case "cnitool":
		return "test/cnitool", "github.com/containernetworking/cni/cnitool"
	}
	return ".", "./cmd/" + name
}
