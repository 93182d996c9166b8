// Package zookeeper is a store in ZooKeeper.
//
// Deprecated: Use engine.OpenStore with the provider "zk", and a blank import of stores/zookeeper.
package zookeeper

import (
	"github.com/docker/libnetwork/datastore/internal/remote"
	"github.com/docker/libnetwork/internal/datastore/zookeeper"
)

// DefaultPort is used for servers without a port.
const DefaultPort = zookeeper.DefaultPort

// Options configure Open.
type Options = remote.Options

// Open returns the store at "HOST:PORT,HOST:PORT/PREFIX". It does not connect yet.
func Open(address string, options Options) (*remote.Store, error) {
	return remote.Open(zookeeper.Open, address, options)
}
