//go:build !linux

package process

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

var errUnsupported = cnm.E("processes", cnm.Unsupported, errors.New("this needs Linux"))

// Process is a handle to a process.
type Process struct {
	// PID is the process's ID.
	PID int
	// Start is the process's start time.
	Start uint64
}

// Open returns Unsupported.
func Open(int) (*Process, error) { return nil, errUnsupported }

// Peer returns Unsupported.
func Peer(*net.UnixConn) (*Process, error) { return nil, errUnsupported }

// PeerUser returns Unsupported.
func PeerUser(*net.UnixConn) (int, error) { return 0, errUnsupported }

// Wait returns Unsupported.
func (*Process) Wait(context.Context) error { return errUnsupported }

// Close does nothing.
func (*Process) Close() error { return nil }

// BoundSockets returns Unsupported.
func BoundSockets(int) ([]Socket, error) { return nil, errUnsupported }

// LockHolder returns Unsupported.
func LockHolder(string) (pid int, name string, err error) { return 0, "", errUnsupported }

// Name returns an empty name.
func Name(int) string { return "" }

// InNamespace returns Unsupported.
func InNamespace(string) (pid int, err error) { return 0, errUnsupported }

// BootID returns Unsupported.
func BootID() (string, error) { return "", errUnsupported }

// Descriptors returns 0, which means unknown.
func Descriptors() int { return 0 }

// Become returns Unsupported.
func Become(string, []byte) error { return errUnsupported }

// FindOutdated finds nothing.
func FindOutdated(string, ...string) []Outdated { return nil }

// RunsOther returns false.
func RunsOther(int, string) bool { return false }

// Kill returns Unsupported.
func (*Process) Kill() error { return errUnsupported }

// BootTime returns the zero time.
func BootTime() time.Time { return time.Time{} }

// MayManageNetworks returns true, because an engine outside Linux changes nothing in the kernel.
func MayManageNetworks() bool { return true }
