//go:build !linux

package osl

import "github.com/docker/libnetwork/types"

// NewSandbox fails: network namespaces need Linux.
func NewSandbox(key string, _, _ bool) (Sandbox, error) {
	return nil, types.NotImplementedErrorf("sandbox %s: network namespaces need Linux", key)
}

// GetSandboxForExternalKey always fails, because network namespaces need Linux.
func GetSandboxForExternalKey(_, key string) (Sandbox, error) { return NewSandbox(key, false, false) }

// InitOSContext does nothing on this system.
func InitOSContext() func() { return func() {} }
