//go:build !unix

package fleet

import "os/exec"

// startInOwnSession does nothing, because only Linux hosts join a cluster.
func startInOwnSession(*exec.Cmd) {}
