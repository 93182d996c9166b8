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

// NetlinkSocketsTimeout is how long the sockets of NlHandle wait for the kernel. It counts if it is set before Init.
var NetlinkSocketsTimeout = 3 * time.Second

// initial is the namespace, and sockets in it. What could not be opened is nil.
type initial struct {
	namespace *os.File
	handle    *netlink.Handle
}

// start returns the namespace of the running test, if package testutils has created one, and otherwise the program's.
func start() initial {
	if test := testns.Current(); test != nil {
		return initial{test.File, test.Handle.(*netlink.Handle)}
	}
	return program()
}

var program = sync.OnceValue(func() initial {
	runtime.LockOSThread() // both are to be of one namespace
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

// Init takes the namespace of the calling thread for the one that the program started in. It is called once, before
// any thread has switched; the other functions call it if the program has not. Errors are logged.
func Init() { start() }

// NlHandle returns sockets in the namespace, with the functions of their library; nil if Init failed.
func NlHandle() *netlink.Handle { return start().handle }

// SetNamespace has the calling thread enter the namespace again. The goroutine must be locked to it
// (runtime.LockOSThread).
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

// ParseHandlerInt returns the file descriptor of the namespace, which stays open; -1 if Init failed.
func ParseHandlerInt() int {
	if namespace := start().namespace; namespace != nil {
		return int(namespace.Fd())
	}
	return -1
}
