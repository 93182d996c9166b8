// Command dnet is the CLI for container networks. It is a client of the daemon, dnetd.
//
// Scripts call it often, so it links only what starts within a few milliseconds. `dnet daemon`, `dnet -d` and `dnet config check` exec
// dnetd, and dnet-compose reads and deploys Compose projects, and runs the commands for an ssh:// address.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/docker/libnetwork/cmd/dnet/internal/handover"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/version"
	"github.com/docker/libnetwork/internal/kernel/rootless"
)

func main() {
	if err := rootless.Enter(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "dnet:", err)
		os.Exit(1)
	}
	daemon := handover.Daemon{Args: os.Args[1:]}
	os.Exit(command.Run(context.Background(), command.Options{
		Args: os.Args[1:], Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		Getenv: os.Getenv, Version: version.Version(),
		Daemon: daemon, Plugin: daemon, Compose: daemon, Deployer: daemon, SSH: daemon, Projects: daemon,
	}))
}
