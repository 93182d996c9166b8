package osl_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/ns"
	"github.com/docker/libnetwork/osl"
)

func TestInitOSContextEntersTheHost(t *testing.T) {
	kerneltest.RequireRoot(t)
	current := func() string {
		name, err := os.Readlink("/proc/thread-self/ns/net")
		if err != nil {
			t.Error(err)
		}
		return name
	}
	ns.Init()
	host := current()
	check(t, kerneltest.Do(kerneltest.NewNamespace(t), func() error {
		before := current()
		defer osl.InitOSContext()()
		if after := current(); before == host || after != host {
			t.Errorf("the thread went from %s to %s; the host is %s", before, after, host)
		}
		return nil
	}))
}

func TestGCKeepsSandboxesInUse(t *testing.T) {
	kept := newSandbox(t, "kept")
	destroyed, err := osl.NewSandbox(filepath.Join("/run", t.Name(), "destroyed"), true, false)
	check(t, err)
	check(t, destroyed.Destroy())
	osl.GC()
	if _, err := os.Stat(destroyed.Key()); !os.IsNotExist(err) {
		t.Errorf("the destroyed sandbox's file: %v", err)
	}
	reaches(t, kept, "127.0.0.1", true)
}
