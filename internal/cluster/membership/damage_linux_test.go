package membership

import (
	"syscall"
	"testing"
)

// The limit is that of the whole process, so this test must not run in parallel.
func TestLackOfDescriptorsIsNoDamage(t *testing.T) {
	f, _ := memberDirectory(t)
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}

	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	_, unread := f.Load()
	found := f.Repair()
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}

	if !isShortage(unread) || len(found) > 0 {
		t.Errorf("while a read fails with %v, a repair finds %v", unread, found)
	}
}
