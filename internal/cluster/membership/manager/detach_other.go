//go:build !unix

package manager

import "os/exec"

func detach(*exec.Cmd) {}
