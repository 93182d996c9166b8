package main

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// longTree is a copy of scripts/long and the scripts around it, with fake parts that only record that they were called.
// Each call takes 100 s on a fake clock.
type longTree struct {
	t   *testing.T
	dir string
}

// readSource returns a file of the source tree.
func readSource(t *testing.T, path string) string {
	t.Helper()

	text, err := os.ReadFile("../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func newLongTree(t *testing.T) longTree {
	l := longTree{t, t.TempDir()}
	for _, name := range []string{"long", "parts", "release-check", "results"} {
		l.write("scripts/"+name, readSource(t, "scripts/"+name))
	}

	for name, text := range map[string]string{
		".gitignore": "/bin\n/calls\n/clock\n", resultsFile: "# a comment\n", "path/id": "#!/bin/sh\necho 0",
		"path/date": "#!/bin/sh\ncat clock", "clock": "0", "a_test.go": strings.Repeat("func Fuzz\n", 4),
		"scripts/long-part": `#!/bin/sh
			echo $1 $SEEDS $FIRST $SIMTIME $FUZZTIME >>calls
			echo $(($(cat clock) + ${TAKES:-100})) >clock
			[ "$1" != "$AT" ] || eval "$HAPPENS"
			echo "    simulation_test.go:1: 70 seeds in 1m40s, 0 failed"
			[ "$1$SEEDS" != "$FAIL" ] || { echo "FAILED: TestOf $1" >>"$LIBNETWORK_FAILURES"; exit 1; }`,
	} {
		l.write(name, text)
	}
	return l
}

// write creates or replaces a file of the tree.
func (l longTree) write(name, text string) {
	l.t.Helper()

	file := filepath.Join(l.dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		l.t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o755); err != nil {
		l.t.Fatal(err)
	}
}

// run runs scripts/long.
func (l longTree) run(only string, status int, env ...string) (output string, calls []string) {
	l.t.Helper()
	return l.runScript([]string{"long", only}, status, env)
}

// runScript runs a script with arguments, and returns its output, with runs of spaces collapsed, and the parts that it called.
func (l longTree) runScript(command []string, status int, env []string) (output string, calls []string) {
	l.t.Helper()
	cmd := exec.Command(filepath.Join(l.dir, "scripts", command[0]), command[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that a part can signal the script, as Ctrl-C does
	cmd.Env = append([]string{"PATH=" + l.dir + "/path:" + os.Getenv("PATH")}, env...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status {
		l.t.Fatalf("%s: %v, want status %d:\n%s", command, err, status, out)
	}
	text, _ := os.ReadFile(l.dir + "/calls") // there may be none
	_ = os.Remove(l.dir + "/calls")
	return regexp.MustCompile(" +").ReplaceAllString(string(out), " "), strings.Split(strings.TrimSpace(string(text)), "\n")
}

func TestLongGoesOnAfterAFailure(t *testing.T) {
	l := newLongTree(t)
	out, calls := l.run("bpf,quick", 1, "FAIL=cross")
	const table = "bpf passed 100 s not recorded\ncross FAILED 100 s not recorded\ndeadcode passed 100 s not recorded\nsite passed 100 s not recorded\n"
	if len(calls) != 4 || !strings.Contains(out, table) || !strings.HasSuffix(out, "bin/long/cross.log\nFAILED: TestOf cross\n") {
		t.Errorf("the calls are %q, and the output:\n%s", calls, out)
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
	want(calls, "simulation 1 180s", "scenario 1-12", "scenario 13-24", "histories 1-5", "histories 6-10", "parity-sequences 1-5", "parity-sequences 6-10", "fuzz 50s")
	_, calls = l.run("seeds", 0, "SEEDTIME=5s") // a seed that failed is played again
	want(calls, "simulation 71 1s", "scenario 25-36", "histories 6-10", "parity-sequences 11-15", "fuzz 1s")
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

// listParts returns the parts that scripts/long runs for some names.
func listParts(t *testing.T, only string, env ...string) (parts []string) {
	t.Helper()

	_, calls := newLongTree(t).run(only, 0, append(env, "SEEDTIME=1s")...)
	for _, call := range calls {
		parts = append(parts, strings.Fields(call)[0])
	}
	return parts
}

func TestLongGroupsHaveEveryPart(t *testing.T) {
	parts, page := listParts(t, ""), readSource(t, "docs/internals/testing.md")
	for _, part := range parts {
		if !strings.Contains(page, "`"+part+"`") {
			t.Errorf("testing.md does not describe the part %s", part)
		}
	}

	grouped := listParts(t, "release-check,weekly,integration,quick,systemd")
	if others := slices.DeleteFunc(grouped, func(part string) bool { return slices.Contains(parts, part) }); len(others) > 0 {
		t.Errorf("make long leaves out the parts %q", others)
	}

	_, cases, _ := strings.Cut(readSource(t, "scripts/long-part"), "\nrun_part() ")
	for _, match := range regexp.MustCompile(`(?m)^\t([a-z][a-z0-9*-]*)\)`).FindAllStringSubmatch(cases, -1) {
		others := slices.DeleteFunc(slices.Clone(parts), func(part string) bool {
			matches, _ := path.Match(match[1], part) // the pattern is valid
			return matches
		})
		if len(others) == len(parts) {
			t.Errorf("no group has the part %s", match[1])
		}
		parts = others
	}
	if len(parts) > 0 {
		t.Errorf("scripts/long-part lacks the parts %q", parts)
	}
}

func TestLongKeepsEarlierNames(t *testing.T) {
	got := listParts(t, "table,table-versions,twins,deployments,oracle,deploy-compare-1,deploy-compare-4,make-race")
	if want := listParts(t, "parity,parity-versions,parity-sequences,deploy-generated,deploy-compare,full-smoke,full-unit"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEachTierOfFullIsAPart(t *testing.T) {
	tree, err := readTree("../..")
	if err != nil {
		t.Fatal(err)
	}

	var all []string
	for _, tier := range fullForm(tree).tiers {
		all = append(all, "full-"+tier.name)
	}

	for tiers, want := range map[string][]string{
		"":                         all,
		"unit,smoke":               {"full-unit", "full-smoke"},
		"test/dnet,unit,test/hook": {"full-packages", "full-unit"},
	} {
		if got := listParts(t, "full", "TIERS="+tiers); !slices.Equal(got, want) {
			t.Errorf("TIERS=%s runs %q, want %q", tiers, got, want)
		}
	}
}

func TestWorkflowsRunEveryPart(t *testing.T) {
	names := []string{"make-lint", "make-test", "quick"} // these are in ci.yml
	for _, list := range regexp.MustCompile(`'\["(.*?)"\]'`).FindAllStringSubmatch(readSource(t, ".github/workflows/long.yml"), -1) {
		names = append(names, strings.Split(list[1], `", "`)...)
	}

	scheduled := listParts(t, strings.Join(names, ","))
	for _, part := range listParts(t, "") {
		if !slices.Contains(scheduled, part) {
			t.Errorf("long.yml does not run the part %s", part)
		}
	}
}
