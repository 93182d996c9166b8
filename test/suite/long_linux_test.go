package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// longTree is a copy of scripts/long, with fake parts that only record that they were called.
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
	for name, text := range map[string]string{
		".gitignore": "/bin\n/calls\n/clock\n", "path/id": "#!/bin/sh\necho 0", "path/date": "#!/bin/sh\ncat clock", "clock": "0",
		"scripts/long":    readSource(t, "scripts/long"),
		"scripts/version": "#!/bin/sh\necho ${COMMIT_TIME:-0}",
		"scripts/long-part": `#!/bin/sh
			echo $1${SHOW_SEED:+ $SEED} >>calls
			echo $(($(cat clock) + 100)) >clock
			[ "$1" != "$AT" ] || eval "$HAPPENS"
			[ "$1" != "$FAIL" ] || { echo "FAILED: TestOf $1" >>"$LIBNETWORK_FAILURES"; exit 1; }`,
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

// run runs scripts/long, and returns its output, with runs of spaces collapsed, and the steps that it called.
func (l longTree) run(argument string, status int, env ...string) (output string, calls []string) {
	l.t.Helper()
	cmd := exec.Command(filepath.Join(l.dir, "scripts/long"), argument)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that a part can signal the script, as Ctrl-C does
	cmd.Env = append([]string{"PATH=" + l.dir + "/path:" + os.Getenv("PATH")}, env...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status {
		l.t.Fatalf("%s: %v, want status %d:\n%s", argument, err, status, out)
	}
	text, _ := os.ReadFile(l.dir + "/calls") // there may be none
	_ = os.Remove(l.dir + "/calls")
	return regexp.MustCompile(" +").ReplaceAllString(string(out), " "), strings.Split(strings.TrimSpace(string(text)), "\n")
}

func TestLongGoesOnAfterAFailure(t *testing.T) {
	out, calls := newLongTree(t).run("bpf,kernels,seeds/parity", 1, "FAIL=kernels/full")

	const table = "bpf passed 100 s -\nkernels/full FAILED 100 s -\nkernels/guest passed 100 s -\nseeds/parity passed 100 s -\n"
	if len(calls) != 4 || !strings.Contains(out, table) || !strings.HasSuffix(out, "bin/long/kernels-full.log\nFAILED: TestOf kernels/full\n") {
		t.Errorf("the calls are %q, and the output:\n%s", calls, out)
	}
}

func TestLongPlaysNewSeedsUnlessTheLastOnesFailed(t *testing.T) {
	l := newLongTree(t)

	for _, run := range []struct {
		env    string
		status int
		seed   string
	}{
		{"COMMIT_TIME=10", 0, "1010"},
		{"COMMIT_TIME=20 FAIL=deploy", 1, "1020"},
		{"COMMIT_TIME=30", 0, "1020"},
		{"COMMIT_TIME=30", 0, "1030"},
		{"COMMIT_TIME=30 SEED=7", 0, "7"},
	} {
		if _, calls := l.run("deploy", run.status, strings.Fields("SHOW_SEED=1 "+run.env)...); calls[0] != "deploy "+run.seed {
			t.Errorf("with %s, the calls are %q, want the seed %s", run.env, calls, run.seed)
		}
	}
}

func TestLongRefusesBadInput(t *testing.T) {
	l := newLongTree(t)
	for only, says := range map[string]string{"bpf,nothing": "unknown part 'nothing'", "seeds/*": "unknown part 'seeds/*'", "bpf": "SEED=1-10"} {
		if out, calls := l.run(only, 2, "SEED=1-10"); !strings.Contains(out, says) || calls[0] != "" {
			t.Errorf("%s: the calls are %q, and the output: %s", only, calls, out)
		}
	}
}

// listSteps returns all steps and tools, as scripts/long offers them.
func listSteps(t *testing.T) []string {
	out, _ := newLongTree(t).run("nothing", 2)
	_, list, _ := strings.Cut(out, "choose from: ")

	return strings.Fields(list)
}

func TestEachStepIsImplementedAndDocumented(t *testing.T) {
	steps, page := listSteps(t), readSource(t, "docs/internals/testing.md")
	for _, step := range steps {
		if !strings.Contains(page, "`"+step+"`") {
			t.Errorf("testing.md does not describe %s", step)
		}
	}

	var implemented []string
	_, cases, _ := strings.Cut(readSource(t, "scripts/long-part"), "\nrun_part() ")
	for _, match := range regexp.MustCompile(`(?m)^\t([a-z][a-z/| -]*)\)`).FindAllStringSubmatch(cases, -1) {
		implemented = append(implemented, strings.Split(match[1], " | ")...)
	}

	slices.Sort(steps)
	slices.Sort(implemented)
	if !slices.Equal(steps, implemented) {
		t.Errorf("scripts/long offers\n%q\nand scripts/long-part has\n%q", steps, implemented)
	}
}

func TestEachTierOfFullBelongsToAPart(t *testing.T) {
	tree, err := readTree("../..")
	if err != nil {
		t.Fatal(err)
	}

	for _, tier := range fullForm(tree).tiers {
		if !strings.Contains(readSource(t, "scripts/long-part"), ") full "+tier.name+" ;;") {
			t.Errorf("no part runs the tier %s", tier.name)
		}
	}
}
