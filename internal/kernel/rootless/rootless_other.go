//go:build !linux

package rootless

// Enter does nothing on systems other than Linux.
func Enter([]string) error { return nil }

// Active returns false.
func Active() bool { return false }
