//go:build !linux

package lowmem

// Lock does nothing.
func Lock() {}

// Protect does nothing.
func Protect() {}
