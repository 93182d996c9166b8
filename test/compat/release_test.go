// Package compat checks this tree against every release: Go API, commands, flags, JSON fields, table columns, routes,
// settings, metrics and stored data. It also tests the deprecated alias packages, which share this one test binary.
//
// Each directory in testdata is the recording of one release and never changes. Its file breaks.txt, if any, lists the
// accepted breaks, which CHANGELOG.md or docs/library/legacy-api.md explains. To record a release, build
// it and run, as root:
//
//	go test ./test/compat -record VERSION -source CHECKOUT -programs CHECKOUT/bin
package compat

import (
	"errors"
	"flag"
	"io/fs"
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

// release is the name of a directory in testdata.
type release string

func forEachRelease(t *testing.T, test func(*testing.T, release)) {
	t.Helper()
	entries, err := os.ReadDir("testdata")
	if err != nil || len(entries) == 0 {
		t.Fatalf("no recorded releases: %v", err)
	}
	for _, entry := range entries {
		t.Run(entry.Name(), func(t *testing.T) { test(t, release(entry.Name())) })
	}
}

func (r release) path(name string) string { return filepath.Join("testdata", string(r), name) }

// read returns the lines of a file, without comments and blank lines.
func (r release) read(t *testing.T, name string) []string {
	t.Helper()
	content, err := os.ReadFile(r.path(name))
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(strings.Split(string(content), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

func (r release) write(t *testing.T, name string, lines []string) {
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

// report fails for each break that breaks.txt does not accept, and for each entry there that matches nothing.
// An entry is a kind and a regular expression for the start of a break, up to a word boundary.
func (r release) report(t *testing.T, kind string, breaks []string) {
	t.Helper()
	if _, err := os.Stat(r.path("breaks.txt")); !errors.Is(err, fs.ErrNotExist) {
		for _, line := range r.read(t, "breaks.txt") {
			pattern, ok := strings.CutPrefix(line, kind+" ")
			if !ok {
				continue
			}
			before := len(breaks)
			if breaks = slices.DeleteFunc(breaks, regexp.MustCompile(`^(`+pattern+`)\b`).MatchString); len(breaks) == before {
				t.Errorf("%s accepts %q, which is not broken: delete the line", r.path("breaks.txt"), line)
			}
		}
	}
	for _, broken := range breaks {
		t.Errorf("broken since %s: %s", r, broken)
	}
}
