package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// scratchTree writes files into a new directory, and reads its tests.
func scratchTree(t *testing.T, files map[string]string) (string, testTree) {
	t.Helper()
	root := t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	tree, err := readTree(root)
	if err != nil {
		t.Fatal(err)
	}
	return root, tree
}

func testFile(constraint string, tests ...string) string {
	text := constraint + "\n\npackage p\n\nimport \"testing\"\n"
	for _, name := range tests {
		text += "\nfunc " + name + "(t *testing.T) {}\n"
	}
	return text
}

// TestMain lets the test binary stand in for this program as the wrapper of `go test -exec`.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "exec" {
		main()
	}
	os.Exit(m.Run())
}

func TestPlanCoversTheTree(t *testing.T) {
	tree, err := readTree("../..")
	if err != nil {
		t.Fatal(err)
	}
	if err := checkPlan(tree); err != nil {
		t.Error(err)
	}
}

func TestMakeRaceRepeatsTestsOfMakeTest(t *testing.T) {
	tree, err := readTree("../..")
	if err != nil {
		t.Fatal(err)
	}
	short := shortForm(tree)
	for _, tier := range short.tiers {
		if tier.race || tier.raceDaemon {
			t.Errorf("the tier %s of make test compiles the tree a second time", tier.name)
		}
	}
	plain := short.expected(tree)
	for id := range shortRaceForm(tree).expected(tree) {
		if !plain[id] && slices.Contains(tree[id.Package].tests, id.Test) {
			t.Errorf("make test does not run %v", id)
		}
	}
}

func TestKeep(t *testing.T) {
	f := form{tiers: []tier{{name: "one", packages: whole("a", "b")}, {name: "two", packages: whole("c", "d")}, {name: "three", packages: whole("e")}}}
	if err := f.keep([]string{"one", "typo"}); err == nil {
		t.Error("an unknown name is accepted")
	}
	want := []tier{{name: "one", packages: whole("a", "b")}, {name: "two", packages: whole("d")}}
	if err := f.keep([]string{"one", "d"}); err != nil || !reflect.DeepEqual(f.tiers, want) {
		t.Errorf("got %+v, %v", f.tiers, err)
	}
}

func TestHeartbeatFillsPauses(t *testing.T) {
	var out kerneltest.Log
	h := &heartbeat{out: &out, interval: time.Millisecond}
	h.begin(tier{name: "unit", packages: whole("a", "b")})
	defer h.end()
	h.packageEnded()
	for range kerneltest.Poll(kerneltest.Limit) {
		if strings.Count(out.String(), "1 of 2 packages done\n") > 1 {
			return
		}
	}
	t.Errorf("a silent tier printed %q", out.String())
}

func TestTestInNoFormIsAnError(t *testing.T) {
	_, tree := scratchTree(t, map[string]string{
		"a/a_test.go":        testFile("", "TestRuns", "TestNotSelected"),
		"a/tagged_test.go":   testFile("//go:build special", "TestTagged"),
		"a/race_test.go":     testFile("//go:build race", "TestRace"),
		"a/norace_test.go":   testFile("//go:build !race", "TestNoRace"),
		"nested/go.mod":      "module nested\n",
		"nested/b/b_test.go": testFile("", "TestNested"),
	})
	if got := tree["nested/b"].module; got != "nested" {
		t.Errorf("the module of nested/b is %q", got)
	}
	err := checkCovered(tree, form{tiers: []tier{{race: true, packages: []selection{{dir: "a", skip: []string{"TestNotSelected"}}}}}})
	if err == nil {
		t.Fatal("no error")
	}
	var got []string
	for line := range strings.Lines(err.Error()) {
		name, _, _ := strings.Cut(line, ":")
		got = append(got, name)
	}
	if want := []string{"a TestNoRace", "a TestNotSelected", "a TestTagged", "nested/b TestNested"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, s := range []selection{{dir: "moved"}, {dir: "a", only: []string{"TestRenamed"}}, {dir: "a", skip: []string{"TestRenamed/sub"}}} {
		if s.check(tree) == nil {
			t.Errorf("%+v names what does not exist, and passes", s)
		}
	}
}

func TestShortFormCoversNoSlowTest(t *testing.T) {
	_, tree := scratchTree(t, map[string]string{
		"quick/a_test.go": testFile("", "TestQuick"),
		"slow/a_test.go":  testFile("") + "\nfunc TestSlow(t *testing.T) {\n\tkerneltest.NeedLong(t)\n}\n",
	})
	both := form{tiers: []tier{{packages: whole("quick", "slow")}}}

	if err := checkCovered(tree, form{}, both); err == nil || !strings.HasPrefix(err.Error(), "slow TestSlow:") {
		t.Errorf("with only a short form: got %v, want an error about TestSlow", err)
	}
	if err := checkCovered(tree, both); err != nil {
		t.Errorf("with a full form: %v", err)
	}
}

// TestTierRunsItsSelection runs the go command on a small module. Two packages have tests of the same names.
func TestTierRunsItsSelection(t *testing.T) {
	root, tree := scratchTree(t, map[string]string{
		"go.mod":      "module github.com/docker/libnetwork\n",
		"a/a_test.go": testFile("", "TestOne", "TestTwo"),
		"b/b_test.go": testFile("", "TestOne", "TestTwo"),
		"c/c_test.go": testFile("", "TestNeverRuns") + "\nfunc TestMain(m *testing.M) {}\n",
	})
	t.Chdir(root)
	var out bytes.Buffer
	r := newReport(&out, func([]skippedTest) {})
	all := tier{name: "all", jobs: 1, budget: time.Nanosecond, packages: []selection{
		{dir: "a", only: []string{"TestOne"}}, {dir: "b", skip: []string{"TestOne"}}, {dir: "c"},
	}}
	total, err := all.run(t.Context(), tree, r)
	if err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	if len(r.results) != 2 || r.results[testID{"a", "TestOne"}] != "pass" || r.results[testID{"b", "TestTwo"}] != "pass" {
		t.Errorf("results: %v", r.results)
	}
	if err := r.missing(all.expected(tree)); err == nil || err.Error() != "1 tests did not run: c TestNeverRuns" {
		t.Errorf("a package that runs none of its tests: got %v", err)
	}
	if r.cpu["a"] <= 0 || total < r.cpu["a"] || strings.Count(out.String(), "s CPU\n") != 3 {
		t.Errorf("CPU times %v of %v:\n%s", r.cpu, total, &out)
	}
	if got := all.cost(time.Second, total, r.cpu); !strings.Contains(got, "WARNING: tier all is over its budget") {
		t.Errorf("over the budget: %s", got)
	}
	all.budget = time.Hour
	if got := all.cost(time.Second, total, r.cpu); strings.Contains(got, "WARNING") {
		t.Errorf("within the budget: %s", got)
	}
}

func TestTierKeepsItsBinaries(t *testing.T) {
	root, tree := scratchTree(t, map[string]string{
		"go.mod":        "module github.com/docker/libnetwork\n",
		"a/a_test.go":   testFile("", "TestOne"),
		"b/a/a_test.go": testFile("", "TestTwo"),
	})
	t.Chdir(root)
	var out bytes.Buffer
	r, kept := newReport(&out, func([]skippedTest) {}), tier{name: "kept", keep: true, jobs: 1, packages: whole("a", "b/a")}
	_, err := kept.run(t.Context(), tree, r)
	if err := errors.Join(err, r.missing(kept.expected(tree))); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	if found, _ := filepath.Glob("bin/test/kept-*/a.test"); len(found) != 2 {
		t.Errorf("two packages of one name left %q", found)
	}
}

func TestCachedTierReusesResults(t *testing.T) {
	root, tree := scratchTree(t, map[string]string{
		"go.mod":      "module github.com/docker/libnetwork\n",
		"a/a_test.go": testFile("", "TestOne", "TestTwo"),
	})
	t.Chdir(root)
	unit := tier{name: "unit", cached: true, jobs: 1, packages: whole("a")}
	var out bytes.Buffer
	for range 2 {
		out.Reset()
		r := newReport(&out, func([]skippedTest) {})
		_, err := unit.run(t.Context(), tree, r)
		if err := errors.Join(err, r.missing(unit.expected(tree))); err != nil {
			t.Fatalf("%v\n%s", err, &out)
		}
	}
	if !strings.Contains(out.String(), "(cached)") {
		t.Errorf("the second run was not cached:\n%s", &out)
	}
	unit.packages = []selection{{dir: "a", only: []string{"TestOne"}}}
	if _, err := unit.run(t.Context(), tree, newReport(&out, func([]skippedTest) {})); err == nil {
		t.Error("a cached tier ignored a selection of tests")
	}
	unit.packages = []selection{{dir: "a", skip: []string{"TestOne"}}}
	r := newReport(&out, func([]skippedTest) {})
	if _, err := unit.run(t.Context(), tree, r); err != nil || r.results[testID{"a", "TestOne"}] != "" || r.results[testID{"a", "TestTwo"}] != "pass" {
		t.Errorf("with TestOne skipped: %v, %v", r.results, err)
	}
}

func TestWhichRunUsesTheGuest(t *testing.T) {
	const lacks = `x_test.go:7: needs kernel feature "ipvlan" (CONFIG_IPVLAN, module ipvlan)`
	quick, slow := skippedTest{"test/macvlan", "TestIPvlan", lacks}, skippedTest{"test/crash", "TestKilledOnIPvlan/sub", lacks}
	for _, test := range []struct {
		use     guestUse
		skipped skippedTest
		leftTo  string
	}{
		{noGuest, quick, "ONLY=full"}, {noGuest, slow, "ONLY=kernels/guest"},
		{quickGuests, quick, ""}, {quickGuests, slow, "ONLY=kernels/guest"},
		{allGuests, quick, ""}, {allGuests, slow, ""},
	} {
		reason, err := test.use.leavesOut(test.skipped)
		if err != nil || (reason == "") != (test.leftTo == "") || !strings.Contains(reason, test.leftTo) {
			t.Errorf("%d, %s: got %q, %v; want %q", test.use, test.skipped.Test, reason, err, test.leftTo)
		}
	}
	if _, err := noGuest.leavesOut(skippedTest{"test/crash", "TestKilledOnIPvlan", "not today"}); err == nil {
		t.Error("a skip without an excuse passes")
	}
}
