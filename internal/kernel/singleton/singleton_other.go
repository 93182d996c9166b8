//go:build !linux

package singleton

import (
	"errors"
	"os/exec"
)

// Start returns an error.
func Start(string, func() (*exec.Cmd, error)) error { return errors.ErrUnsupported }
