package shellcmd

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"unicode"
)

// TestShellsReadWords gives quoted words to real shells, which must pass them on unchanged.
func TestShellsReadWords(t *testing.T) {
	words := []string{"", "a b", "$(echo x)", "`echo x`", "~", "{a,b}", "=ls", "café", "\n'; echo x; '", `\'; echo x #`, "\u202eabc", "\u009b2J", "\xff1"}
	for b := 1; b < 128; b++ {
		words = append(words, string(rune(b)), "a"+string(rune(b))+"1")
	}
	line := Line(`printf '%s\0'`, words...)
	if strings.ContainsFunc(line, func(r rune) bool { return !unicode.IsPrint(r) }) {
		t.Errorf("the command has a control character: %q", line)
	}
	read := func(shell *exec.Cmd) []string {
		out, err := shell.Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
	}
	if got := read(exec.Command("bash", "-c", line)); !slices.Equal(got, words) {
		t.Errorf("bash read %q, want %q", got, words)
	}
	// An sh without $'...' leaves the escapes in the word.
	if got := read(exec.Command("sh", "-c", line)); len(got) != len(words) {
		t.Errorf("sh read %d words, want %d: %q", len(got), len(words), got)
	}
}
