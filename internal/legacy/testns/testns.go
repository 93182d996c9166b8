// Package testns tells the legacy API which network namespace package testutils has created for a test, so that the
// test does not change the machine's own namespace. Outside such tests no namespace is registered.
package testns

import (
	"fmt"
	"os"
	"slices"
	"sync"
)

// Namespace is the namespace of one test.
type Namespace struct {
	File *os.File
	// Handle is a *netlink.Handle. The field has an interface type so that programs which import the root package do
	// not have to link the netlink library.
	Handle interface{ Close() }
	thread string
}

// active lists the registered test namespaces. It is global because the legacy API's functions have no parameter
// through which a test could pass its namespace.
var active struct {
	sync.Mutex
	list []*Namespace
}

func thread() string {
	name, _ := os.Readlink("/proc/thread-self") // on error the name is empty, and Current falls back to the newest namespace
	return name
}

// Add registers the namespace of the calling goroutine, which must be locked to its thread.
func Add(n *Namespace) (remove func()) {
	n.thread = thread()
	active.Lock()
	defer active.Unlock()
	active.list = append(active.list, n)
	return func() {
		active.Lock()
		defer active.Unlock()
		active.list = slices.DeleteFunc(active.list, func(other *Namespace) bool { return other == n })
	}
}

// Current returns the test namespace registered by the calling thread. If that thread registered none, it returns the
// most recently registered namespace, or nil if there is none.
func Current() *Namespace {
	active.Lock()
	defer active.Unlock()
	if len(active.list) == 0 {
		return nil
	}
	own := thread()
	for _, n := range slices.Backward(active.list) {
		if n.thread == own {
			return n
		}
	}
	return active.list[len(active.list)-1]
}

// Path returns a /proc path that opens the test namespace returned by [Current], or "" if there is none.
func Path() string {
	if n := Current(); n != nil {
		return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), n.File.Fd())
	}
	return ""
}
