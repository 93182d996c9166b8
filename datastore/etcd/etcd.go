// Package etcd is a store in etcd.
//
// Deprecated: Use engine.OpenStore with the provider "etcd", and a blank import of stores/etcd.
package etcd

import (
	"github.com/docker/libnetwork/datastore/internal/remote"
	"github.com/docker/libnetwork/internal/datastore/etcd"
)

// DefaultPort is used for servers without a port.
const DefaultPort = etcd.DefaultPort

// Options configure Open.
type Options = remote.Options

// Store implements cnm.Store and cnm.Watcher.
type Store = remote.Store

// Open returns the store at "HOST:PORT,HOST:PORT/PREFIX". It does not connect yet.
func Open(address string, options Options) (*Store, error) {
	return remote.Open(etcd.Open, address, options)
}
