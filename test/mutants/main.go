// Command mutants runs mutation tests of security and data code. list.go has small faults, each with a test and a part of its
// failure message. The test must pass without the fault, and fail with that message with it. Run the command as root, at the
// top of the tree:
//
//	go run ./test/mutants [REGEXP]
//
// The expression selects mutants by name. They are compiled with the go command's -overlay, so the tree does not change.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/docker/libnetwork/test/binaries"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

func run(arguments []string) error {
	if len(arguments) > 1 {
		return errors.New("usage: mutants [REGEXP]")
	}
	only, err := regexp.Compile(strings.Join(arguments, ""))
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work) //nolint:errcheck // a temporary directory
	r := &runner{root: ".", work: work, passes: make(map[testID]bool)}
	tried, missed := 0, 0
	for _, m := range mutants() {
		if !only.MatchString(m.name) {
			continue
		}
		tried++
		start := time.Now()
		if err := r.try(m); err != nil {
			missed++
			fmt.Printf("FAIL\t%s: %v\n", m.name, err)
		} else {
			fmt.Printf("ok\t%s: caught by %s (%.0f s)\n", m.name, m.test, time.Since(start).Seconds())
		}
	}
	if missed > 0 || tried == 0 {
		return fmt.Errorf("%d of %d were caught", tried-missed, tried)
	}
	return nil
}

// mutant is a fault, and the test that must notice it.
type mutant struct {
	name string
	// The text from occurs once in file, a path in the tree, and is replaced with to.
	file, from, to string
	test           testID
	// says is a part of the test's output for this fault. It tells a catch from any other failure.
	says string
}

// testID names a top-level test.
type testID struct{ dir, name string }

func (t testID) String() string { return t.dir + " " + t.name }

// startsDaemons reports whether the faults belong into the programs that the test starts. The test itself is then built without them.
func (t testID) startsDaemons() bool { return t.dir == "test/dnet" }

// apply returns the content of the file with the fault.
func (m mutant) apply(root string) (string, error) {
	text, err := os.ReadFile(filepath.Join(root, m.file))
	if err != nil {
		return "", err
	}
	if count := strings.Count(string(text), m.from); count != 1 {
		return "", fmt.Errorf("it no longer applies: %s has %q %d times; update test/mutants/list.go", m.file, m.from, count)
	}
	return strings.Replace(string(text), m.from, m.to, 1), nil
}

type runner struct {
	// root is the top of the tree, and work a directory for what is built.
	root, work string
	// passes has the tests that have passed without a fault.
	passes map[testID]bool
}

// try returns nil if the mutant's test passes without the fault, and fails with it.
func (r *runner) try(m mutant) error {
	overlay, err := r.writeOverlay(m)
	if err != nil {
		return err
	}
	if !r.passes[m.test] {
		output, err := r.runTest(m.test, "")
		if err != nil {
			return err
		}
		if !reports(output, "PASS", m.test) || strings.Contains(output, m.says) {
			return fmt.Errorf("%s must pass without the fault, and not say %q:\n%s", m.test, m.says, output)
		}
		r.passes[m.test] = true
	}
	switch output, err := r.runTest(m.test, overlay); {
	case err != nil:
		return err
	case reports(output, "PASS", m.test):
		return fmt.Errorf("%s still passes", m.test)
	case !reports(output, "FAIL", m.test) || !strings.Contains(output, m.says):
		return fmt.Errorf("%s must fail with %q:\n%s", m.test, m.says, output)
	}
	return nil
}

func reports(output, result string, test testID) bool {
	return strings.Contains(output, "\n--- "+result+": "+test.name+" (")
}

// writeOverlay returns the path of a file for -overlay.
func (r *runner) writeOverlay(m mutant) (string, error) {
	text, err := m.apply(r.root)
	if err != nil {
		return "", err
	}
	changed, overlay := filepath.Join(r.work, "mutant.go"), filepath.Join(r.work, "overlay.json")
	original, err := filepath.Abs(filepath.Join(r.root, m.file))
	if err != nil {
		return "", err
	}
	list, err := json.Marshal(map[string]map[string]string{"Replace": {original: changed}})
	return overlay, errors.Join(err, os.WriteFile(changed, []byte(text), 0o600), os.WriteFile(overlay, list, 0o600))
}

// runTest returns the output of a test, whatever its result. An error means that it could not be built. The overlay may be empty.
func (r *runner) runTest(test testID, overlay string) (string, error) {
	// The paths stay the same, so the go command links only what a fault changes.
	binary, programs := filepath.Join(r.work, strings.ReplaceAll(test.dir, "/", "-")+".test"), ""
	if test.startsDaemons() {
		programs = filepath.Join(r.work, "programs")
		if err := r.goCommand(overlay, "run", "./test/binaries/build", programs, "dnet", "dnetd", "dnet-store", "dnet-wireguard", "dnet-relay"); err != nil {
			return "", err
		}
		overlay = ""
	}
	if err := r.goCommand(overlay, "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", binary, "./"+test.dir); err != nil {
		return "", err
	}
	cmd := exec.Command(binary, "-test.v", "-test.timeout=10m", "-test.run=^"+test.name+"$")
	cmd.Dir = filepath.Join(r.root, test.dir)
	// A property test would save its failing input in the tree, and replay it in later runs.
	cmd.Env = append(cmd.Environ(), binaries.Variable+"="+programs, "RAPID_NOFAILFILE=true")
	output, err := cmd.CombinedOutput()
	if _, failed := errors.AsType[*exec.ExitError](err); failed {
		err = nil
	}
	return string(output), err
}

// goCommand passes the overlay in GOFLAGS, so that it also reaches the go commands that this one starts.
func (r *runner) goCommand(overlay string, arguments ...string) error {
	cmd := exec.Command("go", arguments...)
	cmd.Dir = r.root
	if overlay != "" {
		cmd.Env = append(cmd.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -overlay="+overlay)
	}
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("it does not compile: %w:\n%s", err, output)
	}
	return nil
}
