package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// testEvent is a line of `go test -json` (go doc test2json).
type testEvent struct {
	Action  string
	Package string
	Test    string
	Output  string
	Elapsed float64
}

// longestLine bounds a line of test output.
const longestLine = 16 << 20

// readTests calls do for each event; lines that are none are what the go command itself
// says.
func readTests(from io.Reader, do func(testEvent), other func(line string)) error {
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, longestLine)
	for lines.Scan() {
		var e testEvent
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			other(lines.Text())
			continue
		}
		do(e)
	}
	return lines.Err()
}

// follow shows what matters to people: a line for each package when it has ended, and all
// that failing tests wrote. It passes on the skipped tests of each package that has ended.
func follow(from io.Reader, to io.Writer, ended func([]skippedTest)) error {
	skipped := make(map[string][]skippedTest)    // by package
	written := make(map[string]*strings.Builder) // by package and test
	failed := 0
	say := func(format string, args ...any) { _, _ = fmt.Fprintf(to, format, args...) }
	show := func(e testEvent) {
		e.Package = path.Clean("./" + strings.TrimPrefix(e.Package, "github.com/docker/libnetwork"))
		key := e.Package + " " + e.Test
		switch e.Action {
		case "output":
			if written[key] == nil {
				written[key] = new(strings.Builder)
			}
			written[key].WriteString(e.Output)
		case "build-output":
			say("%s", e.Output)
		case "build-fail":
			failed++
		case "failed": // what scripts/steps adds if go test has failed
			failed = max(failed, 1)
		case "fail":
			say("%s", unfinished(written, e))
			if e.Test == "" {
				failed++
				say("FAIL\t%s\t%.1fs\n", e.Package, e.Elapsed)
			}
		case "skip":
			if e.Test != "" {
				skipped[e.Package] = append(skipped[e.Package], skippedTest{e.Package, e.Test, cmp.Or(written[key], new(strings.Builder)).String()})
			}
		case "pass":
			if e.Test == "" {
				say("ok\t%s\t%.1fs\n", e.Package, e.Elapsed)
			}
		}
		if e.Action == "pass" || e.Action == "skip" || e.Action == "fail" {
			delete(written, key)
			if e.Test == "" {
				ended(skipped[e.Package])
				delete(skipped, e.Package)
			}
		}
	}
	if err := readTests(from, show, func(line string) { say("%s\n", line) }); err != nil {
		return err
	}
	if failed > 0 {
		return fmt.Errorf("%d packages failed", failed)
	}
	return nil
}

// unfinished returns the output of a failed test. For a package it includes the tests that a crash or a timeout cut off.
func unfinished(written map[string]*strings.Builder, e testEvent) (text string) {
	for _, key := range slices.Sorted(maps.Keys(written)) {
		if pkg, test, _ := strings.Cut(key, " "); pkg == e.Package && (e.Test == "" || e.Test == test) {
			text += written[key].String()
		}
	}
	return text
}

// skippedTest is a test that did not run on this machine.
type skippedTest struct {
	Package      string // its directory, from the top of the tree
	Test, Output string
}

// missingFeatures looks in all lines of a skipped test's output.
func missingFeatures(output string) []kerneltest.Feature {
	for line := range strings.Lines(output) {
		if missing := kerneltest.MissingFeatures(line); missing != nil {
			return missing
		}
	}
	return nil
}

// topLevel returns the names of the tests that the others are part of, each once.
func topLevel(tests []skippedTest) []string {
	names := make(map[string]bool)
	for _, t := range tests {
		name, _, _ := strings.Cut(t.Test, "/")
		names[name] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// verdict says what is wrong with a run in the guest, of which the output of "-test.v" is
// given: each of the tests must have passed. A test that is skipped in both places, or did
// not run, is an error like one that failed.
func verdict(tests []skippedTest, output string, status int) error {
	results := make(map[string]string)
	for line := range strings.Lines(output) {
		for _, result := range []string{"PASS", "FAIL", "SKIP"} {
			if rest, ok := strings.CutPrefix(strings.TrimSpace(line), "--- "+result+": "); ok {
				name, _, _ := strings.Cut(rest, " ")
				results[name] = result
			}
		}
	}
	var errs []error
	for _, t := range tests {
		switch results[t.Test] {
		case "PASS":
		case "":
			errs = append(errs, fmt.Errorf("%s %s: did not run in the guest", t.Package, t.Test))
		case "SKIP":
			errs = append(errs, fmt.Errorf("%s %s: is skipped here and in the guest", t.Package, t.Test))
		default:
			errs = append(errs, fmt.Errorf("%s %s: failed in the guest", t.Package, t.Test))
		}
	}
	if status != 0 && len(errs) == 0 {
		errs = append(errs, fmt.Errorf("%s: the tests ended with status %d in the guest", tests[0].Package, status))
	}
	return errors.Join(errs...)
}
