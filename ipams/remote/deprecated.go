package remote

import (
	"github.com/docker/libnetwork/internal/ipams/remote"
	"github.com/docker/libnetwork/internal/plugin"
)

// Type is the interface that an IPAM plugin implements.
//
// Deprecated: Use ipamapi.PluginEndpointType.
const Type = remote.Type

// IPAM is an IPAM driver that forwards requests to a plugin. Needs holds the capabilities that the plugin reports.
//
// Deprecated: Use Init.
//
//nolint:revive // each type is documented where it is defined
type (
	IPAM  = remote.IPAM
	Needs = remote.Needs
)

// New returns an IPAM driver that forwards requests to the named plugin. The plugin need not be running yet.
//
// Deprecated: Use Init, or name the plugin as a network's IPAM driver.
func New(registry *plugin.Registry, name string) *IPAM { return remote.New(registry, name) }
