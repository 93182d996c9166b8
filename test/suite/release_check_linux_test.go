package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// releaseTree is a longTree that is a git repository. Its release needs only a few parts, because each costs a dozen processes.
type releaseTree struct {
	longTree
	// parts are those that a release needs, in order.
	parts []string
}

func newReleaseTree(t *testing.T) releaseTree {
	r := releaseTree{newLongTree(t), []string{"cross", "mutants", "faults", "parity", "full-unit"}}
	groups := regexp.MustCompile(`release-check\) echo .* ;;`).ReplaceAllString(readSource(t, "scripts/parts"),
		"release-check) echo "+strings.Join(r.parts, " ")+" ;;")
	if err := os.WriteFile(filepath.Join(r.dir, "scripts/parts"), []byte(groups), 0o644); err != nil {
		t.Fatal(err)
	}

	r.git("init")
	r.git("add", ".")

	return r
}

func (r releaseTree) git(arguments ...string) string {
	r.t.Helper()

	cmd := exec.Command("git", append([]string{"-c", "user.name=Test", "-c", "user.email=test@example.invalid"}, arguments...)...)
	cmd.Dir = r.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	out, err := cmd.CombinedOutput()
	if err != nil {
		r.t.Fatalf("git %s: %v: %s", arguments, err, out)
	}

	return strings.TrimSpace(string(out))
}

// commit creates a commit, and returns its hash as the table shows it.
func (r releaseTree) commit(subject string) string {
	r.t.Helper()

	r.git("commit", "--allow-empty", "--message", subject)
	return r.git("rev-parse", "HEAD")[:8]
}

// check runs scripts/release-check, which must run exactly the given parts. It returns the output.
func (r releaseTree) check(status int, parts []string, env ...string) string {
	r.t.Helper()

	out, calls := r.runScript([]string{"release-check"}, status, env)
	if got, want := strings.Join(calls, " "), strings.Join(parts, " "); got != want {
		r.t.Fatalf("with %q it runs %q, want %q:\n%s", env, got, want, out)
	}

	return out
}

func (r releaseTree) wantTexts(out string, texts ...string) {
	r.t.Helper()

	for _, text := range texts {
		if !strings.Contains(out, text) {
			r.t.Errorf("the output lacks %q:\n%s", text, out)
		}
	}
}

func TestReleaseCheckPrintsATable(t *testing.T) {
	r := newReleaseTree(t)
	commit := r.commit("first")

	var rows string
	for _, part := range r.parts {
		rows += fmt.Sprintf("| %s | %s | passed | 1 min 40 s |\n", part, commit)
	}

	r.wantTexts(r.check(0, r.parts), "| Part | Commit | Result | Time |\n", rows, "All parts have passed")
	r.wantTexts(r.check(0, nil), rows)

	kept, err := os.ReadFile(filepath.Join(r.dir, "bin/release-check/table.md"))
	if err != nil || strings.Count(string(kept), "| passed ") != len(r.parts) {
		t.Errorf("the kept table is %s, %v", kept, err)
	}
}

func TestReleaseCheckContinues(t *testing.T) {
	for name, interruption := range map[string]struct {
		script string
		status int
	}{
		"terminated": {"kill -TERM 0", 130},
		"killed":     {"kill -KILL 0", -1},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReleaseTree(t)
			commit := r.commit("first")
			at := slices.Index(r.parts, "faults")

			out := r.check(interruption.status, r.parts[:at+1], "FAIL=cross", "AT=faults", "HAPPENS="+interruption.script)
			if interruption.status > 0 {
				r.wantTexts(out, "| cross | "+commit+" | FAILED | 1 min 40 s |", "| faults | "+commit+" | interrupted | |",
					"| full-unit | | not run | |", "bin/release-check/cross.log\nFAILED: TestOf cross\n", "Not fit for release")
			}

			if out := r.check(0, append([]string{"cross"}, r.parts[at:]...)); strings.Contains(out, "FAILED") {
				t.Errorf("the earlier failure is still shown:\n%s", out)
			}
		})
	}
}

func TestReleaseCheckAfterAFix(t *testing.T) {
	r := newReleaseTree(t)
	first := r.commit("first")
	r.wantTexts(r.check(1, r.parts, "FAIL=faults"), fmt.Sprintf("1 of %d parts have not passed", len(r.parts)))

	fix := r.commit("fix")
	settings := []string{"SINCE=" + first, "AGAIN=table,full-unit"}
	r.wantTexts(r.check(0, []string{"faults", "parity", "full-unit"}, settings...),
		"| mutants | "+first+" | passed |", "| faults | "+fix+" | passed |", "| parity | "+fix+" | passed |")
	r.check(0, nil, settings...)

	// A pass counts neither before SINCE, nor on another branch.
	r.commit("next")
	r.wantTexts(r.check(130, r.parts[:1], "SINCE="+fix, "AT="+r.parts[0], "HAPPENS=kill -TERM 0"),
		"| mutants | "+first+" | outdated |", "| faults | "+fix+" | passed |")
	r.git("reset", "--hard", first)
	r.check(0, []string{r.parts[0], "faults", "parity", "full-unit"}, "SINCE="+first)

	r.commit("without SINCE")
	r.wantTexts(r.check(0, r.parts, "TAKES=2701"), "WARNING: faults took over 45 minutes")
}

func TestReleaseCheckRefuses(t *testing.T) {
	r := newReleaseTree(t)
	r.commit("first")

	for setting, says := range map[string]string{
		"TIERS=unit":    "TIERS would leave tests out",
		"ONLY=quick":    "ONLY would leave tests out",
		"SINCE=nothing": "SINCE=nothing is not a commit",
		"AGAIN=wine":    "unknown part 'wine'",
		"AGAIN=faults":  "AGAIN needs SINCE",
	} {
		r.wantTexts(r.check(2, nil, setting), says)
	}

	r.wantTexts(r.check(1, r.parts[:1], "AT="+r.parts[0], "HAPPENS=echo >>a_test.go"), "the working tree has changed", "| interrupted |")
	r.wantTexts(r.check(2, nil), "without changed or untracked files")
}
