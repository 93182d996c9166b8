//go:build unix

package handover

import (
	"fmt"
	"os"
	"syscall"
)

// replace replaces this process with the program at path. It returns only on failure.
func replace(path string, args []string) error {
	return fmt.Errorf("program %q: %w", path, syscall.Exec(path, append([]string{path}, args...), os.Environ()))
}
