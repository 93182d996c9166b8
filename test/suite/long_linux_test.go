package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// longTree is a copy of scripts/long with fake parts that only record that they were called. Each call takes 100 s on a fake
// clock.
type longTree struct {
	t   *testing.T
	dir string
}

func newLongTree(t *testing.T) longTree {
	driver, err := os.ReadFile("../../scripts/long")
	if err != nil {
		t.Fatal(err)
	}
	l := longTree{t, t.TempDir()}
	for name, text := range map[string]string{
		"scripts/long": string(driver), "scripts/version": "#!/bin/sh\necho $COMMIT", "path/id": "#!/bin/sh\necho 0",
		"path/date": "#!/bin/sh\ncat clock", "clock": "0", "a_test.go": strings.Repeat("func Fuzz\n", 4),
		"scripts/long-part": `#!/bin/sh
			echo $1 $SEEDS $FIRST $SIMTIME $FUZZTIME >>calls
			echo $(($(cat clock) + 100)) >clock
			echo "    simulation_test.go:1: 70 seeds in 1m40s, 0 failed"
			[ "$1$SEEDS" != "$FAIL" ] || { echo "FAILED: TestOf $1" >>"$LIBNETWORK_FAILURES"; exit 1; }`,
	} {
		path := filepath.Join(l.dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

// run runs the script, and returns its output, with runs of spaces collapsed, and the parts that it called.
func (l longTree) run(only string, status int, env ...string) (output string, calls []string) {
	l.t.Helper()
	cmd := exec.Command("sh", filepath.Join(l.dir, "scripts/long"), only)
	cmd.Env = append([]string{"PATH=" + l.dir + "/path:" + os.Getenv("PATH"), "COMMIT=one"}, env...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status {
		l.t.Fatalf("%s: %v, want status %d:\n%s", only, err, status, out)
	}
	text, _ := os.ReadFile(l.dir + "/calls") // there may be none
	_ = os.Remove(l.dir + "/calls")
	return regexp.MustCompile(" +").ReplaceAllString(string(out), " "), strings.Split(strings.TrimSpace(string(text)), "\n")
}

func TestLongGoesOnAfterAFailure(t *testing.T) {
	l := newLongTree(t)
	out, calls := l.run("bpf,quick", 1, "FAIL=cross")
	const table = "bpf passed 100 s\ncross FAILED 100 s\ndeadcode passed 100 s\nsite passed 100 s\n"
	if len(calls) != 4 || !strings.Contains(out, table) || !strings.HasSuffix(out, "bin/long/cross.log\nFAILED: TestOf cross\n") {
		t.Errorf("the calls are %q, and the output:\n%s", calls, out)
	}
	if out, _ := l.run("wine", 0); !strings.Contains(out, "Not yet passed at one: cross mutants ") {
		t.Errorf("at the same commit:\n%s", out)
	}
	if out, _ := l.run("wine", 0, "COMMIT=two"); !strings.Contains(out, "Not yet passed at two: cross deadcode bpf site ") {
		t.Errorf("at another commit:\n%s", out)
	}
}

func TestLongSeedsShareABudget(t *testing.T) {
	l := newLongTree(t)
	want := func(got []string, calls ...string) {
		t.Helper()
		if !slices.Equal(got, calls) {
			t.Errorf("got %q, want %q", got, calls)
		}
	}
	_, calls := l.run("seeds", 1, "SEEDTIME=15m", "FAIL=histories6-10")
	want(calls, "simulation 1 180s", "scenario 1-12", "scenario 13-24", "histories 1-5", "histories 6-10", "twins 1-5", "twins 6-10", "fuzz 50s")
	_, calls = l.run("seeds", 0, "SEEDTIME=5s") // a seed that failed is played again
	want(calls, "simulation 71 1s", "scenario 25-36", "histories 6-10", "twins 11-15", "fuzz 1s")
	_, calls = l.run("histories", 0)
	want(calls, "histories")
}

func TestLongRefusesBadInput(t *testing.T) {
	l := newLongTree(t)
	for only, says := range map[string]string{"cross,nothing": "unknown part 'nothing'", "cross,seeds": "SEEDTIME=1.5h"} {
		if out, calls := l.run(only, 2, "SEEDTIME=1.5h"); !strings.Contains(out, says) || calls[0] != "" {
			t.Errorf("%s: the calls are %q, and the output: %s", only, calls, out)
		}
	}
}

func TestLongGroupsHaveEveryPart(t *testing.T) {
	script, scriptErr := os.ReadFile("../../scripts/long-part")
	page, pageErr := os.ReadFile("../../docs/internals/testing.md")
	if scriptErr != nil || pageErr != nil {
		t.Fatal(scriptErr, pageErr)
	}
	var parts, grouped []string
	_, cases, _ := strings.Cut(string(script), "\nrun_part() ")
	for _, match := range regexp.MustCompile(`(?m)^\t([a-z-]+)\)`).FindAllStringSubmatch(cases, -1) {
		parts = append(parts, match[1])
		if !strings.Contains(string(page), "\n| `"+match[1]+"` |") {
			t.Errorf("testing.md does not describe the part %s", match[1])
		}
	}
	_, calls := newLongTree(t).run("", 0, "SEEDTIME=1s")
	for _, call := range calls {
		grouped = append(grouped, strings.Fields(call)[0])
	}
	slices.Sort(parts)
	slices.Sort(grouped)
	if !slices.Equal(parts, grouped) {
		t.Errorf("scripts/long-part has %q, and the groups %q", parts, grouped)
	}
}

func TestWeeklyWorkflowRunsTheGroupRelease(t *testing.T) {
	workflow, err := os.ReadFile("../../.github/workflows/long.yml")
	if err != nil {
		t.Fatal(err)
	}
	_, parts := newLongTree(t).run("release", 0)
	for _, part := range parts {
		if !regexp.MustCompile(`[",]` + part + `[",]`).Match(workflow) {
			t.Errorf("long.yml does not run the part %s", part)
		}
	}
}
