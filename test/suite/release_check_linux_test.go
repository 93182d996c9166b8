package main

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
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
	r := releaseTree{newLongTree(t), []string{"deadcode", "make-test", "faults", "found"}}
	list := regexp.MustCompile(`(?m)^release="[^"]*"`)
	r.write("scripts/long", list.ReplaceAllString(readSource(t, "scripts/long"), `release="`+strings.Join(r.parts, " ")+`"`))

	r.git("init")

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

// commit commits a change to a file, and returns the hash as the table shows it.
func (r releaseTree) commit(file string) string {
	r.t.Helper()

	r.write(file, rand.Text())
	r.git("add", ".")
	r.git("commit", "--message", file)

	return r.git("rev-parse", "--short=12", "HEAD")
}

// check runs the release check, which must run exactly the given parts. It returns the output.
func (r releaseTree) check(status int, parts []string, env ...string) string {
	r.t.Helper()

	out, calls := r.run("--release-check", status, env...)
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
		rows += fmt.Sprintf("%s passed 100 s %s\n", part, commit)
	}

	r.wantTexts(r.check(0, r.parts), "PART RESULT TIME COMMIT\n"+rows, "All parts of the release check have passed")
	r.wantTexts(r.check(0, nil), rows)

	if changes := r.git("status", "--porcelain"); changes != "" {
		t.Errorf("the check has changed the checkout:\n%s", changes)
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

			out := r.check(interruption.status, r.parts[:at+1], "FAIL=deadcode", "AT=faults", "HAPPENS="+interruption.script)
			if interruption.status > 0 {
				r.wantTexts(out, "deadcode FAILED 100 s "+commit, "faults interrupted 100 s -", "found not run - -",
					"bin/long/deadcode.log\nFAILED: TestOf deadcode\n", "Not fit for release")
			}

			if out := r.check(0, append([]string{"deadcode"}, r.parts[at:]...)); strings.Contains(out, "FAILED") {
				t.Errorf("the earlier failure is still shown:\n%s", out)
			}
		})
	}
}

func TestReleaseCheckAfterAFix(t *testing.T) {
	r := newReleaseTree(t)
	first := r.commit("first")
	r.wantTexts(r.check(1, r.parts, "FAIL=faults"), "Not fit for release", "add SINCE="+first)

	fix := r.commit("fix")
	r.wantTexts(r.check(0, []string{"make-test", "faults"}, "SINCE="+first), "deadcode passed 100 s "+first, "faults passed 100 s "+fix)
	r.check(0, nil, "SINCE="+first)

	// A failure cancels the earlier pass, and a pass by make long counts.
	r.run("deadcode,faults", 1, "FAIL=deadcode")
	r.check(0, []string{"deadcode"}, "SINCE="+first)

	// A pass counts neither before SINCE, nor on another branch.
	r.commit("next")
	r.check(0, []string{"make-test", "found"}, "SINCE="+fix)
	r.git("reset", "--soft", first)
	r.commit("branch")
	r.check(0, r.parts, "SINCE="+first)

	r.commit("without-since")
	r.check(0, r.parts)
}

func TestReleaseCheckRefuses(t *testing.T) {
	r := newReleaseTree(t)
	r.commit("first")

	for setting, says := range map[string]string{
		"TIERS=unit":    "unset ONLY and TIERS",
		"ONLY=faults":   "unset ONLY and TIERS",
		"SINCE=nothing": "SINCE=nothing is not a commit",
	} {
		r.wantTexts(r.check(2, nil, setting), says)
	}

	r.wantTexts(r.check(1, r.parts[:1], "AT="+r.parts[0], "HAPPENS=echo >>first"), "the working tree has changed", "deadcode interrupted")
	r.wantTexts(r.check(2, nil), "without changed or untracked files")

	// Neither that run nor one on the changed tree has left a pass.
	r.run("faults", 0)
	r.git("checkout", "first")
	r.check(0, r.parts)
}
