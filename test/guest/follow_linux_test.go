package main

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/guest/job"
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
		if (err == nil) != (test.says == "") || err != nil && !strings.Contains(err.Error(), test.says) {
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
	good := results + `{"Action":"pass","Package":"p","Elapsed":1}` + "\n"
	if err := follow(strings.NewReader(good), &out, ended); err != nil || out.String() != "ok\tp\t1.0s\n" {
		t.Errorf("got %v: %q", err, out.String())
	}
	if len(skipped) != 2 || missingFeatures(skipped[1].Output) != nil ||
		!slices.Equal(missingFeatures(skipped[0].Output), []kerneltest.Feature{kerneltest.FeatureIPvlan, kerneltest.FeatureIFB}) {
		t.Errorf("skipped: %+v", skipped)
	}
	if got := runPattern(skipped); got != "^TestLacks$/^sub$|^TestOther$" {
		t.Errorf("to be run: %s", got)
	}
	out.Reset()
	bad := `{"Action":"output","Package":"p","Test":"TestBad","Output":"the reason\n"}
{"Action":"fail","Package":"p","Test":"TestBad"}
{"Action":"fail","Package":"p","Elapsed":2}
`
	if err := follow(strings.NewReader(bad), &out, ended); err == nil || !strings.Contains(out.String(), "the reason") || !strings.Contains(out.String(), "FAIL\tp") {
		t.Errorf("got %v: %q", err, out.String())
	}
	if err := follow(strings.NewReader(`{"Action":"build-fail","ImportPath":"p"}`+"\n"), &out, ended); err == nil {
		t.Error("what does not build is no failure")
	}
}

// TestGuestThatEnds: a program that fails, and a kernel that dies, are errors.
func TestGuestThatEnds(t *testing.T) {
	kerneltest.RequireRoot(t)
	status := -1
	err := boot(context.Background(), machine{kernel: stableKernel}, inTurn(
		job.Program{Path: "/bin/sh", Args: []string{"-c", "exit 7"}},
		job.Program{Path: "/bin/sh", Args: []string{"-c", "echo 1 >/proc/sys/kernel/sysrq; echo c >/proc/sysrq-trigger; sleep 60"}},
	), func(e job.Event) {
		if e.Kind == job.Ended && e.Program == 0 {
			status = e.Status
		}
	})
	if status != 7 {
		t.Errorf("a program that ends with status 7: got %d", status)
	}
	if err == nil || !strings.Contains(err.Error(), "ended before it had done all") || strings.Contains(err.Error(), "%!") {
		t.Errorf("a kernel that dies: got %v", err)
	}
}

// TestGuestThatTakesTooLong: the emulator does not outlive its time.
func TestGuestThatTakesTooLong(t *testing.T) {
	kerneltest.RequireRoot(t)
	over := errors.New("its time is over")
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	err := boot(ctx, machine{kernel: stableKernel}, inTurn(job.Program{Path: "/bin/sleep", Args: []string{"600"}}), func(e job.Event) {
		if e.Kind == job.Begun {
			cancel(over)
		}
	})
	if !errors.Is(err, over) {
		t.Errorf("got %v, want %v", err, over)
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
