package kerneltest

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// Lease takes a read lease on a file until the test ends, as a process in a container could. Opening the file for
// writing then blocks (fcntl(2), F_SETLEASE).
func Lease(t testing.TB, path string) {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	if _, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_RDLCK); err != nil {
		t.Fatal(err)
	}
}
