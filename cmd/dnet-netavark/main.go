// Command dnet-netavark is the plugin of netavark by which containers of podman are in networks of the
// daemon. It is installed as dnet, the name of the driver: podman network create --driver dnet.
package main

import (
	"context"
	"os"

	"github.com/docker/libnetwork/cmd/internal/version"
	"github.com/docker/libnetwork/internal/runtimes/cni"
)

func main() {
	os.Exit(cni.RunNetavark(context.Background(), cni.NetavarkCall{
		Arguments: os.Args[1:], Environment: os.Getenv, Input: os.Stdin, Output: os.Stdout, Version: version.Version(),
	}))
}
