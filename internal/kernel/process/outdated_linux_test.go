package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestFindOutdated(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	shell, err := os.ReadFile("/bin/sh")
	check(err)
	dir, name := t.TempDir(), fmt.Sprint("helper", os.Getpid())
	path := filepath.Join(dir, name)
	install := func(version byte) {
		check(errors.Join(os.RemoveAll(path), os.WriteFile(path, append(shell, version), 0o755)))
	}
	install(1)
	helper := &exec.Cmd{Path: path, Args: []string{"sh"}}
	input, err := helper.StdinPipe()
	check(errors.Join(err, helper.Start()))
	defer func() { _, _ = input.Close(), helper.Wait() }()

	install(1)
	if found := append(FindOutdated(dir, name), FindOutdated(t.TempDir(), name)...); len(found) > 0 {
		t.Fatalf("beside the same program, or none, %+v is outdated", found)
	}
	install(2)
	found := FindOutdated(dir, name)
	if len(found) != 1 || found[0].PID != helper.Process.Pid || !found[0].Deleted {
		t.Fatalf("found %+v, want process %d", found, helper.Process.Pid)
	}
	check(found[0].Kill())
	check(errors.Join(found[0].Wait(t.Context()), found[0].Close()))
}
