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
		interfaces.write(t, "flags.txt", help.tree(t, "dnet"))
		return
	}
	broken := func(t *testing.T, line string) (breaks []breakage) {
		command, flags, _ := strings.Cut(line, ":")
		if !help.exists(t, command) {
			return []breakage{{command, []string{command, strings.TrimPrefix(command, "dnet ")}}}
		}
		for name := range strings.FieldsSeq(flags) {
			if slices.Contains(help.flags(t, command), name) {
				continue
			}
			// A hidden flag still works. Every type of flag accepts the value 0.
			if _, err := dnet(t, strings.TrimPrefix(command, "dnet")+" --help "+name+"=0"); err != nil {
				breaks = append(breaks, breakage{command + " " + name, []string{name}})
			}
		}
		return breaks
	}
	for _, line := range []string{"dnet network missing:", "dnet network ls: --quiet --missing"} {
		if got := broken(t, line); len(got) != 1 {
			t.Errorf("%s: got breaks %q, want one", line, got)
		}
	}

	var breaks []breakage
	for _, line := range interfaces.read(t, "flags.txt") {
		breaks = append(breaks, broken(t, line)...)
	}
	reportUnannounced(t, breaks)
}

// TestSettings checks the previous release's example configuration, with every setting enabled that the changelog does not
// name. Unknown keys are errors.
func TestSettings(t *testing.T) {
	if *record != "" {
		recordSettings(t)
	}

	announced := readAnnouncements(t)
	lines := slices.DeleteFunc(interfaces.read(t, "settings.toml"), func(line string) bool { return announced[strings.Fields(line)[0]] })
	file := filepath.Join(t.TempDir(), "settings.toml")
	check(t, os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o644))

	_, err := dnet(t, "config check "+file)
	check(t, err)
}

func recordSettings(t *testing.T) {
	example, err := os.ReadFile(filepath.Join(*source, "packaging", "libnetwork.toml"))
	check(t, err)
	var enabled []byte
	for _, match := range regexp.MustCompile(`(?m)^(?:# )?(\[\S+\]|\w+ = [^#\n]*[^#\s])`).FindAllSubmatch(example, -1) {
		enabled = append(append(enabled, match[1]...), '\n')
	}
	check(t, os.WriteFile(interfaces.path("settings.toml"), enabled, 0o644))
}
