package console

import (
	"errors"
	"fmt"
	"os/exec"
	"syscall"
)

// exitStatus is the exit code of the user's command. It needs no message, because that command has printed its own.
type exitStatus int

// StatusInterrupted is the exit code of a shell for a command that the user has interrupted.
const StatusInterrupted exitStatus = 130

// Error implements error.
func (s exitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// AsExitStatus converts the failure of a program to an exitStatus. As in a shell, death by signal N gives 128+N. Other
// errors are returned unchanged.
func AsExitStatus(err error) error {
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	if !hasExited {
		return err
	}

	if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return exitStatus(128 + int(status.Signal()))
	}

	return exitStatus(exit.ExitCode())
}

// SplitExitStatus turns an exitStatus into an exit code without an error. Any other error is returned with the code 0.
func SplitExitStatus(err error) (exitCode int, _ error) {
	if status, ok := errors.AsType[exitStatus](err); ok {
		return int(status), nil
	}

	return 0, err
}
