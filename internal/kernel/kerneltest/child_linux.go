package kerneltest

import (
	"errors"
	"os/exec"
	"runtime"

	"golang.org/x/sys/unix"
)

// StartChild starts a command that has Pdeathsig set, from a thread that it keeps locked until the child exits. The
// kernel sends that signal when the parent thread exits. Without the lock, another goroutine could end the thread
// early, by locking it and never unlocking it, as code that enters a mount namespace does.
func StartChild(command *exec.Cmd) error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		if err := command.Start(); err != nil {
			started <- err
			return
		}
		pid := command.Process.Pid
		started <- nil
		for errors.Is(unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil), unix.EINTR) { //nolint:revive // the call waits
		}
	}()
	return <-started
}
