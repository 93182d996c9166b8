//go:build unix

package fleet

import (
	"os/exec"
	"syscall"
)

// startInOwnSession keeps the terminal's signals from a program and its children. Its context kills them all.
func startInOwnSession(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
