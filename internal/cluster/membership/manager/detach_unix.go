//go:build unix

package manager

import (
	"os/exec"
	"syscall"
)

// detach puts a program into its own process group, so that a terminal's signals do not end it while the daemon needs it.
func detach(command *exec.Cmd) { command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }
