package ns

import (
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/legacy/testns"
)

// NetlinkSocketsTimeout is the timeout of NlHandle's sockets. Set it before calling Init.
var NetlinkSocketsTimeout = 3 * time.Second

// initial holds the process's initial network namespace and a netlink handle in it. A field is nil if it could not be
// opened.
type initial struct {
	namespace *os.File
	handle    *netlink.Handle
}

// start returns the network namespace that counts as the initial one. That is the namespace of the running test if
// package testutils has created one, and otherwise the namespace that the program started in.
func start() initial {
	if test := testns.Current(); test != nil {
		return initial{test.File, test.Handle.(*netlink.Handle)}
	}
	return program()
}

var program = sync.OnceValue(func() initial {
	runtime.LockOSThread() // stay on one thread, so that the file and the netlink handle refer to the same namespace
	defer runtime.UnlockOSThread()
	namespace, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		slog.Error("open the network namespace of this program", "error", err)
		return initial{}
	}
	handle, err := netlink.NewHandle(unix.NETLINK_ROUTE, unix.NETLINK_NETFILTER)
	if err == nil {
		err = handle.SetSocketTimeout(NetlinkSocketsTimeout)
	}
	if err != nil {
		slog.Error("open sockets to the kernel", "error", err)
		return initial{namespace: namespace}
	}
	return initial{namespace, handle}
})

// Init records the calling thread's network namespace as the initial one. Call it once, before any thread switches
// namespaces; the other functions call it if necessary. Errors are logged.
func Init() { start() }

// NlHandle returns a netlink handle in the initial namespace, or nil if Init failed.
func NlHandle() *netlink.Handle { return start().handle }

// SetNamespace moves the calling thread back into the initial namespace. The goroutine must be locked to its thread
// with runtime.LockOSThread.
func SetNamespace() error {
	namespace := start().namespace
	if namespace == nil {
		return fmt.Errorf("enter the network namespace of this program: it could not be opened")
	}
	if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("enter the network namespace of this program: %w", err)
	}
	return nil
}

// ParseHandlerInt returns the file descriptor of the initial network namespace, or -1 if Init failed. The descriptor
// stays open.
func ParseHandlerInt() int {
	if namespace := start().namespace; namespace != nil {
		return int(namespace.Fd())
	}
	return -1
}
