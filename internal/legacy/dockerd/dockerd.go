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

// Send the library's log output to the engine's log, and register the setkey hook: the engine re-executes itself to
// report a container's namespace.
func init() {
	slog.SetDefault(slog.New(dockertypes.LogHandler()))
	dockertypes.OnStart(hook.SetKeyName, func() {
		os.Exit(hook.Run(context.Background(), hook.Options{Args: os.Args, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}))
	})
}
