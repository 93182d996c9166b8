package netns

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/process"
)

// threadNamespace is the path of the calling thread's network namespace.
const threadNamespace = "/proc/thread-self/ns/net"

// ProcessPath returns a path to this process's network namespace that other processes can use too. It refers to the
// main thread, which never changes its namespace (see onThread).
func ProcessPath() string { return processPath(os.Getpid()) }

func processPath(pid int) string { return fmt.Sprintf("/proc/%d/ns/net", pid) }

// Namespace is an open network namespace. It is safe for concurrent use.
type Namespace struct{ file *os.File }

// Open opens the network namespace at path, or this process's own if path is empty. It returns NotFound if the file is
// missing, and Invalid if it is not a network namespace.
func Open(path string) (*Namespace, error) {
	if path == "" {
		path = "/proc/self/ns/net"
	}
	// Opening a device or FIFO could block or have side effects, and a container may control the directory. So inspect
	// the file through O_PATH first, and then reopen that descriptor.
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, errno.Wrap("open namespace", &os.PathError{Op: "open", Path: path, Err: err})
	}
	defer unix.Close(fd) //nolint:errcheck // nothing is written
	ok, err := onNSFS(fd)
	if err != nil {
		return nil, errno.Wrap("open namespace", &os.PathError{Op: "statfs", Path: path, Err: err})
	}
	if !ok {
		return nil, notNamespace(path)
	}
	file, err := os.Open(fmt.Sprintf("/proc/self/fd/%d", fd))
	if err != nil {
		return nil, errno.Wrap("open namespace", err)
	}
	// nsfs also holds other kinds of namespaces.
	kind, err := unix.IoctlRetInt(int(file.Fd()), unix.NS_GET_NSTYPE)
	if err != nil || kind != unix.CLONE_NEWNET {
		return nil, errors.Join(notNamespace(path), file.Close())
	}
	return &Namespace{file}, nil
}

// OpenPID opens the network namespace of a process in our PID namespace. It returns NotFound if the process has exited.
func OpenPID(pid int) (*Namespace, error) { return Open(processPath(pid)) }

func notNamespace(path string) error {
	return cnm.E("open namespace", cnm.Invalid, fmt.Errorf("%q is not a network namespace", path))
}

// onNSFS reports whether a descriptor is on nsfs, the kernel's file system for namespaces.
func onNSFS(fd int) (bool, error) {
	var stat unix.Statfs_t
	for {
		err := unix.Fstatfs(fd, &stat)
		if err == nil {
			return stat.Type == unix.NSFS_MAGIC, nil
		}
		if !errors.Is(err, unix.EINTR) {
			return false, err
		}
	}
}

// FD returns the namespace's descriptor, which the caller must not close.
func (n *Namespace) FD() int { return int(n.file.Fd()) }

// Close closes the descriptor.
func (n *Namespace) Close() error { return n.file.Close() }

// Do runs fn on a thread in the namespace. It needs CAP_SYS_ADMIN, unless the process is already in that namespace.
func (n *Namespace) Do(fn func() error) error {
	return onThread(n.enter, fn)
}

// DoFD is like Do, for the descriptor of a namespace. Zero means the calling thread's namespace.
func DoFD(fd int, fn func() error) error {
	if fd == 0 {
		return fn()
	}
	return onThread(func() (bool, error) { return enterFD(fd) }, fn)
}

// enter moves the calling thread into the namespace. moved is false if it was already there, which needs no privileges.
func (n *Namespace) enter() (moved bool, err error) {
	conn, err := n.file.SyscallConn()
	if err != nil {
		return false, err
	}
	var enterErr error
	// Control keeps the descriptor valid even if Close is called meanwhile.
	err = conn.Control(func(fd uintptr) { moved, enterErr = enterFD(int(fd)) })
	return moved, errors.Join(err, enterErr)
}

func enterFD(fd int) (moved bool, err error) {
	var there unix.Stat_t
	if unix.Fstat(fd, &there) == nil && there.Dev == home.device && there.Ino == home.inode {
		return false, nil
	}
	err = unix.Setns(fd, unix.CLONE_NEWNET)
	return err == nil, err
}

// home is the process's own network namespace, to which a thread returns after working in another. The Go runtime
// discards a thread that cannot return. The namespace is opened only once, because opening takes longer than entering.
var home struct {
	once          sync.Once
	fd            int
	device, inode uint64
	err           error
}

// openHome opens the namespace of the calling thread.
func openHome() {
	var stat unix.Stat_t
	if home.fd, home.err = unix.Open(threadNamespace, unix.O_RDONLY|unix.O_CLOEXEC, 0); home.err == nil {
		home.err = unix.Fstat(home.fd, &stat)
	}
	home.device, home.inode = stat.Dev, stat.Ino
}

// onThread runs fn on a locked thread, which the enter callback first moves into a namespace. Afterwards it moves the
// thread back. If the thread cannot be moved back, its goroutine exits without unlocking it, so that the runtime
// discards the thread.
func onThread(enter func() (moved bool, err error), fn func() error) error {
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		// Never move the main thread, because /proc/PID shows its namespace as that of the whole process. If this is
		// the main thread, keep it locked and call onThread again, which forces the work onto a different thread.
		if unix.Gettid() == unix.Getpid() {
			result <- onThread(enter, fn)
			runtime.UnlockOSThread()
			return
		}
		back, err := visit(enter, fn)
		if back {
			runtime.UnlockOSThread()
		}
		result <- err
	}()
	return <-result
}

// visit moves the calling thread into a namespace, runs fn and moves the thread back. The back result is false if the
// thread could not return to the process's namespace.
func visit(enter func() (moved bool, err error), fn func() error) (back bool, err error) {
	home.once.Do(openHome)
	if home.err != nil {
		return true, errno.Wrap("open the thread's namespace", home.err)
	}
	moved, err := enter()
	if err != nil {
		return true, errno.Wrap("enter namespace", err)
	}
	err = fn()
	return !moved || unix.Setns(home.fd, unix.CLONE_NEWNET) == nil, err
}

// Create creates a namespace, runs the callback on a thread in that namespace, and bind-mounts the namespace at path.
// It returns Exists if the path is taken.
func Create(path string, inside func() error) error {
	namespace, err := Make(func(*Namespace) error { return inside() })
	if err != nil {
		return err
	}
	return errors.Join(namespace.Pin(path), namespace.Close())
}

// Make creates a namespace without bind-mounting it, and runs the callback on a thread in that namespace. If the
// callback fails, the namespace is discarded.
func Make(inside func(*Namespace) error) (namespace *Namespace, err error) {
	err = onThread(unshare, func() error {
		if namespace, err = Open(threadNamespace); err != nil {
			return err
		}
		if err := inside(namespace); err != nil {
			return errors.Join(err, namespace.Close())
		}
		return nil
	})
	return namespace, err
}

// Scratch runs fn on a thread in a new namespace, which is destroyed with its contents afterwards.
func Scratch(fn func() error) error { return onThread(unshare, fn) }

func unshare() (moved bool, err error) {
	err = unix.Unshare(unix.CLONE_NEWNET)
	return err == nil, err
}

// Bind bind-mounts the network namespace at source onto path. It returns Exists if path is taken, and Invalid if source
// is not a network namespace.
func Bind(path, source string) error {
	namespace, err := Open(source)
	if err != nil {
		return err
	}
	defer namespace.Close() //nolint:errcheck // read only
	// Use the descriptor, since the file at source may have been replaced by now.
	return namespace.Pin(path)
}

// Pin bind-mounts the namespace at path. It returns Exists if the path is taken.
func (n *Namespace) Pin(path string) error {
	return pin(path, func() error { return mount(fmt.Sprintf("/proc/self/fd/%d", n.FD()), path) })
}

// pin creates an empty file at path and calls mount, and removes the file again if that fails.
func pin(path string, mount func() error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return errno.Wrap("create namespace directory", err)
	}
	file, err := os.OpenFile(path, os.O_RDONLY|os.O_CREATE|os.O_EXCL, 0o444)
	if err != nil {
		return errno.Wrap("create namespace file", err)
	}
	if err := file.Close(); err != nil {
		return errno.Wrap("create namespace file", err)
	}
	if err := mount(); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

func mount(source, path string) error {
	if err := unix.Mount(source, path, "", unix.MS_BIND, ""); err != nil {
		return errno.Wrap(fmt.Sprintf("pin namespace at %q", path), err)
	}
	return nil
}

// Delete unmounts and removes the namespace file at path. A missing path is not an error. If the path is not an empty
// file after unmounting, Delete leaves it in place and returns Invalid.
func Delete(path string) error {
	err := unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
	// EINVAL means that nothing is mounted, as after a crash between creating the file and mounting.
	if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) {
		return errno.Wrap(fmt.Sprintf("unpin namespace at %q", path), err)
	}
	info, err := os.Lstat(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err == nil && (!info.Mode().IsRegular() || info.Size() > 0) {
		return cnm.E("remove namespace file", cnm.Invalid, fmt.Errorf("%q is not an empty file, so no namespace was pinned there; remove it by hand", path))
	}
	if err := errors.Join(err, os.Remove(path)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return errno.Wrap("remove namespace file", err)
	}
	return nil
}

// Alive reports whether path is a network namespace. A missing path is not.
func Alive(path string) (bool, error) {
	namespace, err := Open(path)
	switch {
	case err == nil:
		return true, namespace.Close()
	case errors.Is(err, cnm.NotFound), errors.Is(err, cnm.Invalid):
		return false, nil
	default:
		return false, err
	}
}

// AliveIn reports whether path is a network namespace, resolving path and its symbolic links inside root, such as
// /proc/PID/root. It returns Unsupported on kernels before 5.6, which lack openat2(2).
func AliveIn(root, path string) (bool, error) {
	const op = "look for namespace"
	folder, err := unix.Open(root, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false, errno.Wrap(op, &os.PathError{Op: "open", Path: root, Err: err})
	}
	defer unix.Close(folder) //nolint:errcheck // nothing is written
	how := unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT}
	fd, err := unix.Openat2(folder, path, &how)
	switch {
	case errors.Is(err, unix.ENOENT), errors.Is(err, unix.ENOTDIR):
		return false, nil
	case errors.Is(err, unix.ENOSYS):
		return false, cnm.E(op, cnm.Unsupported, fmt.Errorf("%q in %q: needs openat2 (Linux 5.6)", path, root))
	case err != nil:
		return false, errno.Wrap(op, &os.PathError{Op: "openat2", Path: path, Err: err})
	}
	defer unix.Close(fd) //nolint:errcheck // nothing is written
	return Alive(fmt.Sprintf("/proc/self/fd/%d", fd))
}

// Identity returns an opaque string that identifies the namespace at path, for comparing later. Neither the path nor
// the inode suffices: /proc/PID/ns/net changes when the PID is reused, and each boot reuses inode numbers.
//
// The kernel assigns the lowest free inode number, so a namespace that replaces another during the same boot may get
// the same identity.
func Identity(path string) (string, error) {
	namespace, err := Open(path)
	if err != nil {
		return "", err
	}
	defer namespace.Close() //nolint:errcheck // read only
	var stat unix.Stat_t
	if err := unix.Fstat(namespace.FD(), &stat); err != nil {
		return "", errno.Wrap("identify namespace", &os.PathError{Op: "fstat", Path: path, Err: err})
	}
	boot, err := process.BootID()
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s/%d:%d", boot, stat.Dev, stat.Ino), nil
}

// Same reports whether the namespace at path has the given identity. It returns false for a missing path. An empty
// identity matches any namespace.
func Same(path, identity string) (bool, error) {
	is, err := Identity(path)
	switch {
	case err == nil:
		return identity == "" || is == identity, nil
	case errors.Is(err, cnm.NotFound), errors.Is(err, cnm.Invalid):
		return false, nil
	default:
		return false, err
	}
}
