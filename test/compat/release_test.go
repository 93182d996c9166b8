// Package compat checks that this tree opens the stored data of every release, and keeps the interfaces of the previous
// one: Go API, commands, flags, JSON fields, table columns, routes, settings and metrics. It also tests parts of the
// original library's API.
//
// testdata/data has a directory for each release, which never changes. testdata/interfaces describes the previous release.
// A break of an interface is accepted if the first section of CHANGELOG.md names it in backquotes. To record a release,
// build its programs and run, as root:
//
//	go test ./test/compat -record VERSION -source CHECKOUT -programs CHECKOUT/bin
package compat

import (
	"errors"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	record   = flag.String("record", "", "record a release under this name")
	source   = flag.String("source", "", "with -record: the checkout of the release")
	programs = flag.String("programs", "", "with -record: the directory of its programs")
)

// recording is a directory in testdata.
type recording string

// interfaces is the recording of the previous release's interfaces.
const interfaces recording = "interfaces"

func (r recording) path(name string) string { return filepath.Join("testdata", string(r), name) }

// read returns the lines of a file, without comments and blank lines.
func (r recording) read(t *testing.T, name string) []string {
	t.Helper()
	content, err := os.ReadFile(r.path(name))
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(strings.Split(string(content), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

func (r recording) write(t *testing.T, name string, lines []string) {
	t.Helper()
	if len(lines) == 0 {
		t.Fatalf("nothing to record in %s", name)
	}
	slices.Sort(lines)
	content := strings.Join(slices.Compact(lines), "\n") + "\n"
	if err := errors.Join(os.MkdirAll(r.path(""), 0o755), os.WriteFile(r.path(name), []byte(content), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// announcements is the set of texts that the changelog's first section has in backquotes, and of their words.
type announcements map[string]bool

func readAnnouncements(t *testing.T) announcements {
	t.Helper()

	changelog, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}

	return parseAnnouncements(string(changelog))
}

func parseAnnouncements(changelog string) announcements {
	_, section, _ := strings.Cut(changelog, "\n## ")
	section, _, _ = strings.Cut(section, "\n## ")

	announced := announcements{}
	for _, match := range regexp.MustCompile("`([^`\n]+)`").FindAllStringSubmatch(section, -1) {
		announced[match[1]] = true
		for word := range strings.FieldsSeq(match[1]) {
			announced[routeVariable.ReplaceAllString(word, "{}")] = true
		}
	}

	return announced
}

// routeVariable matches a variable in the path of a route. Recordings leave its name out.
var routeVariable = regexp.MustCompile(`\{\w+\}`)

// breakage is a recorded fact that no longer holds.
type breakage struct {
	text string
	// names are the ways in which the changelog can name what has changed.
	names []string
}

func (a announcements) covers(b breakage) bool {
	return slices.ContainsFunc(b.names, func(name string) bool { return a[name] })
}

// reportUnannounced fails the test for each break that the changelog does not name.
func reportUnannounced(t *testing.T, breaks []breakage) {
	t.Helper()

	announced := readAnnouncements(t)
	for _, b := range breaks {
		if !announced.covers(b) {
			t.Errorf("broken since the previous release: %s; restore it, or name one of %q in the changelog's first section", b.text, b.names)
		}
	}
}

func TestOnlyTheFirstSectionAnnounces(t *testing.T) {
	announced := parseAnnouncements("# Changelog\n`above`\n## 2.0\nplain\n### Removed\n`dnet ps --wide`, `GET /a/{id}`\n## 1.0\n`earlier`\n")

	for name, want := range map[string]bool{"dnet ps --wide": true, "--wide": true, "/a/{}": true, "above": false, "plain": false, "earlier": false} {
		if got := announced.covers(breakage{names: []string{"other", name}}); got != want {
			t.Errorf("%s is announced: %t, want %t", name, got, want)
		}
	}
}
