package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// results are what `go test -json` says of a package with three tests.
const results = `{"Action":"start","Package":"p"}
{"Action":"run","Package":"p","Test":"TestGood"}
{"Action":"output","Package":"p","Test":"TestGood","Output":"noise\n"}
{"Action":"pass","Package":"p","Test":"TestGood","Elapsed":0.1}
{"Action":"output","Package":"p","Test":"TestLacks/sub","Output":"    x_test.go:7: needs kernel feature \"ipvlan\" (CONFIG_IPVLAN, module ipvlan), and \"ifb\" (CONFIG_IFB, module ifb)\n"}
{"Action":"skip","Package":"p","Test":"TestLacks/sub"}
{"Action":"output","Package":"p","Test":"TestOther","Output":"    x_test.go:9: not today\n"}
{"Action":"skip","Package":"p","Test":"TestOther"}
`

// TestVerdict: a run in the guest is good only if each test has passed there.
func TestVerdict(t *testing.T) {
	tests := []skippedTest{{Package: "p", Test: "TestA"}, {Package: "p", Test: "TestB/sub"}}
	for _, test := range []struct {
		output string
		status int
		says   string
	}{
		{"--- PASS: TestA (0.1s)\n--- PASS: TestB (0.1s)\n    --- PASS: TestB/sub (0.1s)\nPASS\n", 0, ""},
		{"--- PASS: TestA (0.1s)\n--- PASS: TestB (0.1s)\nPASS\n", 0, "TestB/sub: did not run"},
		{"--- SKIP: TestA (0.1s)\n    --- PASS: TestB/sub (0.1s)\nPASS\n", 0, "TestA: is skipped here and in the guest"},
		{"--- FAIL: TestA (0.1s)\n    --- PASS: TestB/sub (0.1s)\nFAIL\n", 1, "TestA: failed"},
		{"--- PASS: TestA (0.1s)\n    --- PASS: TestB/sub (0.1s)\npanic: late\n", 2, "status 2"},
		{"", 0, "did not run"},
	} {
		err := verdict(tests, test.output, test.status)
		if (err == nil) != (test.says == "") || (err != nil && !strings.Contains(err.Error(), test.says)) {
			t.Errorf("%q, status %d: got %v, want %q", test.output, test.status, err, test.says)
		}
	}
}

func TestGate(t *testing.T) {
	cache := t.TempDir()
	t.Setenv("XDG_CACHE_HOME", cache)
	if err := os.MkdirAll(cache+"/libnetwork-conda/podman/complete", 0o755); err != nil {
		t.Fatal(err)
	}
	const nerdctl = `exec: "nerdctl": executable file not found in $PATH`
	for test, want := range map[skippedTest]bool{
		{"test/cni", "TestRuntimes/nerdctl", nerdctl}:                       true,
		{"test/cni", "TestRuntimes/nerdctl", "not today"}:                   false,
		{"test/cni", "TestRuntimes/podman", nerdctl}:                        false,
		{"test/cni", "TestRuntimes", nerdctl}:                               false,
		{"test/rules", "TestPages", "was written with other programs"}:      false,
		{"p", "TestOther", "not today"}:                                     false,
		{"p", "TestMissing", "there is no compose: scripts/install-conda"}:  true,
		{"p", "TestInstalled", "there is no podman: scripts/install-conda"}: false,
	} {
		if reason, err := excused(test); (err == nil) != want || (reason != "") != want {
			t.Errorf("%v: reason %q, error %v; want excused: %t", test, reason, err, want)
		}
	}
}

func TestFollow(t *testing.T) {
	var skipped []skippedTest
	ended := func(tests []skippedTest) { skipped = tests }
	var out bytes.Buffer
	follow := func(events string) error {
		r := newReport(&out, ended)
		return errors.Join(r.follow(strings.NewReader(events)), r.err())
	}
	good := results + `{"Action":"output","Package":"p","Output":"cpu time: 2.5s\n"}
{"Action":"pass","Package":"p","Elapsed":1}` + "\n"
	if err := follow(good); err != nil || out.String() != "ok\tp\t1.0s\t2.5s CPU\n" {
		t.Errorf("got %v: %q", err, out.String())
	}
	if len(skipped) != 2 || missingFeatures(skipped[1].Output) != nil ||
		!slices.Equal(missingFeatures(skipped[0].Output), []kerneltest.Feature{kerneltest.FeatureIPvlan, kerneltest.FeatureIFB}) {
		t.Errorf("skipped: %+v", skipped)
	}
	if got := runPattern(testNames(skipped)); got != "^TestLacks$/^sub$|^TestOther$" {
		t.Errorf("to be run: %s", got)
	}
	out.Reset()
	bad := `{"Action":"output","Package":"p","Test":"TestBad","Output":"the reason\n"}
{"Action":"fail","Package":"p","Test":"TestBad"}
{"Action":"fail","Package":"p","Elapsed":2}
`
	if err := follow(bad); err == nil || !strings.Contains(out.String(), "the reason") || !strings.Contains(out.String(), "FAIL\tp") {
		t.Errorf("got %v: %q", err, out.String())
	}
	if err := follow(`{"Action":"build-fail","ImportPath":"p"}` + "\n"); err == nil {
		t.Error("what does not build is no failure")
	}
}

// TestExcusedTestsExist: the list names tests that there are, also after a package was moved.
func TestExcusedTestsExist(t *testing.T) {
	for _, e := range excuses() {
		files, err := filepath.Glob(filepath.Join("../..", e.pkg, "*_test.go"))
		if err != nil {
			t.Fatal(err)
		}
		found := false
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			found = found || bytes.Contains(text, []byte("func "+e.test+"("))
		}
		if !found {
			t.Errorf("there is no %s in %s", e.test, e.pkg)
		}
	}
}

func TestFailuresAreNamedWithTheirCommands(t *testing.T) {
	for _, name := range []string{"LIBNETWORK_DOCKER", "LIBNETWORK_SEEDS", "RAPID_SEED", "RAPID_CHECKS"} {
		t.Setenv(name, "")
	}
	file := filepath.Join(t.TempDir(), "failures")
	t.Setenv("LIBNETWORK_LONG", "1")
	t.Setenv(failuresVariable, file)
	r := newReport(new(bytes.Buffer), func([]skippedTest) {})
	r.tier.race = true
	err := r.follow(strings.NewReader(results + `{"Action":"fail","Package":"p","Test":"TestBad/sub"}
{"Action":"fail","Package":"p","Test":"TestBad"}
{"Action":"fail","Package":"p"}
{"Action":"output","Package":"hung","Test":"TestHangs/sub","Output":"panic: test timed out\n"}
{"Action":"fail","Package":"hung"}
{"Action":"fail","Package":"unbuilt"}
`))
	err = errors.Join(err, r.nameFailures())
	got, readErr := os.ReadFile(file)
	const want = `FAILED: p TestBad
	sudo LIBNETWORK_LONG=1 go test -C p -count=1 -race -run '^TestBad$'
FAILED: hung TestHangs
	sudo LIBNETWORK_LONG=1 go test -C hung -count=1 -race -run '^TestHangs$'
FAILED: unbuilt
	sudo LIBNETWORK_LONG=1 go test -C unbuilt -count=1 -race
`
	if err != nil || readErr != nil || string(got) != want {
		t.Errorf("got %v, %v:\n%s", err, readErr, got)
	}
}
