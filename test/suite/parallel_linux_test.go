package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// In parallelSample, the subtests of TestMeet can end only if they run at the same time. It is indented, or the suite would
// take its functions for tests of this package.
const parallelSample = `
	package sample

	import (
		"os"
		"syscall"
		"testing"
	)

	func TestMeet(t *testing.T) {
		syscall.Mkfifo("pipe", 0o600)
		t.Run("1", func(t *testing.T) { os.WriteFile("pipe", []byte("hello"), 0) })
		t.Run("2", func(t *testing.T) { text, _ := os.ReadFile("pipe"); t.Logf("read %s", text) })
		t.Run("12", func(t *testing.T) { t.Error("not named") })
	}

	func TestBad(t *testing.T) { t.Error("wrong result") }
`

func TestRunInParallel(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv(failuresVariable, "")
	t.Setenv(jobsVariable, "2")

	files := fstest.MapFS{"go.mod": {Data: []byte("module sample")}, "a_test.go": {Data: []byte(parallelSample)}}
	if err := os.CopyFS("sample", files); err != nil {
		t.Fatal(err)
	}

	var out strings.Builder
	err := runInParallel(t.Context(), &out, "sample", []string{"TestBad", "TestMeet/1", "TestMeet/2", "TestMeet/3"})

	if want := "TestBad: exit status 1\n1 tests did not run: sample TestMeet/3"; err == nil || err.Error() != want {
		t.Errorf("got the error %v, want %s", err, want)
	}
	for _, want := range []string{"read hello", "wrong result", "FAILED: sample TestBad"} {
		if strings.Count(out.String(), want) != 1 {
			t.Errorf("the output must have %q once:\n%s", want, &out)
		}
	}
}
