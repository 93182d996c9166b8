//go:build !unix

package handover

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
)

// replace emulates exec: it runs the program, leaves keyboard interrupts to it, and exits with its code.
func replace(path string, args []string) error {
	signal.Ignore(os.Interrupt)
	defer signal.Reset(os.Interrupt)
	cmd := exec.Command(path, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	err := cmd.Run()
	var exit *exec.ExitError
	if err == nil || errors.As(err, &exit) {
		os.Exit(cmd.ProcessState.ExitCode())
	}
	return fmt.Errorf("program %q: %w", path, err)
}
