//go:build !dockerengine

package config

import "net"

// Watcher reports the nodes of a cluster. With the build tag dockerengine, Watcher and this package's plugin types are
// aliases of Docker's own types.
type Watcher interface {
	// Watch returns two channels. The first delivers the complete list of nodes whenever it changes, and the second
	// delivers errors. Watching ends when stopCh is closed.
	Watch(stopCh <-chan struct{}) (<-chan Entries, <-chan error)
}

// Entries is a list of nodes.
type Entries []*Entry

// Entry is the address of a cluster node.
type Entry struct {
	Host string
	Port string
}

// String returns the form host:port, with IPv6 in brackets.
func (e *Entry) String() string { return net.JoinHostPort(e.Host, e.Port) }

// PluginGetter finds plugins.
type PluginGetter interface {
	// Get returns the named plugin with the given capability, such as "NetworkDriver". mode adjusts its reference
	// count: 1 increments it, -1 decrements it, and 0 leaves it unchanged.
	Get(name, capability string, mode int) (Plugin, error)
	// GetAllByCap returns all plugins with the capability.
	GetAllByCap(capability string) ([]Plugin, error)
	// Handle registers callback to be called for each current and future plugin with the capability.
	Handle(capability string, callback func(name string, client PluginClient))
}

// Plugin is a plugin returned by a PluginGetter.
type Plugin interface {
	Name() string
	// BasePath returns the prefix for paths that the plugin reports; empty for plugins that share the host's file
	// system.
	BasePath() string
	// IsV1 reports whether the plugin is a legacy (v1) plugin, which is discovered by its socket. It is false for a
	// plugin that was installed through Docker.
	IsV1() bool
	Client() PluginClient
}

// PluginClient talks to a plugin.
type PluginClient interface {
	// Call sends args as JSON to a method, such as "NetworkDriver.Join", and reads
	// the answer into ret.
	Call(serviceMethod string, args interface{}, ret interface{}) error
}
