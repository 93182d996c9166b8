package rootless

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/process"
)

// EnterProgram executes this program again in new user and mount namespaces, in which its user is root. It returns nil if
// the process may already create and mount network namespaces, as it may after that execution.
//
// It uses unshare(1), because only a single-threaded process can create a user namespace for itself. Unlike a child, the
// result keeps the PID, the descriptors and the terminal, so no signal needs to be forwarded.
func EnterProgram() error {
	if process.MayManageNetworks() && !isOwnedFromOutside("mnt") {
		return nil
	}

	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return cnm.E("", cnm.Unavailable, errors.New("unshare is not installed: install util-linux"))
	}
	self, err := findSelf()
	if err != nil {
		return err
	}

	// Try with another program first, since no error can be returned after the execution.
	options := []string{"--user", "--map-root-user", "--mount", "--propagation", "slave", "--"}
	if out, err := exec.Command(unshare, append(options, unshare, "--help")...).CombinedOutput(); err != nil {
		return explainNoUserNamespaces(fmt.Errorf("%s (%w)", bytes.TrimSpace(out), err))
	}
	return syscall.Exec(unshare, slices.Concat([]string{unshare}, options, []string{self}, os.Args[1:]), os.Environ())
}

// findSelf returns a name under which unshare finds this program. It prefers os.Args[0], which then keeps its value.
func findSelf() (string, error) {
	if path, err := exec.LookPath(os.Args[0]); err == nil {
		named, namedErr := os.Stat(path)
		running, runningErr := os.Stat("/proc/self/exe")
		if namedErr == nil && runningErr == nil && os.SameFile(named, running) {
			return os.Args[0], nil
		}
	}
	return os.Executable()
}

func explainNoUserNamespaces(cause error) error {
	return cnm.E("", cnm.Forbidden, fmt.Errorf("this system does not let the user create namespaces: %w; as root, set the sysctl "+
		"kernel.apparmor_restrict_unprivileged_userns to 0 (Ubuntu), kernel.unprivileged_userns_clone to 1 (Debian), "+
		"or user.max_user_namespaces above 0; a container needs a seccomp profile that allows unshare", cause))
}

// InProgram reports whether this is a rootless program: its capabilities do not extend to its own network namespace.
// It asks the kernel, because an environment variable would pass to other programs, and a caller could clear it.
func InProgram() bool { return process.MayManageNetworks() && isOwnedFromOutside("net") }

// isOwnedFromOutside reports whether one of the process's namespaces belongs to an ancestor of its user namespace.
func isOwnedFromOutside(kind string) bool {
	namespace, err := os.Open("/proc/self/ns/" + kind)
	if err != nil {
		return false
	}
	defer namespace.Close() //nolint:errcheck // read only

	owner, err := unix.IoctlRetInt(int(namespace.Fd()), unix.NS_GET_USERNS)
	if err == nil {
		_ = unix.Close(owner) // read only
	}
	return errors.Is(err, unix.EPERM)
}

// ProcessSocket creates a socket in the process's network namespace, even if the calling thread is in another. It takes
// the arguments of socket(2).
func ProcessSocket(family, kind, protocol int) (fd int, err error) {
	done := make(chan struct{})
	go func() { // a thread in another namespace is locked, so it runs no other goroutine
		defer close(done)
		fd, err = unix.Socket(family, kind, protocol)
	}()
	<-done
	return fd, err
}
