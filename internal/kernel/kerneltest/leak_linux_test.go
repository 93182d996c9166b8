package kerneltest

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// complaints records the errors of a check that is meant to fail.
type complaints struct {
	testing.TB
	text string
}

func (c *complaints) Errorf(format string, arguments ...any) {
	c.text += fmt.Sprintf(format, arguments...)
}

func TestLeakedDescriptorFails(t *testing.T) {
	const leaks = 20 // more than earlier tests may still be closing

	before := Descriptors.Count(t)
	var files []*os.File
	for range leaks {
		file, err := os.Open(os.DevNull)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}

	check := &complaints{TB: t}
	Descriptors.wantAtMostWithin(check, before, 50*time.Millisecond)
	if strings.Count(check.text, os.DevNull) < leaks {
		t.Errorf("the check does not list the leaked descriptors: %q", check.text)
	}

	// Descriptors that are closed during the wait are no leak.
	time.AfterFunc(50*time.Millisecond, func() {
		for _, file := range files {
			_ = file.Close() // read only
		}
	})
	Descriptors.WantAtMost(t, before+leaks/2)
}

func TestLeakedGoroutineFails(t *testing.T) {
	const leaks = 20 // more than earlier tests may still be ending

	before := Goroutines.Count(t)
	release := make(chan struct{})
	for range leaks {
		go func() { <-release }()
	}

	check := &complaints{TB: t}
	Goroutines.wantAtMostWithin(check, before, 50*time.Millisecond)
	if strings.Count(check.text, t.Name()) < leaks {
		t.Errorf("the check does not list the leaked goroutines: %q", check.text)
	}

	time.AfterFunc(50*time.Millisecond, func() { close(release) })
	Goroutines.WantAtMost(t, before+leaks/2)
}
