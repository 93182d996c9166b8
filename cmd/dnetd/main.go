// Command dnetd is the daemon behind dnet. `dnet daemon` and `dnet config check` exec it with their arguments. Without a subcommand it
// runs the daemon.
package main

import (
	"context"
	"io"
	"os"
	"strconv"

	"github.com/docker/libnetwork/cmd/dnetd/internal/daemon"
	"github.com/docker/libnetwork/cmd/dnetd/internal/plugin"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/settings"
	"github.com/docker/libnetwork/cmd/internal/version"
	_ "github.com/docker/libnetwork/dhcp"
	_ "github.com/docker/libnetwork/encryption"
	_ "github.com/docker/libnetwork/gossip"
	"github.com/docker/libnetwork/internal/kernel/lowmem"
	_ "github.com/docker/libnetwork/stores/consul"
	_ "github.com/docker/libnetwork/stores/etcd"
	_ "github.com/docker/libnetwork/stores/zookeeper"
)

func main() {
	os.Exit(command.RunDaemon(context.Background(), command.Options{
		Args: os.Args[1:], Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		Getenv: os.Getenv, Version: version.Version(), Daemon: background{}, Plugin: enginePlugin{},
	}))
}

// stayResponsive keeps the daemon responsive when the host runs out of memory. Under systemd, it leaves the OOM score to the
// unit.
func stayResponsive() {
	lowmem.Lock()
	if os.Getenv("SYSTEMD_EXEC_PID") != strconv.Itoa(os.Getpid()) {
		lowmem.Protect()
	}
}

// background implements command.Daemon by running the daemon in this process.
type background struct{}

func (background) Run(ctx context.Context, flags settings.Flags) error {
	stayResponsive()
	return daemon.Run(ctx, daemon.Options{Flags: flags, Version: version.Version()})
}

// enginePlugin implements command.Plugin by running the Docker plugin in this process.
type enginePlugin struct{}

func (enginePlugin) Serve(ctx context.Context, flags settings.Plugin) error {
	stayResponsive()
	return plugin.Run(ctx, plugin.Options{Plugin: flags, Version: version.Version()})
}

func (background) Check(path string, out io.Writer) error {
	return daemon.Check(daemon.Options{}, path, out)
}
