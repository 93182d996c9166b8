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
	"sync"
	"time"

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

// maxLine bounds a line of test output.
const maxLine = 16 << 20

// readTests calls do for each event; lines that are none are what the go command itself
// says.
func readTests(from io.Reader, do func(testEvent), other func(line string)) error {
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, maxLine)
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

// testID names a test or, with an empty Test, a package.
type testID struct{ Package, Test string }

// report prints a line for each package and the output of each failed test, and keeps the results.
type report struct {
	// following guards all fields while follow runs.
	following sync.Mutex

	out io.Writer
	// verbose also prints the output of the tests that pass.
	verbose bool
	// ended receives the skipped tests of each package that has ended.
	ended   func([]skippedTest)
	skipped map[string][]skippedTest    // by package
	written map[string]*strings.Builder // by package and test
	// results has "pass", "fail" or "skip" for each test that has ended.
	results map[testID]string
	// cpu is the CPU time of each package's latest run, with the processes that it started.
	cpu    map[string]time.Duration
	failed int // packages
	// failures lists the failed tests, with the commands that repeat them. tier is the tier that is running, if any.
	failures []string
	tier     tier
	// failedOutput has the output of each failed top-level test, with its subtests. A package has an entry if it has failed
	// without a failed test, as in a crash or a timeout.
	failedOutput map[testID]string
}

func newReport(out io.Writer, ended func([]skippedTest)) *report {
	return &report{
		out: out, ended: ended, skipped: make(map[string][]skippedTest), written: make(map[string]*strings.Builder),
		results: make(map[testID]string), cpu: make(map[string]time.Duration), failedOutput: make(map[testID]string),
	}
}

func (r *report) printf(format string, args ...any) { _, _ = fmt.Fprintf(r.out, format, args...) }

// follow reads the output of `go test -json` to its end. Several calls may run at once.
func (r *report) follow(from io.Reader) error {
	return readTests(from, r.event, r.printLine)
}

func (r *report) printLine(line string) {
	r.following.Lock()
	defer r.following.Unlock()

	r.printf("%s\n", line)
}

func (r *report) event(e testEvent) {
	r.following.Lock()
	defer r.following.Unlock()

	e.Package = path.Clean("./" + strings.TrimPrefix(e.Package, "github.com/docker/libnetwork"))
	switch e.Action {
	case "output":
		r.output(e)
	case "build-output":
		r.printf("%s", e.Output)
	case "build-fail":
		r.failed++
	case "failed": // scripts/long-part adds this event if go test fails
		r.failed = max(r.failed, 1)
	case "pass", "fail", "skip":
		r.result(e)
	}
}

func (r *report) output(e testEvent) {
	if text, ok := strings.CutPrefix(e.Output, cpuPrefix); ok {
		if spent, err := time.ParseDuration(strings.TrimSpace(text)); err == nil {
			r.cpu[e.Package] = spent
			return
		}
	}
	key := e.Package + " " + e.Test
	if r.written[key] == nil {
		r.written[key] = new(strings.Builder)
	}
	r.written[key].WriteString(e.Output)
}

func (r *report) result(e testEvent) {
	key := e.Package + " " + e.Test
	defer delete(r.written, key)
	if e.Action == "fail" || (r.verbose && e.Test != "") {
		r.printf("%s", unfinished(r.written, e))
	}
	if e.Action == "fail" {
		r.keepFailedOutput(e)
	}
	if e.Test != "" {
		r.results[testID{e.Package, e.Test}] = e.Action
		if e.Action == "skip" {
			r.skipped[e.Package] = append(r.skipped[e.Package], skippedTest{e.Package, e.Test, cmp.Or(r.written[key], new(strings.Builder)).String()})
		}
		return
	}
	cost := ""
	if spent, ok := r.cpu[e.Package]; ok {
		cost = fmt.Sprintf("\t%.1fs CPU", spent.Seconds())
	} else if text := r.written[key]; text != nil && strings.HasSuffix(text.String(), "\t(cached)\n") {
		cost = "\t(cached)"
	}
	switch e.Action {
	case "fail":
		r.failed++
		r.noteFailure(e.Package)
		r.printf("FAIL\t%s\t%.1fs%s\n", e.Package, e.Elapsed, cost)
	case "pass":
		r.printf("ok\t%s\t%.1fs%s\n", e.Package, e.Elapsed, cost)
	}
	r.ended(r.skipped[e.Package])
	delete(r.skipped, e.Package)
}

// keepFailedOutput adds the output of a failed test or package to failedOutput.
func (r *report) keepFailedOutput(e testEvent) {
	ids := []testID{{e.Package, topLevelName(e.Test)}}
	if e.Test == "" {
		// The package's own output has the daemons' logs and the trace of a panic, so it belongs to the tests that failed.
		failed := slices.DeleteFunc(slices.Collect(maps.Keys(r.failedOutput)), func(id testID) bool { return id.Package != e.Package })
		if len(failed) > 0 {
			ids = failed
		}
	}

	for _, id := range ids {
		r.failedOutput[id] += unfinished(r.written, e)
	}
}

// summary counts the top-level tests by result.
func (r *report) summary() string {
	count := make(map[string]int)
	for id, result := range r.results {
		if !strings.Contains(id.Test, "/") {
			count[result]++
		}
	}
	return fmt.Sprintf("%d passed, %d failed, %d skipped", count["pass"], count["fail"], count["skip"])
}

// err returns an error if a package has failed.
func (r *report) err() error {
	if r.failed > 0 {
		return fmt.Errorf("%d packages failed", r.failed)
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
		names[topLevelName(t.Test)] = true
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
