package compat

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var flagLine = regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[\w-]+)`)

// helpTexts caches the help of commands such as "dnet network ls".
type helpTexts map[string]string

func (h helpTexts) of(t *testing.T, command string) string {
	if _, ok := h[command]; !ok {
		h[command], _ = dnet(t, strings.TrimPrefix(command, "dnet")+" --help") // empty for an unknown command
	}
	return h[command]
}

func (h helpTexts) flags(t *testing.T, command string) (out []string) {
	_, list, _ := strings.Cut(h.of(t, command), "Flags:\n")
	for _, match := range flagLine.FindAllStringSubmatch(list, -1) {
		out = append(out, strings.Fields(match[1]+" "+match[2])...)
	}
	return out
}

// exists is false for an unknown subcommand, which prints nothing or the help of its parent.
func (h helpTexts) exists(t *testing.T, command string) bool {
	last := strings.LastIndex(command, " ")
	return h.of(t, command) != "" && (last < 0 || h.of(t, command) != h.of(t, command[:last]))
}

// tree returns one line for a command and for each below it, with their flags.
func (h helpTexts) tree(t *testing.T, command string) []string {
	lines := []string{command + ": " + strings.Join(h.flags(t, command), " ")}
	for _, match := range regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) +[A-Z]`).FindAllStringSubmatch(h.of(t, command), -1) {
		if sub := command + " " + match[1]; h.exists(t, sub) {
			lines = append(lines, h.tree(t, sub)...)
		}
	}
	return lines
}

func TestCommandsAndFlags(t *testing.T) {
	help := helpTexts{}
	if *record != "" {
		release(*record).write(t, "flags.txt", help.tree(t, "dnet"))
		return
	}
	broken := func(t *testing.T, line string) (breaks []string) {
		command, flags, _ := strings.Cut(line, ":")
		if !help.exists(t, command) {
			return []string{command}
		}
		for name := range strings.FieldsSeq(flags) {
			if slices.Contains(help.flags(t, command), name) {
				continue
			}
			// A hidden flag still works. Every type of flag accepts the value 0.
			if _, err := dnet(t, strings.TrimPrefix(command, "dnet")+" --help "+name+"=0"); err != nil {
				breaks = append(breaks, command+" "+name)
			}
		}
		return breaks
	}
	for _, line := range []string{"dnet network missing:", "dnet network ls: --quiet --missing"} {
		if got := broken(t, line); len(got) != 1 {
			t.Errorf("%s: got breaks %q, want one", line, got)
		}
	}
	forEachRelease(t, func(t *testing.T, r release) {
		var breaks []string
		for _, line := range r.read(t, "flags.txt") {
			breaks = append(breaks, broken(t, line)...)
		}
		r.report(t, "flags", breaks)
	})
}

// TestSettings checks each release's example configuration, with every setting enabled. Unknown keys are errors.
func TestSettings(t *testing.T) {
	valid := func(t *testing.T, r release) {
		_, err := dnet(t, "config check "+r.path("settings.toml"))
		check(t, err)
	}
	if *record == "" {
		forEachRelease(t, valid)
		return
	}
	example, err := os.ReadFile(filepath.Join(*source, "packaging", "libnetwork.toml"))
	check(t, err)
	var enabled []byte
	for _, match := range regexp.MustCompile(`(?m)^(?:# )?(\[\S+\]|\w+ = [^#\n]*[^#\s])`).FindAllSubmatch(example, -1) {
		enabled = append(append(enabled, match[1]...), '\n')
	}
	check(t, os.WriteFile(release(*record).path("settings.toml"), enabled, 0o644))
	valid(t, release(*record))
}
