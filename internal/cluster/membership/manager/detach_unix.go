//go:build unix

package manager

import (
	"os/exec"
	"syscall"
)

// detach makes the command run in its own process group. Terminal signals such as Ctrl-C then cannot kill the command
// while the daemon still needs it.
func detach(command *exec.Cmd) { command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }
