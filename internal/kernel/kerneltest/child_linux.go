package kerneltest

import (
	"errors"
	"os/exec"
	"runtime"

	"golang.org/x/sys/unix"
)

// StartChild starts a command that has Pdeathsig set. The kernel sends that signal when the parent thread exits, and
// any goroutine that locks a thread and never unlocks it, as in a mount namespace, ends that thread. So StartChild
// reserves a thread until the child exits.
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
