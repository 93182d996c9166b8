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
		"scripts/long": readSource(t, "scripts/long"),
		"scripts/long-part": `#!/bin/sh
			echo $1 >>calls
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
	out, calls := newLongTree(t).run("bpf,kernels,engine/wine", 1, "FAIL=kernels/full")

	const table = "bpf passed 100 s -\nkernels/full FAILED 100 s -\nkernels/guest passed 100 s -\nengine/wine passed 100 s -\n"
	if len(calls) != 4 || !strings.Contains(out, table) || !strings.HasSuffix(out, "bin/long/kernels-full.log\nFAILED: TestOf kernels/full\n") {
		t.Errorf("the calls are %q, and the output:\n%s", calls, out)
	}
}

func TestLongRefusesBadInput(t *testing.T) {
	l := newLongTree(t)
	for only, says := range map[string]string{"bpf,nothing": "unknown part 'nothing'", "engine/*": "unknown part 'engine/*'"} {
		if out, calls := l.run(only, 2); !strings.Contains(out, says) || calls[0] != "" {
			t.Errorf("%s: the calls are %q, and the output: %s", only, calls, out)
		}
	}
}

// A pass counts for the release check, so no variable may change a part's seeds.
func TestLongRefusesOtherSeeds(t *testing.T) {
	l := newLongTree(t)
	for _, name := range []string{"SEED", "SEEDS", "LIBNETWORK_SEEDS", "RAPID_SEED", "RAPID_CHECKS"} {
		if out, calls := l.run("deploy", 2, name+"=7"); !strings.Contains(out, "unset "+name+",") || calls[0] != "" {
			t.Errorf("%s: the calls are %q, and the output: %s", name, calls, out)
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
