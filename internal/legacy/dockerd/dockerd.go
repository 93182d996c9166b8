//go:build dockerengine

package dockerd

import (
	"context"
	"log/slog"
	"os"

	"dockertypes"

	// Link the optional DHCP and encryption features, because Docker Engine may be configured to use them.
	_ "github.com/docker/libnetwork/dhcp"
	_ "github.com/docker/libnetwork/encryption"
	"github.com/docker/libnetwork/internal/runtimes/hook"
)

// init sends this library's log output to Docker Engine's log. It also registers the setkey hook, which runs when
// Docker Engine re-executes itself to report a container's network namespace.
func init() {
	slog.SetDefault(slog.New(dockertypes.LogHandler()))
	dockertypes.OnStart(hook.SetKeyName, func() {
		os.Exit(hook.Run(context.Background(), hook.Options{Args: os.Args, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}))
	})
}
