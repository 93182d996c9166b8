package command

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
)

// A terminal shows notes only beside a problem of the same check. Piped output and --all have every note.
func TestDoctorNotesOnTerminal(t *testing.T) {
	findings := []httpapi.Finding{
		{Check: "disk", Level: httpapi.LevelOK, Message: "there is room"},
		{Check: "features", Level: httpapi.LevelInfo, Message: "lone note"},
		{Check: "mtu", Level: httpapi.LevelInfo, Message: "related note"},
		{Check: "mtu", Level: httpapi.LevelWarning, Message: "too large"},
	}
	for _, c := range []struct{ terminal, all, hidden bool }{{terminal: true, hidden: true}, {terminal: true, all: true}, {}} {
		file, err := os.Create(filepath.Join(t.TempDir(), "out"))
		if err != nil {
			t.Fatal(err)
		}
		a := newApp(Options{Stdout: file, Stderr: file, Getenv: func(string) string { return "" }})
		a.outTerminal = c.terminal
		a.showFindings(findings, c.all)
		if err := file.Close(); err != nil {
			t.Fatal(err)
		}
		out, err := os.ReadFile(file.Name())
		if err != nil {
			t.Fatal(err)
		}
		for text, want := range map[string]bool{
			"lone note": !c.hidden, "--all shows them": c.hidden, "related note": true, "too large": true, "there is room": c.all, "4 checks, 1 passed, 1 with notes only": true,
		} {
			if strings.Contains(string(out), text) != want {
				t.Errorf("%+v: want %q: %t, got\n%s", c, text, want, out)
			}
		}
	}
}

func TestMessagesOnTerminalHaveShortIDs(t *testing.T) {
	id := "docker-" + strings.Repeat("a", 64)
	for terminal, want := range map[bool]string{false: id, true: "docker-aaaaaaaaaaaa"} {
		file, err := os.Create(filepath.Join(t.TempDir(), "out"))
		if err != nil {
			t.Fatal(err)
		}
		a := newApp(Options{Stderr: file, Getenv: func(string) string { return "" }})
		a.errorTerminal = terminal
		a.warn([]string{id + " is slow"})
		a.end(a.trunk(), errors.New(id+" is gone"))
		out, err := os.ReadFile(file.Name())
		if err := errors.Join(err, file.Close()); err != nil || string(out) != "warning: "+want+" is slow\ndnet: "+want+" is gone\n" {
			t.Errorf("terminal %t: got %q, %v", terminal, out, err)
		}
	}
}
