package main

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

// form is one way to run the suite: its tiers run one after the other.
type form struct {
	tiers []tier
	guest guestUse
	// reportRest makes a run print how many tests it has left to the full form.
	reportRest bool
}

// tier is a set of packages that run with the same flags.
type tier struct {
	name string
	// race builds the tests with the race detector.
	race bool
	// raceDaemon makes the tests start a dnetd with the race detector, from the directory in LIBNETWORK_RACE_PROGRAMS.
	raceDaemon bool
	// cached lets Go reuse the result of an unchanged package. Such a tier can only skip tests, and has no budget.
	cached bool
	// keep leaves the test binaries in bin/test, where the go command does not link an unchanged one again.
	keep bool
	// waits is true if the tier's tests spend much time waiting, so we compile the next tier meanwhile.
	waits bool
	// jobs is the number of packages that run at once on two cores.
	jobs int
	// budget is the CPU time of the tests, without compiling, above which the run warns.
	budget   time.Duration
	packages []selection
}

// selection names a package, and the tests of it that run. Without lists, all do.
type selection struct {
	dir        string
	only, skip []string
}

// includes reports whether a top-level test runs, as a whole or in part.
func (s selection) includes(test string) bool {
	listed := slices.ContainsFunc(s.only, func(name string) bool { return topLevelName(name) == test })
	return (listed || s.only == nil) && !slices.Contains(s.skip, test)
}

// flags returns the arguments that make a test binary run the selection.
func (s selection) flags() (flags []string) {
	if s.only != nil {
		flags = append(flags, "-test.run="+runPattern(s.only))
	}
	if s.skip != nil {
		flags = append(flags, "-test.skip="+runPattern(s.skip))
	}
	return flags
}

// runPattern returns a pattern for -test.run that matches the named tests, and not the siblings of subtests.
func runPattern(names []string) string {
	var each []string
	for _, name := range names {
		each = append(each, "^"+strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^")+"$")
	}
	return strings.Join(each, "|")
}

func topLevelName(test string) string {
	name, _, _ := strings.Cut(test, "/")
	return name
}

// expected returns the top-level tests that the tier must report a result for.
func (t tier) expected(tree testTree) (out []testID) {
	for _, s := range t.packages {
		tests := tree[s.dir].tests
		if t.race {
			tests = tree[s.dir].raceTests
		}
		for _, test := range tests {
			if s.includes(test) {
				out = append(out, testID{s.dir, test})
			}
		}
	}
	return out
}

// expected returns the top-level tests of all tiers.
func (f form) expected(tree testTree) map[testID]bool {
	all := make(map[testID]bool)
	for _, t := range f.tiers {
		for _, id := range t.expected(tree) {
			all[id] = true
		}
	}
	return all
}

func formNamed(name string, tree testTree) (form, error) {
	switch name {
	case "short":
		return shortForm(tree), nil
	case "short-race":
		return shortRaceForm(tree), nil
	case "flakes":
		return flakesForm(tree), nil
	case "full":
		return fullForm(tree), nil
	case "guest":
		return guestForm(), nil
	}
	return form{}, fmt.Errorf("unknown command %q; want short, short-race, flakes, full, guest or check", name)
}

// keep drops all but the named tiers and packages. Without names it keeps all.
func (f *form) keep(names []string) error {
	if len(names) == 0 {
		return nil
	}
	var kept []tier
	known := make(map[string]bool)
	for _, t := range f.tiers {
		known[t.name] = true
		t.packages = slices.DeleteFunc(slices.Clone(t.packages), func(s selection) bool {
			known[s.dir] = true
			return !slices.Contains(names, t.name) && !slices.Contains(names, s.dir)
		})
		if len(t.packages) > 0 {
			kept = append(kept, t)
		}
	}
	for _, name := range names {
		if !known[name] {
			return fmt.Errorf("%q is neither a tier nor a package of one", name)
		}
	}
	f.tiers = kept
	return nil
}

// checkPlan returns an error if the plan names a test that does not exist, or if no form runs a test.
func checkPlan(tree testTree) error {
	var errs []error
	for _, s := range listedInPlan() {
		errs = append(errs, s.check(tree))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return checkCovered(tree, fullForm(tree), shortForm(tree), shortRaceForm(tree))
}

func (s selection) check(tree testTree) error {
	p := tree[s.dir]
	if p == nil {
		return fmt.Errorf("the plan names %s, which has no tests", s.dir)
	}
	var errs []error
	for _, name := range slices.Concat(s.only, s.skip) {
		if !slices.Contains(slices.Concat(p.tests, p.raceTests), topLevelName(name)) {
			errs = append(errs, fmt.Errorf("the plan names %s %s, which does not exist", s.dir, name))
		}
	}
	return errors.Join(errs...)
}

// checkCovered returns an error for each test that neither a form nor another part of `make long` runs. In a package that
// calls NeedLong, only the full form counts, because the short ones skip such tests.
func checkCovered(tree testTree, full form, short ...form) error {
	inFull, inShort := full.expected(tree), make(map[testID]bool)
	for _, f := range short {
		maps.Copy(inShort, f.expected(tree))
	}

	var errs []error
	for _, dir := range slices.Sorted(maps.Keys(tree)) {
		if slices.Contains(inOtherParts(), dir) {
			continue
		}
		p := tree[dir]
		for _, test := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.tests, p.raceTests, p.unbuilt)))) {
			if id := (testID{dir, test}); !inFull[id] && (p.needsLong || !inShort[id]) {
				errs = append(errs, fmt.Errorf("%s %s: no form runs it; check its build constraints and test/suite/plan_linux.go", dir, test))
			}
		}
	}
	return errors.Join(errs...)
}
