//go:build dockerengine

package dockerd

import (
	"context"
	"log/slog"
	"os"

	"dockertypes"

	// An engine may be told to use any of them.
	_ "github.com/docker/libnetwork/dhcp"
	_ "github.com/docker/libnetwork/encryption"
	"github.com/docker/libnetwork/internal/runtimes/hook"
)

// What the library logs belongs into the engine's log, and the engine names itself as the hook that tells it of a container's
// namespace.
func init() {
	slog.SetDefault(slog.New(dockertypes.LogHandler()))
	dockertypes.OnStart(hook.SetKeyName, func() {
		os.Exit(hook.Run(context.Background(), hook.Options{Args: os.Args, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}))
	})
}
