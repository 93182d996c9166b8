// Command dnet-cni-client is a small CNI plugin for hosts that run the daemon. It accepts the configurations of dnet-cni, and starts
// in less than half the time because it links no engine. It execs dnet-cni for a configuration that names no daemon, and for
// attachments that were created without one.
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

// whole is the name of the full plugin. It is looked up beside this binary, and then in folder, where packages install it.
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

// become execs dnet-cni and passes it the configuration that has already been read.
func become(input []byte) error {
	self, err := os.Executable()
	if err != nil {
		return cnm.E("program "+whole, cnm.Unavailable, err)
	}
	for _, in := range []string{filepath.Dir(self), folder} {
		path := filepath.Join(in, whole)
		// This binary may be installed under that name, and must not exec itself in a loop.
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
