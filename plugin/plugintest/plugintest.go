// Package plugintest is a scripted plugin for tests.
//
// Deprecated: Serve an http.Handler on a Unix socket.
package plugintest

import (
	"testing"

	"github.com/docker/libnetwork/internal/plugin/plugintest"
)

// Plugin is a fake plugin for tests. It records each request as a Call, and passes the Call to a Handler.
//
//nolint:revive // each type is documented where it is defined
type (
	Call    = plugintest.Call
	Handler = plugintest.Handler
	Plugin  = plugintest.Plugin
)

// New returns a plugin that does not listen yet.
func New(t testing.TB, name string, implements ...string) *Plugin {
	t.Helper()
	return plugintest.New(t, name, implements...)
}

// Start returns a plugin that listens until the test ends.
func Start(t testing.TB, name string, implements ...string) *Plugin {
	t.Helper()
	return plugintest.Start(t, name, implements...)
}
