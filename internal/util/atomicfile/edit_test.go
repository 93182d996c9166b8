package atomicfile_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/atomicfile"
)

const limit = 1 << 20

func edit(path string, change func(string) string) error {
	return atomicfile.Edit(path, limit, 0o644, func(old []byte) ([]byte, error) { return []byte(change(string(old))), nil })
}

func TestEdit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a", "hosts")
	add := func(old string) string { return old + "line\n" }
	for _, want := range []string{"line\n", "line\nline\n"} {
		if err := edit(path, add); err != nil {
			t.Fatal(err)
		}
		if got := readFile(t, path); got != want {
			t.Errorf("file holds %q, want %q", got, want)
		}
	}
	refusal := errors.New("no")
	refuse := func([]byte) ([]byte, error) { return nil, refusal }
	for _, path := range []string{path, filepath.Join(filepath.Dir(path), "new")} {
		if err := atomicfile.Edit(path, limit, 0o644, refuse); !errors.Is(err, refusal) {
			t.Errorf("%s: error %v, want that of the function", path, err)
		}
	}
	if got := entries(t, filepath.Dir(path)); got != "hosts" {
		t.Errorf("folder holds %q", got)
	}
}

// TestLargest: a container can make its file as long as it likes without any room on the
// disk.
func TestLargest(t *testing.T) {
	path := filepath.Join(t.TempDir(), "hosts")
	writeFile(t, path, strings.Repeat("x\n", limit/2))
	if err := edit(path, func(string) string { return "short\n" }); err != nil {
		t.Error(err)
	}
	for _, size := range []int64{limit + 1, 1 << 40} {
		if err := os.Truncate(path, size); err != nil {
			t.Skip("this file system has no such files:", err)
		}
		err := edit(path, func(string) string { return "touched" })
		if !errors.Is(err, atomicfile.ErrTooLarge) || !errors.Is(err, cnm.Invalid) {
			t.Errorf("%d bytes: error %v, want %v", size, err, atomicfile.ErrTooLarge)
		}
		if info, err := os.Stat(path); err != nil || info.Size() != size {
			t.Errorf("%d bytes: after the edit %v, error %v", size, info, err)
		}
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	writeFile(t, path, "new\n")
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > 4*limit {
		t.Errorf("to write over a large file took %d bytes", used)
	}
	if got := readFile(t, path); got != "new\n" {
		t.Errorf("file holds %d bytes", len(got))
	}
}

func TestRead(t *testing.T) {
	folder := t.TempDir()
	path, link := filepath.Join(folder, "hosts"), filepath.Join(folder, "link")
	writeFile(t, path, "x\n")
	if err := os.Symlink(path, link); err != nil {
		t.Skip("this system makes no links:", err)
	}
	for _, test := range []struct {
		read  func(string, int) ([]byte, error)
		path  string
		limit int
		want  error
	}{
		{atomicfile.Read, path, 2, nil},
		{atomicfile.Read, path, 1, atomicfile.ErrTooLarge},
		{atomicfile.Read, link, 2, cnm.Invalid},
		{atomicfile.Read, filepath.Join(folder, "none"), 2, cnm.NotFound},
		{atomicfile.Read, filepath.Join(folder, "none", "none"), 2, cnm.NotFound},
		{atomicfile.ReadLinked, link, 2, nil},
		{atomicfile.ReadLinked, link, 1, atomicfile.ErrTooLarge},
		{atomicfile.ReadLinked, folder, 2, cnm.Invalid},
		{atomicfile.ReadLinked, filepath.Join(folder, "none"), 2, cnm.NotFound},
	} {
		got, err := test.read(test.path, test.limit)
		if !errors.Is(err, test.want) || (err == nil && string(got) != "x\n") {
			t.Errorf("read %q, at most %d bytes: got %q, error %v, want %v", test.path, test.limit, got, err, test.want)
		}
	}
	if got := entries(t, folder); got != "hosts link" {
		t.Errorf("folder holds %q", got)
	}
}
