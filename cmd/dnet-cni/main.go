// Command dnet-cni is a CNI plugin: see package cni. Container runtimes start it.
package main

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"

	"github.com/docker/libnetwork/internal/runtimes/cni"
	"github.com/docker/libnetwork/internal/runtimes/cni/daemonless"
)

// garbageLimit is from how much memory on, in bytes, there is garbage collection.
const garbageLimit = 256 << 20

func main() {
	os.Exit(cni.Run(context.Background(), cni.Process{
		Environment: os.Getenv, Input: os.Stdin, Output: os.Stdout,
		OpenEngine: open, CheckKernel: daemonless.CheckKernel,
	}))
}

func open(ctx context.Context, o cni.EngineOptions) (cni.Engine, error) {
	// The process lives for some milliseconds, in which it waits for the kernel: workers of
	// the garbage collector, and a second processor, would take longer to start than they
	// save.
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(garbageLimit)
	runtime.GOMAXPROCS(1)
	return daemonless.Open(ctx, o)
}
