package plainfile_test

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/plainfile"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

const secret = "the host's own\n"

// place is a folder of a container, beside a file of the host.
func place(t *testing.T) (folder plainfile.Folder, path, victim string) {
	t.Helper()
	outside := t.TempDir()
	path, victim = filepath.Join(outside, "volume"), filepath.Join(outside, "victim")
	if err := os.WriteFile(victim, []byte(secret), 0o600); err != nil {
		t.Fatal(err)
	}
	folder, err := plainfile.OpenFolder(path, true)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = folder.Close() })
	return folder, path, victim
}

// TestInPlaceOfTheFile puts everything that a container can make in the place of its file.
func TestInPlaceOfTheFile(t *testing.T) {
	kerneltest.RequireRoot(t)
	tests := []struct {
		name string
		put  func(at, victim string) error
		want error
	}{
		{"nothing", func(string, string) error { return nil }, fs.ErrNotExist},
		{"link", func(at, victim string) error { return os.Symlink(victim, at) }, plainfile.ErrLink},
		{"relative link", func(at, _ string) error { return os.Symlink("../victim", at) }, plainfile.ErrLink},
		{"dangling link", func(at, _ string) error { return os.Symlink("/nowhere/at/all", at) }, plainfile.ErrLink},
		{"link to itself", func(at, _ string) error { return os.Symlink("hosts", at) }, plainfile.ErrLink},
		{"second name", func(at, victim string) error { return os.Link(victim, at) }, plainfile.ErrNames},
		{"pipe", func(at, _ string) error { return unix.Mkfifo(at, 0o600) }, plainfile.ErrNotRegular},
		{"device", func(at, _ string) error { return unix.Mknod(at, unix.S_IFCHR|0o600, int(unix.Mkdev(1, 5))) }, plainfile.ErrNotRegular},
		{"socket", func(at, _ string) error { return unix.Mknod(at, unix.S_IFSOCK|0o600, 0) }, plainfile.ErrNotRegular},
		{"folder", func(at, _ string) error { return os.Mkdir(at, 0o700) }, plainfile.ErrNotRegular},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			folder, path, victim := place(t)
			if err := test.put(filepath.Join(path, "hosts"), victim); err != nil {
				t.Fatal(err)
			}
			if file, err := folder.Open("hosts", os.O_RDWR); !errors.Is(err, test.want) {
				t.Errorf("got %v, error %v, want %v", file, err, test.want)
			}
		})
	}
}

// TestLease: a process that holds a lease on the file would have others wait for it, up to
// 45 s, unless they say that they do not want to.
func TestLease(t *testing.T) {
	folder, path, _ := place(t)
	path = filepath.Join(path, "hosts")
	if err := os.WriteFile(path, []byte("x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	kerneltest.Lease(t, path)
	if _, err := folder.Open("hosts", os.O_RDWR); !errors.Is(err, plainfile.ErrLeased) || !errors.Is(err, unix.EAGAIN) {
		t.Errorf("error %v, want %v", err, plainfile.ErrLeased)
	}
}

func TestFolders(t *testing.T) {
	_, path, victim := place(t)
	if err := os.Symlink(filepath.Dir(victim), filepath.Join(path, "link")); err != nil {
		t.Fatal(err)
	}
	for _, at := range []string{"link", "link/below", "link/volume"} {
		if _, err := plainfile.OpenFolder(filepath.Join(path, at), true); !errors.Is(err, plainfile.ErrLink) {
			t.Errorf("%s: error %v, want %v", at, err, plainfile.ErrLink)
		}
	}
	if _, err := plainfile.OpenFolder(victim, true); !errors.Is(err, unix.ENOTDIR) {
		t.Errorf("a file: error %v, want %v", err, unix.ENOTDIR)
	}
	missing := filepath.Join(path, "a", "b")
	if _, err := plainfile.OpenFolder(missing, false); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing folder: error %v, want %v", err, fs.ErrNotExist)
	}
	folder, err := plainfile.OpenFolder(missing, true)
	if err != nil {
		t.Fatal(err)
	}
	defer folder.Close() //nolint:errcheck // a folder
	if err := write(folder, "hosts", "x\n"); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(filepath.Join(missing, "hosts")); string(text) != "x\n" {
		t.Errorf("the folder is another one: %q, %v", text, err)
	}
}

// TestSwapped has a container put links and pipes in the place of its file again and again,
// while it is opened: what is opened is its file, or nothing.
func TestSwapped(t *testing.T) {
	folder, path, victim := place(t)
	at := filepath.Join(path, "hosts")
	done := make(chan error)
	stop := make(chan struct{})
	go func() {
		for {
			for _, put := range []func(string) error{
				func(at string) error { return os.WriteFile(at, []byte("x\n"), 0o600) },
				func(at string) error { return os.Symlink(victim, at) },
				func(at string) error { return unix.Mkfifo(at, 0o600) },
			} {
				if err := errors.Join(put(at+"-next"), os.Rename(at+"-next", at)); err != nil {
					done <- err
					return
				}
			}
			select {
			case <-stop:
				done <- nil
				return
			default:
			}
		}
	}()

	// On a busy machine, all opens of a round can fall into one step of the container.
	kerneltest.Await(t, "an open to find the file", func() (found bool) {
		for range 20_000 {
			file, err := folder.Open("hosts", os.O_RDWR)
			if err != nil {
				continue
			}
			found = true
			text, err := io.ReadAll(file)
			if err := errors.Join(err, file.Close()); err != nil || string(text) == secret {
				t.Fatalf("got %q, error %v", text, err)
			}
		}
		return found
	})

	close(stop)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func TestLinksAreFollowedWhereAsked(t *testing.T) {
	_, path, victim := place(t)
	link := filepath.Join(path, "link")
	if err := os.Symlink(victim, link); err != nil {
		t.Fatal(err)
	}
	file, err := plainfile.Open(link)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close() //nolint:errcheck // read only
	if text, err := io.ReadAll(file); string(text) != secret {
		t.Errorf("got %q, error %v", text, err)
	}
	pipe := filepath.Join(path, "pipe")
	if err := unix.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := plainfile.Open(pipe); !errors.Is(err, plainfile.ErrNotRegular) {
		t.Errorf("a pipe: error %v, want %v", err, plainfile.ErrNotRegular)
	}
}

func write(folder plainfile.Folder, name, text string) error {
	file, err := folder.Create(name)
	if err != nil {
		return err
	}
	_, err = file.WriteString(text)
	return errors.Join(err, file.Close())
}
