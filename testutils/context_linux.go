package testutils

import (
	"os"
	"runtime"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/legacy/testns"
)

// SetupTestOSContext moves the calling goroutine into a new network namespace, which needs root:
//
//	defer testutils.SetupTestOSContext(t)()
//
// Until the returned function is called, libnetwork.New and the packages ns and osl use that namespace as the host's.
// Parallel tests must call them on the test's own goroutine. Files are not isolated: give each controller its own
// config.OptionDataDir and config.OptionExecRoot.
func SetupTestOSContext(t *testing.T) func() {
	t.Helper()
	runtime.LockOSThread() // on failure the thread stays locked, so that Go discards it when the test ends
	before := openNamespace(t)
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatalf("create a network namespace: %v", err)
	}
	handle, err := netlink.NewHandle(unix.NETLINK_ROUTE, unix.NETLINK_NETFILTER)
	if err != nil {
		t.Fatalf("open netlink sockets: %v", err)
	}
	t.Cleanup(handle.Close)
	remove := testns.Add(&testns.Namespace{File: openNamespace(t), Handle: handle})
	t.Cleanup(remove)
	return func() {
		remove()
		if err := unix.Setns(int(before.Fd()), unix.CLONE_NEWNET); err != nil {
			t.Errorf("leave the test's network namespace: %v", err)
			return
		}
		runtime.UnlockOSThread()
	}
}

// openNamespace opens the calling thread's network namespace, and keeps it open until the test ends, because a later
// Cleanup function may still stop a controller in it.
func openNamespace(t *testing.T) *os.File {
	t.Helper()
	file, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return file
}
