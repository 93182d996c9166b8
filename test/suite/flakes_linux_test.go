package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// flakyTests has a test that fails in each second run, and counts its runs in a file. This source and the next are
// indented, or readTree would take their functions for tests of this package.
const flakyTests = `
	package p

	import (
		"os"
		"testing"
	)

	func TestSteady(t *testing.T) { t.Log("steady output") }

	func TestFlaky(t *testing.T) {
		runs, _ := os.ReadFile("runs")
		runs = append(runs, 'x')
		os.WriteFile("runs", runs, 0o644)

		t.Run("sub", func(t *testing.T) {
			if len(runs)%2 == 1 {
				t.Errorf("lost the race in call %d", len(runs))
			}
		})
	}
`

// crashingTests ends its process in the first run, so that no test reports a failure.
const crashingTests = `
	package p

	import (
		"os"
		"testing"
	)

	func TestCrashes(t *testing.T) {
		if os.Mkdir("crashed", 0o755) == nil {
			println("last words")
			os.Exit(3)
		}
	}
`

func TestFlakesListsEachFailure(t *testing.T) {
	root, tree := scratchTree(t, map[string]string{
		"go.mod":      "module github.com/docker/libnetwork\n",
		"a/a_test.go": flakyTests,
		"b/b_test.go": crashingTests,
	})
	t.Chdir(root)
	failures := filepath.Join(root, "failures")
	t.Setenv(failuresVariable, failures)

	var out bytes.Buffer
	f := form{tiers: []tier{{name: "all", keep: true, jobs: 2, packages: whole("a", "b")}}}
	err := f.findFlakes(t.Context(), tree, []load{idle, idle, busy}, &out)
	if err == nil {
		t.Error("a form with a flaky test passes")
	}

	_, list, _ := strings.Cut(out.String(), "\n\n== ")
	rest := list
	for _, text := range []string{
		"a TestFlaky failed in 2 of 3 runs\n-- run 1, idle:\n", "lost the race in call 1", "-- run 3, busy:\n", "lost the race in call 3",
		"== b failed in 1 of 3 runs\n-- run 1, idle:\n", "last words",
		"\nrun 1, idle: FAILED in ", "\nrun 2, idle: passed in ", "\nrun 3, busy: FAILED in ",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, text); !found {
			t.Fatalf("the list lacks %q in its place:\n%s", text, &out)
		}
	}
	if strings.Contains(list, "steady output") {
		t.Errorf("the list has the output of a test that passed:\n%s", list)
	}

	named, err := os.ReadFile(failures)
	if err != nil || strings.Count(string(named), "FAILED: a TestFlaky\n") != 1 {
		t.Errorf("the failed tests are named as %q, %v", named, err)
	}
}

func TestFlakesRepeatsAllOfMakeTest(t *testing.T) {
	tree, err := readTree("../..")
	if err != nil {
		t.Fatal(err)
	}

	short := shortForm(tree)
	for i, tier := range flakesForm(tree).tiers {
		if tier.cached || !tier.keep {
			t.Errorf("the tier %s reuses results, or links its tests in each run", tier.name)
		}
		if !slices.Equal(tier.expected(tree), short.tiers[i].expected(tree)) {
			t.Errorf("the tier %s has other tests than in make test", tier.name)
		}
	}
}

func TestFlakesLoads(t *testing.T) {
	for _, test := range []struct {
		busyRuns, idleRuns string
		want               []load // nil for an error
	}{
		{"", "", []load{busy, busy, busy, idle, idle, idle, idle, idle, idle, idle}},
		{"1", "0", []load{busy}},
		{"0", "2", []load{idle, idle}},
		{"0", "0", nil},
		{"-1", "", nil},
		{"", "many", nil},
	} {
		t.Setenv("BUSY_RUNS", test.busyRuns)
		t.Setenv("IDLE_RUNS", test.idleRuns)

		got, err := readLoads()
		if !slices.Equal(got, test.want) || (err != nil) != (test.want == nil) {
			t.Errorf("BUSY_RUNS=%s IDLE_RUNS=%s: got %q, %v; want %q", test.busyRuns, test.idleRuns, got, err, test.want)
		}
	}
}
