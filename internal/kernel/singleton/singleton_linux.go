package singleton

import (
	"errors"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// Start starts a command in a new session, unless a process that was started with the same log file is still running.
// The log file is truncated and becomes the new process's stderr. That process holds a lock on the file until it exits.
func Start(log string, command func() (*exec.Cmd, error)) error {
	file, err := os.OpenFile(log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // nothing is written here
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		return nil
	} else if err != nil {
		return err
	}
	c, err := command()
	if err != nil {
		return err
	}
	c.Dir, c.Stderr, c.SysProcAttr = "/", file, &syscall.SysProcAttr{Setsid: true}
	if err := errors.Join(file.Truncate(0), c.Start()); err != nil {
		return err
	}
	go func() { _ = c.Wait() }() // reap the child if it exits before this process
	return nil
}
