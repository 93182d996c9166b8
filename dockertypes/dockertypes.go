// Package dockertypes has those types of Docker Engine that its interface to the library is made of, and its way to start
// itself again as another program. Only builds with the tag dockerengine import it: see docs/library/docker-engine.md.
package dockertypes

import (
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/pkg/discovery"
	"github.com/docker/docker/pkg/plugingetter"
	"github.com/docker/docker/pkg/plugins"
	"github.com/docker/docker/pkg/reexec"
)

// For package cluster.
type (
	NetworkingConfig   = network.NetworkingConfig
	EndpointSettings   = network.EndpointSettings
	EndpointIPAMConfig = network.EndpointIPAMConfig
)

// For package config.
type (
	Watcher      = discovery.Watcher
	Entries      = discovery.Entries
	Entry        = discovery.Entry
	PluginGetter = plugingetter.PluginGetter
	Plugin       = plugingetter.CompatPlugin
	PluginClient = *plugins.Client
)

// OnStart has the engine call main, and end, where it is started under a name.
func OnStart(name string, main func()) { reexec.Register(name, main) }
