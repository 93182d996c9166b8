package datamove

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestFindWritten(t *testing.T) {
	write := func(path string) error { return os.WriteFile(path, []byte("rows"), 0o600) }
	backdate := func(path string) error { return os.Chtimes(path, time.Time{}, time.Unix(1, 0)) }
	makeDirectory := func(path string) error { return os.Mkdir(path, 0o700) }
	rename := func(path string) error { return os.Rename(filepath.Join(filepath.Dir(path), "base"), path) }
	restrict := func(path string) error { return os.Chmod(path, 0o700) }

	for _, test := range []struct {
		name   string
		change func(path string) error
		counts bool
	}{
		{"base/db", write, true},
		{"base/db", backdate, true},
		{"base/db-wal", write, true},
		{"postmaster.pid", write, false},
		{"base/tmp", makeDirectory, false},
		{"base-2", rename, true},
		{"base", restrict, false},
	} {
		data, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
		old, changed := filepath.Join(data, "base/db"), filepath.Join(data, test.name)
		for _, err := range []error{makeDirectory(filepath.Dir(old)), write(old), os.Symlink(data, link)} {
			if err != nil {
				t.Fatal(err)
			}
		}

		since := awaitNextTick(t)
		if err := test.change(changed); err != nil {
			t.Fatal(err)
		}

		got, err := FindWritten(t.Context(), WriteQuery{Paths: []string{t.TempDir(), link}, Since: since})
		if err != nil || (got == changed) != test.counts || (got == "") == test.counts {
			t.Errorf("after a change of %s, it finds %q, %v", test.name, got, err)
		}
	}

	if _, err := FindWritten(t.Context(), WriteQuery{Paths: []string{filepath.Join(t.TempDir(), "missing")}}); err == nil {
		t.Error("data that is missing counts as unchanged")
	}
}

// awaitNextTick returns a change time that is later than that of all existing files.
func awaitNextTick(t *testing.T) time.Time {
	path := filepath.Join(t.TempDir(), "clock")

	for began := time.Now(); ; time.Sleep(time.Millisecond) {
		if err := os.WriteFile(path, []byte("tick"), 0o600); err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(path); err == nil && readChangeTime(info).After(began) {
			return readChangeTime(info)
		}
	}
}
