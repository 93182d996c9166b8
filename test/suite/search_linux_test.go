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
	"time"
)

// sampleDir has generators with known faults. The suite does not look for tests in testdata.
const sampleDir = "testdata/sample"

func sampleGenerator(test string, playsStories bool) generator {
	return generator{testID{sampleDir, test}, simulatedLane, playsStories}
}

// The subtests share one build of the sample.
func TestSearch(t *testing.T) {
	t.Setenv(failuresVariable, "")
	dir := t.TempDir()
	binary, err := compileTests(t.Context(), sampleDir, dir)
	if err != nil {
		t.Fatal(err)
	}

	play := func(g generator, seeds ...uint64) (*searcher, string) {
		var out strings.Builder
		one := &searcher{generator: g}
		(&search{dir: dir, out: &out}).play(t.Context(), one, binary, seeds)
		return one, out.String()
	}

	t.Run("only the failed story is named", func(t *testing.T) {
		for _, test := range []string{"TestEveryFifthFails", "TestEveryFifthCrashes"} {
			got, out := play(sampleGenerator(test, true), 4, 5, 6)

			want := "\tmake search ONLY=" + sampleDir + ":" + test + " SEEDS=5\n"
			if !slices.Equal(got.failed, []uint64{5}) || !strings.HasSuffix(out, want) || !strings.Contains(out, "the fault of seed 5") {
				t.Errorf("%s has failed with %v:\n%s", test, got.failed, out)
			}
		}
	})

	t.Run("a single seed reaches the test", func(t *testing.T) {
		if got, out := play(sampleGenerator("TestOneInput", false), 77); !slices.Equal(got.failed, []uint64{77}) || !strings.Contains(out, "drew 77") {
			t.Errorf("it has failed with %v:\n%s", got.failed, out)
		}
	})

	t.Run("a skipped test plays nothing", func(t *testing.T) {
		got, _ := play(sampleGenerator("TestSkips", true), 1)

		var out strings.Builder
		if err := (searchRequest{}).summarize(&out, []*searcher{got}); err == nil || !strings.Contains(out.String(), "lacks a program") {
			t.Errorf("the search ends with %v:\n%s", err, &out)
		}
	})

	t.Run("go test fails if it selects no story", func(t *testing.T) {
		for story, want := range map[string]bool{"1": true, "555555": false} {
			out, err := exec.Command(binary, "-test.run=TestEveryFifthFails/^"+story+"$").CombinedOutput()
			if (err == nil) != want || strings.Contains(string(out), "selects no story") == want {
				t.Errorf("the story %s gives %v:\n%s", story, err, out)
			}
		}
	})
}

func TestSearchFindsAFaultWithNewSeeds(t *testing.T) {
	t.Setenv(failuresVariable, "")
	faulty := sampleGenerator("TestEveryFifthFails", true)
	request := searchRequest{generators: []generator{faulty}, duration: time.Hour}

	var out strings.Builder
	results, err := request.run(t.Context(), &out)
	if err != nil || request.summarize(&out, results) == nil {
		t.Fatalf("the search passes, or ends with %v:\n%s", err, &out)
	}
	seed := results[0].failed[0]
	if seed%5 != 0 || seed < 1_000_000 {
		t.Errorf("the failed seed is %d", seed)
	}

	t.Chdir(t.TempDir())
	if err := os.MkdirAll(filepath.Dir(foundFile), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := addFound(&out, results); err != nil {
		t.Fatal(err)
	}
	if found, err := readRequest("found", request.generators); err != nil || !slices.Equal(found.seeds[faulty], []uint64{seed}) {
		t.Errorf("the release check would play %v, %v; want %d", found.seeds, err, seed)
	}
}

func TestSearchRequests(t *testing.T) {
	all := []generator{{testID{"a", "TestA"}, simulatedLane, true}, {testID{"a", "TestB"}, simulatedLane, false}, {testID{"b", "TestA"}, realLane, true}}

	for settings, want := range map[string]string{
		"":                         "[a:TestA a:TestB b:TestA] [] 1h0m0s",
		"ONLY=simulated TIME=5m":   "[a:TestA a:TestB] [] 5m0s",
		"ONLY=b,a:TestA SEEDS=7-8": "[a:TestA b:TestA] [7 8] 0s",
		"ONLY=a,a:TestC":           `"a:TestC" selects no generator`,
		"TIME=5":                   "TIME=5: want a positive duration",
		"TIME=0s":                  "TIME=0s: want a positive duration",
		"SEEDS=8-7":                "want numbers and ranges",
		"SEEDS=7 TIME=5m":          "unset TIME",
		"SEED=7":                   "name the seeds in SEEDS",
	} {
		for _, setting := range strings.Fields("ONLY= TIME= SEEDS= SEED= " + settings) {
			name, value, _ := strings.Cut(setting, "=")
			t.Setenv(name, value)
		}

		r, err := readSearchRequest(all)
		got := fmt.Sprint(r.generators, r.seeds[all[0]], r.duration)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q gives %s, want %s", settings, got, want)
		}
	}
}

func TestFoundFileRefusesBadLines(t *testing.T) {
	all := []generator{{testID{"a", "TestA"}, simulatedLane, true}}

	for _, line := range []string{"a:TestA", "a:TestGone 7", "a 7", "a:TestA seven", "a:TestA 7 8"} {
		if _, err := readFound("# comment\r\na:TestA 1 # comment\r\n"+line, all); err == nil || !strings.HasPrefix(err.Error(), foundFile+":3: ") {
			t.Errorf("%q gives %v", line, err)
		}
	}
}

func TestGeneratorsOfTheTree(t *testing.T) {
	tree, err := readTree("../..")
	if err != nil {
		t.Fatal(err)
	}
	all, err := findGenerators("../..", tree)
	if err != nil {
		t.Fatal(err)
	}

	for _, want := range []generator{
		{testID{"cmd/dnet-compose/internal/deploy", "TestGeneratedDeployments"}, simulatedLane, true},
		{testID{"test/simulation", "TestSeeds"}, simulatedLane, true},
		{testID{"test/rig", "TestServiceHistories"}, simulatedLane, false},
		{testID{"bitseq", "TestModel"}, simulatedLane, false},
		{testID{"test/deploy", "TestSameAsComposeBySeed"}, realLane, true},
		{testID{"test/scenario", "TestGenerated"}, realLane, true},
		{testID{"test/histories", "TestHistories"}, realLane, true},
		{testID{"test/parity", "TestSequences"}, realLane, true},
	} {
		if !slices.Contains(all, want) {
			t.Errorf("the search lacks %s in the lane %s", want, want.lane)
		}
	}

	if _, err := readFound(readSource(t, foundFile), all); err != nil {
		t.Error(err)
	}
}

func TestCallersThroughHelpers(t *testing.T) {
	functions := map[string]string{"TestA": "m.play()", "play": "draw(1)", "draw": "seed()", "TestB": "redraw()", "TestC": "seed()"}

	if got := fmt.Sprint(listCallers(functions, regexp.MustCompile(`seed\(`))); got != "map[TestA:true TestC:true draw:true play:true]" {
		t.Errorf("the callers are %s", got)
	}
}
