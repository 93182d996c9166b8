package setup

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// writeProgram creates a script that prints a name and its arguments.
func writeProgram(t *testing.T, path, name string) {
	t.Helper()

	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("#!/bin/sh\necho "+name+` "$@"`), 0o755); err != nil {
		t.Fatal(err)
	}
}

func TestComposeIsSetAsideAndRestored(t *testing.T) {
	root := t.TempDir()
	plugin := filepath.Join(root, systemPlugins()[0])
	standalone := filepath.Join(root, standalonePath)

	apply := func(undo bool) *Plan {
		t.Helper()
		plan, err := Compose(Options{Root: root, Undo: undo}, Caller{})
		if err != nil {
			t.Fatal(err)
		}
		if err := plan.Apply(); err != nil {
			t.Fatal(err)
		}
		return plan
	}

	if _, err := Compose(Options{Root: root}, Caller{}); err == nil {
		t.Error("the setup does not need dnet-compose")
	}
	writeProgram(t, filepath.Join(root, "/usr/libexec/dnet/dnet-compose"), "dnet")
	writeProgram(t, plugin, "original")
	writeProgram(t, filepath.Join(root, "/home/ann/.docker/cli-plugins", ComposeName), "own")

	if notes := apply(false).Notes; len(notes) != 1 || !strings.Contains(notes[0], "/home/ann/") {
		t.Errorf("the notes are %q", notes)
	}
	if !IsComposeScript(plugin) || !IsComposeScript(standalone) {
		t.Error("a script is missing")
	}
	if changes := apply(false).Changes; len(changes) > 0 {
		t.Errorf("a second run changes %v", changes)
	}

	writeProgram(t, plugin, "upgraded") // as by Docker's instructions
	apply(false)
	apply(true)

	entries, _ := os.ReadDir(filepath.Dir(plugin))
	if text, _ := os.ReadFile(plugin); !strings.Contains(string(text), "upgraded") || len(entries) != 1 {
		t.Errorf("after --undo, the plugin is %q, among %v", text, entries)
	}
	if _, err := os.Lstat(standalone); err == nil {
		t.Error("--undo has left the standalone script")
	}
}

func TestComposeScript(t *testing.T) {
	directory := filepath.Join(t.TempDir(), "with space")
	script := filepath.Join(directory, ComposeName)
	program := filepath.Join(directory, "dnet-compose")
	link := filepath.Join(directory, "link")
	original := filepath.Join(directory, "original")

	writeProgram(t, program, "dnet")
	writeProgram(t, original, "docker")
	change := Change{Path: script, Is: composeScript(program, []string{"/missing", link, original}), Executable: true}
	if change.apply() != nil || os.Symlink(script, link) != nil {
		t.Fatal("cannot install the script")
	}

	expect := func(bypass, argument, want string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), script, argument)
		cmd.Env = []string{ComposeBypass + "=" + bypass}
		if got, err := cmd.CombinedOutput(); err != nil || string(got) != want+"\n" {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
	expect("", "up", "dnet "+ComposeFlag+" "+script+" up")
	expect("1", "up", "docker up")
	expect("", "docker-cli-plugin-metadata", "docker docker-cli-plugin-metadata")

	if err := os.Remove(program); err != nil {
		t.Fatal(err)
	}
	expect("", "up", "docker up")
}
