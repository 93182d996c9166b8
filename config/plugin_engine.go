//go:build dockerengine

package config

import "dockertypes"

// Aliases of Docker's types for node and plugin discovery.
type (
	Watcher      = dockertypes.Watcher
	Entries      = dockertypes.Entries
	Entry        = dockertypes.Entry
	PluginGetter = dockertypes.PluginGetter
	Plugin       = dockertypes.Plugin
	PluginClient = dockertypes.PluginClient
)
