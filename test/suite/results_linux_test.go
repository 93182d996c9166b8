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

const resultsFile = "test/results.txt"

// wantResults compares the tree's results, with runs of spaces collapsed, with the given lines.
func (r releaseTree) wantResults(lines ...string) {
	r.t.Helper()

	text, err := os.ReadFile(filepath.Join(r.dir, resultsFile))
	got := regexp.MustCompile(" +").ReplaceAllString(string(text), " ")
	if want := strings.Join(append([]string{"# a comment"}, lines...), "\n") + "\n"; err != nil || got != want {
		r.t.Errorf("the results are\n%s%v\nwant\n%s", got, err, want)
	}
}

// wantDue checks which of the parts "deploy" and "packages" are due.
func (r releaseTree) wantDue(want ...string) {
	r.t.Helper()

	out, calls := r.run("--due", 0)
	_, list, _ := strings.Cut(strings.TrimSpace(out), "ONLY=")
	got := slices.DeleteFunc(strings.Split(list, ","), func(part string) bool { return part != "deploy" && part != "packages" })
	if !slices.Equal(got, want) || calls[0] != "" {
		r.t.Errorf("%q are due, want %q; the calls are %q", got, want, calls)
	}
}

func TestResultsKeepTheLastPass(t *testing.T) {
	r := newReleaseTree(t)
	first := r.commit("first")
	r.run("site,histories,wine", 1, "FAIL=wine1-10", "SEEDS=1-10")
	r.run("wine", 1, "FAIL=wine")
	r.wantResults("histories "+first+" 100 SEEDS=1-10", "site "+first+" 100", "wine - - failed="+first)

	// A pass by make long counts for the release check.
	r.check(130, []string{"deadcode", "faults"}, "AT=faults", "HAPPENS=kill -TERM 0")

	second := r.commit("second")
	r.run("site,histories,wine", 1, "FAIL=histories", "TAKES=7")
	r.wantResults("deadcode "+first+" 100", "histories "+first+" 100 SEEDS=1-10 failed="+second, "site "+second+" 7", "wine "+second+" 7")
}

func TestResultsNeedAWholePartAndACommit(t *testing.T) {
	r := newReleaseTree(t)
	r.commit("first")

	r.run("parity,packages,stalls", 0, "DOCKERS=docker-stable", "COMPRESSION=none", "STALL_PACKAGES=./engine")
	r.run("flakes,full-unit", 0, "TIERS=test/dnet")
	r.wantResults()

	out, _ := r.run("site,wine", 0, "AT=site", "HAPPENS=echo >>a_test.go")
	r.wantTexts(out, "the working tree has changed while site ran", "wine passed 100 s not recorded")
	r.run("site", 0)
	r.wantResults()
}

func TestPartsAreDueWhenTheirPathsChange(t *testing.T) {
	r := newReleaseTree(t)
	r.commit("first")
	r.wantDue("deploy", "packages")

	r.run("deploy,packages", 0)
	r.commit("docs/concepts.md")
	r.wantDue()

	commit := r.commit("cmd/dnet-compose/internal/new/file.go")
	r.wantDue("deploy")

	r.run("deploy,packages", 1, "FAIL=packages")
	r.wantDue("packages")

	for _, test := range []struct {
		results string
		due     []string
	}{
		{"deploy " + commit + " 1\r\n\r\npackages\t" + commit + "\t1", nil},
		{"deploy 0123456789ab 1\npackages - 1\n", []string{"deploy", "packages"}},
		{"deploy HEAD 1\npackages\n", []string{"deploy", "packages"}},
	} {
		r.write(resultsFile, test.results)
		r.wantDue(test.due...)
	}
}

func TestComparisonPlaysNewSeeds(t *testing.T) {
	r := newReleaseTree(t)
	r.commit("first")

	play := func(want string, status int, env ...string) {
		t.Helper()

		r.git("clean", "-xdf", "bin") // as on a new machine
		if _, calls := r.run("deploy-compare", status, env...); !slices.Equal(calls, []string{"deploy-compare " + want}) {
			t.Errorf("the calls are %q, want the seeds %s", calls, want)
		}
	}
	play("1-5", 0, "TAKES=0")
	play("6-10", 1, "FAIL=deploy-compare6-10")
	play("6-10", 0)
	play("30-31", 0, "SEEDS=30-31")
	play("32-36", 0)
}

// TestGuardedPathsExist catches a moved directory, whose part would never be due again.
func TestGuardedPathsExist(t *testing.T) {
	out, err := exec.Command("sh", "-c", ". ../../scripts/parts; list_guards").Output()
	if err != nil {
		t.Fatal(err)
	}

	needed := listParts(t, "release-check")
	for line := range strings.Lines(string(out)) {
		fields := strings.Fields(line)
		if len(fields) < 2 || slices.Contains(needed, fields[0]) {
			t.Fatalf("want a part outside the release check, and its paths: %s", line)
		}

		for _, path := range fields[1:] {
			if _, err := os.Stat("../../" + path); err != nil && !strings.HasPrefix(path, "*") {
				t.Errorf("the part %s guards a path that does not exist: %v", fields[0], err)
			}
		}
	}
}

func TestResultsNameEachPartOnce(t *testing.T) {
	remaining := listParts(t, "")
	for line := range strings.Lines(readSource(t, resultsFile)) {
		if strings.HasPrefix(line, "#") {
			continue
		}

		part, _, _ := strings.Cut(line, " ")
		i := slices.Index(remaining, part)
		if i < 0 {
			t.Fatalf("%s has an unknown or repeated part: %s", resultsFile, line)
		}
		remaining = slices.Delete(remaining, i, i+1)
	}
}
