package enginetest

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"syscall"

	"github.com/google/nftables"
)

// namespace is a network namespace that only this process's descriptors keep alive. The engine would mount its own
// namespaces, and root's mounts would outlast a test binary that crashes.
type namespace struct {
	file  *os.File
	rules *nftables.Conn
}

// newNamespace creates a namespace, which is destroyed with its links when the test ends.
func (n *Network) newNamespace() *namespace {
	n.t.Helper()

	ns := new(namespace)
	err := onSpareThread(ns.create)
	if errors.Is(err, syscall.EPERM) {
		err = fmt.Errorf("%w; TestMain must call enginetest.Main, which reports if user namespaces are not allowed", err)
	}
	n.check(err)

	n.t.Cleanup(func() { n.check(errors.Join(ns.rules.CloseLasting(), ns.file.Close())) })
	return ns
}

// create moves the calling thread into a new namespace, and opens that.
func (ns *namespace) create() (err error) {
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		return fmt.Errorf("create a network namespace: %w", err)
	}
	if ns.file, err = os.Open("/proc/thread-self/ns/net"); err != nil {
		return err
	}
	if ns.rules, err = nftables.New(nftables.AsLasting()); err != nil {
		return errors.Join(err, ns.file.Close())
	}
	return nil
}

func (ns *namespace) path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), ns.file.Fd()) }

// onSpareThread runs fn on a thread that is discarded afterwards. It avoids the main thread, which Go cannot discard, and
// whose namespaces count as the process's.
func onSpareThread(fn func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread()
		if syscall.Gettid() != os.Getpid() {
			result <- fn()
			return
		}

		defer runtime.UnlockOSThread()
		result <- onSpareThread(fn)
	}()
	return <-result
}
