//go:build !linux

package testutils

import "testing"

// SetupTestOSContext does nothing: only Linux has network namespaces.
func SetupTestOSContext(*testing.T) func() { return func() {} }
