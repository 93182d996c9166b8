// Package consul is a store in Consul.
//
// Deprecated: Use engine.OpenStore with the provider "consul", and a blank import of stores/consul.
package consul

import (
	"github.com/docker/libnetwork/datastore/internal/remote"
	"github.com/docker/libnetwork/internal/datastore/consul"
)

// DefaultPort is used for servers without a port.
const DefaultPort = consul.DefaultPort

// Options configure Open.
type Options = remote.Options

// Open returns the store at "HOST:PORT,HOST:PORT/PREFIX". It does not connect yet.
func Open(address string, options Options) (*remote.Store, error) {
	return remote.Open(consul.Open, address, options)
}
