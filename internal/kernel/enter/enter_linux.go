package enter

import (
	"cmp"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/netns"
)

// Run runs a command and waits for it to exit. As in a shell, the exit code is 128 plus the signal number if a signal
// killed it. An error means that it did not start. The command is killed if this process dies.
func Run(c Command) (code int, err error) {
	command := &exec.Cmd{
		Path: c.Path, Args: c.Args, Env: c.Env, Dir: c.Dir,
		SysProcAttr: &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL},
	}
	// Assign only non-nil files: a nil *os.File in an interface would not be a nil io.Reader or io.Writer.
	if c.Stdin != nil {
		command.Stdin = c.Stdin
	}
	if c.Stdout != nil {
		command.Stdout = c.Stdout
	}
	if c.Stderr != nil {
		command.Stderr = c.Stderr
	}
	if err := Start(c.Place, command); err != nil {
		return 0, errno.Wrap(fmt.Sprintf("start %q", c.Path), err)
	}
	if c.Started != nil {
		c.Started()
	}
	return c.wait(command)
}

// Start is like command.Start, but starts the command in the given Place. The command is otherwise used as usual.
func Start(at Place, command *exec.Cmd) error {
	if command.Err != nil {
		return command.Err
	}
	started := make(chan error, 1)
	go func() {
		// Never unlock this thread, because it cannot leave the namespaces again. The Go runtime discards a locked
		// thread when its goroutine exits.
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() {
			// This is the main thread, which must not change namespaces: other programs treat its namespaces as the
			// process's. Keep it locked and call Start recursively, which forces the work onto another thread.
			err := Start(at, command)
			runtime.UnlockOSThread()
			started <- err
			return
		}
		at.supervise(command, started)
	}()
	return <-started
}

// supervise starts a command from the calling thread, which it moves into the Place for good, and sends the result. It
// returns when the command has exited. Until then the thread keeps the files mounted. Also, the kernel sends Pdeathsig when
// the parent thread exits, not the process (prctl(2)).
func (c Place) supervise(command *exec.Cmd, started chan<- error) {
	attributes := cmp.Or(command.SysProcAttr, &syscall.SysProcAttr{})
	if err := c.enter(); err != nil {
		started <- err
		return
	}
	files, err := mountFiles(c.Files, attributes.Chroot)
	if err != nil {
		started <- errno.Wrap("mount the container's files", err)
		return
	}
	defer files.close()
	if err := c.start(command); err != nil {
		started <- err
		return
	}

	if len(files) == 0 && attributes.Pdeathsig == 0 {
		started <- nil
		return
	}

	// Open the pidfd before the caller can reap the child, after which its PID may be reused.
	pid := command.Process.Pid
	pidfd, err := unix.PidfdOpen(pid, 0)
	started <- nil
	if err != nil { // a seccomp filter may forbid pidfds
		awaitEnd(pid)
		return
	}
	defer unix.Close(pidfd) //nolint:errcheck // nothing is written
	files.keepMounted(pidfd)
}

// awaitEnd blocks until a child exits, without reaping it.
func awaitEnd(pid int) {
	for {
		err := unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil)
		if !errors.Is(err, unix.EINTR) {
			return
		}
	}
}

// wait forwards signals to the command until it exits, and returns its exit code.
func (c *Command) wait(command *exec.Cmd) (int, error) {
	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }()
	for {
		select {
		case s := <-c.Signals:
			// Ignore the error: sending a signal fails only if the command has just exited.
			_ = command.Process.Signal(s)
		case err := <-ended:
			var exit *exec.ExitError
			if err != nil && !errors.As(err, &exit) {
				return 0, errno.Wrap(fmt.Sprintf("wait for %q", c.Path), err)
			}
			status, ok := command.ProcessState.Sys().(syscall.WaitStatus)
			if ok && status.Signaled() {
				return 128 + int(status.Signal()), nil
			}
			return command.ProcessState.ExitCode(), nil
		}
	}
}

// enter permanently moves the calling thread into the network namespace, and gives it its own mounts and hostname.
func (c Place) enter() error {
	changesNamespace := false
	if c.Namespace != "" {
		namespace, err := netns.Open(c.Namespace)
		if err != nil {
			return err
		}
		defer namespace.Close() //nolint:errcheck // read only
		same, err := netns.Same(c.Namespace, "/proc/thread-self/ns/net")
		if err != nil {
			return err
		}
		changesNamespace = !same
		if err := unix.Setns(namespace.FD(), unix.CLONE_NEWNET); err != nil {
			return errno.Wrap("enter namespace", err)
		}
	}

	if changesNamespace || len(c.Files) > 0 || len(c.Hidden) > 0 {
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return errno.Wrap("create mount namespace", err)
		}
		// With MS_SLAVE, the host's later mounts still appear in the new mount namespace, but mounts made in the new
		// namespace do not appear on the host.
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
			return errno.Wrap("isolate mounts from the host", err)
		}
	}

	if changesNamespace {
		if err := mountSysfs(); err != nil {
			return errno.Wrap("mount /sys", err)
		}
	}

	if c.Hostname == "" {
		return nil
	}
	if err := unix.Unshare(unix.CLONE_NEWUTS); err != nil {
		return errno.Wrap("create UTS namespace", err)
	}
	return errno.Wrap("set hostname", unix.Sethostname([]byte(c.Hostname)))
}
