//go:build !linux

package enter

import (
	"errors"
	"os/exec"

	"github.com/docker/libnetwork/internal/cnm"
)

// Run returns Unsupported: only Linux has network namespaces.
func Run(Command) (int, error) { return 0, errUnsupported }

// Start returns Unsupported: only Linux has network namespaces.
func Start(Place, *exec.Cmd) error { return errUnsupported }

var errUnsupported = cnm.E("run a command", cnm.Unsupported, errors.New("network namespaces: supported only on Linux"))
