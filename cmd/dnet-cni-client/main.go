// Command dnet-cni-client is the CNI plugin dnet-cni for hosts that have a daemon: it takes the same
// lists, and starts in less than half of the time, since it has no engine. For a list that names no
// daemon, and for what was made without one, it becomes dnet-cni.
package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/runtimes/cni"
)

// whole is the program with an engine. It is beside this one, or in the folder where packages put it
// that install this one by its name.
const (
	whole  = "dnet-cni"
	folder = "/usr/libexec/dnet"
)

func main() {
	var read bytes.Buffer
	os.Exit(cni.Run(context.Background(), cni.Process{
		Environment: os.Getenv, Input: io.TeeReader(os.Stdin, &read), Output: os.Stdout,
		HandOver: func() error { return become(read.Bytes()) },
	}))
}

// become makes this process run the whole program, with the configuration that was read.
func become(input []byte) error {
	self, err := os.Executable()
	if err != nil {
		return cnm.E("program "+whole, cnm.Unavailable, err)
	}
	for _, in := range []string{filepath.Dir(self), folder} {
		path := filepath.Join(in, whole)
		// This one may have been installed by that name, and must not become itself over and over.
		if found, err := os.Stat(path); err == nil && !sameFile(found, self) {
			return process.Become(path, input)
		}
	}
	return cnm.E("", cnm.Unavailable, fmt.Errorf(
		"running without a daemon requires %q, which was not found in %s or %s; install it there, or set the key \"socket\" to use a daemon",
		whole, filepath.Dir(self), folder))
}

func sameFile(one os.FileInfo, other string) bool {
	info, err := os.Stat(other)
	return err == nil && os.SameFile(one, info)
}
