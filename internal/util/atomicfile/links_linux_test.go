package atomicfile_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/util/atomicfile"
)

func link(t *testing.T, target, path string) {
	t.Helper()
	if err := os.Symlink(target, path); err != nil {
		t.Fatal(err)
	}
}

func resolve(t *testing.T, path string) string {
	t.Helper()
	real, err := atomicfile.Resolve(path)
	if err != nil {
		t.Fatal(err)
	}
	return real
}

// TestNoWayOut has a container, to which a folder belongs, lead to a file of the host.
func TestNoWayOut(t *testing.T) {
	for name, swap := range map[string]func(t *testing.T, volume, victim string){
		"file": func(t *testing.T, volume, victim string) { link(t, victim, filepath.Join(volume, "etc", "hosts")) },
		"folder": func(t *testing.T, volume, victim string) {
			if err := os.Remove(filepath.Join(volume, "etc")); err != nil {
				t.Fatal(err)
			}
			link(t, filepath.Dir(victim), filepath.Join(volume, "etc"))
		},
		"second name": func(t *testing.T, volume, victim string) {
			if err := os.Link(victim, filepath.Join(volume, "etc", "hosts")); err != nil {
				t.Fatal(err)
			}
		},
	} {
		for _, before := range []string{"there", "missing"} {
			t.Run(name+" "+before, func(t *testing.T) {
				top := t.TempDir()
				volume, victim := filepath.Join(top, "volume"), filepath.Join(top, "host", "hosts")
				if err := errors.Join(os.MkdirAll(filepath.Join(volume, "etc"), 0o755), os.Mkdir(filepath.Dir(victim), 0o755)); err != nil {
					t.Fatal(err)
				}
				want := ""
				if before == "there" || name == "second name" {
					want = "the host's own\n"
					writeFile(t, victim, want)
				}
				path := resolve(t, filepath.Join(volume, "etc", "hosts"))
				swap(t, volume, victim)
				errs := []error{
					edit(path, func(string) string { return "touched\n" }),
					atomicfile.WriteResolved(path, []byte("touched\n"), 0o644),
				}
				for _, err := range errs {
					if !errors.Is(err, cnm.Invalid) {
						t.Errorf("error %v, want kind %q", err, cnm.Invalid)
					}
				}
				if got, err := os.ReadFile(victim); string(got) != want || (err != nil) != (want == "") {
					t.Errorf("the host's file holds %q, error %v", got, err)
				}
			})
		}
	}
}

// TestResolve: folders of the system are often links, as /var/run is.
func TestResolve(t *testing.T) {
	top := t.TempDir()
	if err := os.MkdirAll(filepath.Join(top, "run", "a"), 0o755); err != nil {
		t.Fatal(err)
	}
	link(t, "run", filepath.Join(top, "relative"))
	link(t, filepath.Join(top, "relative"), filepath.Join(top, "absolute"))
	link(t, "../run/a", filepath.Join(top, "run", "up"))
	link(t, "round", filepath.Join(top, "round"))
	link(t, "nowhere", filepath.Join(top, "dangling"))
	for path, want := range map[string]string{
		"run/a/hosts":            "run/a/hosts",
		"relative/a/hosts":       "run/a/hosts",
		"absolute/up/hosts":      "run/a/hosts",
		"absolute/new/etc/hosts": "run/new/etc/hosts",
		"run//a/./hosts":         "run/a/hosts",
		"round/hosts":            "",
		"dangling/hosts":         "nowhere/hosts",
	} {
		got, err := atomicfile.Resolve(top + "/" + path)
		if want != "" {
			want = filepath.Join(top, want)
		}
		if got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, error %v, want %q", path, got, err, want)
		}
	}
	writeFile(t, filepath.Join(top, "absolute", "new", "hosts"), "x\n")
	if got := readFile(t, filepath.Join(top, "run", "new", "hosts")); got != "x\n" {
		t.Errorf("file holds %q", got)
	}
}

// TestResolveRefuses links of other users, and those of the kernel into another root.
func TestResolveRefuses(t *testing.T) {
	kerneltest.RequireRoot(t)
	top := t.TempDir()
	theirs := filepath.Join(top, "theirs")
	link(t, "/etc", theirs)
	if err := os.Lchown(theirs, 1000, 1000); err != nil {
		t.Fatal(err)
	}
	if _, err := atomicfile.Resolve(filepath.Join(theirs, "hosts")); !errors.Is(err, cnm.Invalid) {
		t.Errorf("another user's link: error %v, want kind %q", err, cnm.Invalid)
	}
	folder, err := os.Open(top)
	if err != nil {
		t.Fatal(err)
	}
	defer folder.Close() //nolint:errcheck // a folder
	if err := os.Remove(theirs); err != nil {
		t.Fatal(err)
	}
	if got := resolve(t, fmt.Sprintf("/proc/self/fd/%d/hosts", folder.Fd())); got != filepath.Join(top, "hosts") {
		t.Errorf("by a descriptor: %q", got)
	}
	mount(t, "tmpfs", top, "tmpfs", 0, "") // hides what the descriptor stands for
	unmountAtEnd(t, top)
	if got, err := atomicfile.Resolve(fmt.Sprintf("/proc/self/fd/%d/hosts", folder.Fd())); !errors.Is(err, cnm.Invalid) {
		t.Errorf("to a folder that has no path: %q, error %v, want kind %q", got, err, cnm.Invalid)
	}
}

func TestLeaseIsNotWaitedFor(t *testing.T) {
	path := filepath.Join(t.TempDir(), "hosts")
	writeFile(t, path, "x\n")
	kerneltest.Lease(t, path)
	if err := atomicfile.Write(path, []byte("y\n"), 0o644); !errors.Is(err, cnm.Unavailable) {
		t.Errorf("error %v, want kind %q", err, cnm.Unavailable)
	}
}

// TestReadOnly: a file that cannot be written is right as long as nothing is to change.
func TestReadOnly(t *testing.T) {
	kerneltest.RequireRoot(t)
	folder := t.TempDir()
	path := filepath.Join(folder, "hosts")
	writeFile(t, path, "x\n")
	mount(t, folder, folder, "", syscall.MS_BIND, "")
	unmountAtEnd(t, folder)
	mount(t, "", folder, "", syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY, "")
	if err := edit(path, func(old string) string { return old }); err != nil {
		t.Error(err)
	}
	if err := edit(path, func(string) string { return "y\n" }); !errors.Is(err, cnm.Forbidden) {
		t.Errorf("error %v, want kind %q", err, cnm.Forbidden)
	}
}
