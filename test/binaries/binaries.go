// Package binaries gives tests the project's programs. `make test` builds them once for all
// packages; a package that is tested alone builds the ones that it asks for.
package binaries

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/internal/util/intervals"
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
		names = []string{"dnet", "dnetd", "dnet-compose", "dnet-store", "dnet-wireguard", "dnet-relay"}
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
		if err := (Options{Race: raceEnabled()}).Build(dir, name); err != nil {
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

// Previous returns the directory of the previous release's programs, which scripts/long-part builds from the git history.
func Previous(t testing.TB) string {
	t.Helper()
	dir := os.Getenv("LIBNETWORK_PREVIOUS_PROGRAMS")
	if dir == "" {
		t.Skip("needs LIBNETWORK_PREVIOUS_PROGRAMS=DIRECTORY, which make long sets")
	}
	return dir
}

func raceEnabled() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// All returns the names of all programs that tests ask for.
func All() []string {
	return []string{
		"dnet", "dnetd", "dnet-compose", "dnet-store", "dnet-wireguard", "dnet-relay", "dnet-hook", "libnetwork-setkey",
		"dnet-netavark", "dnet-cni", "dnet-cni-client", "dnet-swarm", "cnitool", "cri", "confine",
	}
}

// Options say how programs are built.
type Options struct {
	// Race gives dnetd the race detector. The other programs are static: they are either short-lived and
	// started thousands of times, or thin wrappers around etcd, wireguard-go and swarmkit.
	Race bool
	// RealIntervals keeps the polling intervals of a release.
	RealIntervals bool
	// Log, if not nil, receives the output of the go command. Otherwise that output is included in the error.
	Log io.Writer
}

// batch is a group of programs that one go command compiles and links in parallel.
type batch struct {
	module, output string
	race           bool
}

// Build builds programs into dir, an absolute path.
func (o Options) Build(dir string, names ...string) error {
	if len(names) == 0 {
		return nil
	}
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/docker/libnetwork").Output()
	if err != nil {
		return fmt.Errorf("find the source of %s: %w", names[0], err)
	}
	var batches []batch
	packages := make(map[batch][]string)
	for _, name := range names {
		module, pkg := source(name)
		b := batch{module: filepath.Join(strings.TrimSpace(string(root)), module), output: dir + "/", race: o.Race && name == "dnetd"}
		if path.Base(pkg) != name {
			b.output += name
		}
		if packages[b] == nil {
			batches = append(batches, b)
		}
		packages[b] = append(packages[b], pkg)
	}
	for _, b := range batches {
		if err := o.build(b, packages[b]); err != nil {
			return err
		}
	}
	return nil
}

func (o Options) build(b batch, packages []string) error {
	link := "-ldflags=-s -w"
	if !o.RealIntervals {
		link += " " + intervals.Shorten
	}
	arguments, cgo := []string{"build", "-trimpath", "-buildvcs=false", link, "-o", b.output}, "0"
	if b.race {
		arguments, cgo = append(arguments, "-race"), "1"
	}
	var out strings.Builder
	build := exec.Command("go", append(arguments, packages...)...)
	build.Dir, build.Stderr = b.module, cmp.Or[io.Writer](o.Log, &out)
	build.Env = append(build.Environ(), "CGO_ENABLED="+cgo)
	if err := build.Run(); err != nil {
		return fmt.Errorf("build %s: %w: %s", strings.Join(packages, " "), err, &out)
	}
	return nil
}

// source returns the directory of a program's module, and its package.
func source(name string) (module, pkg string) {
	switch name {
	case "dnet-swarm":
		return "swarm", "."
	case "libnetwork-setkey":
		return ".", "./cmd/dnet-hook"
	case "confine":
		return ".", "./examples/confine"
	case "cri":
		return "test/cri", "."
	case "cnitool":
		return "test/cnitool", "github.com/containernetworking/cni/cnitool"
	}
	return ".", "./cmd/" + name
}
