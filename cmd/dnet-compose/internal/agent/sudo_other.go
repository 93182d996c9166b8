//go:build !linux

package agent

import "os/exec"

// detach does nothing, because only Linux hosts join a cluster.
func detach(*exec.Cmd) {}

// isWriteDenied checks nothing, because only Linux hosts join a cluster.
func isWriteDenied(string) bool { return false }
