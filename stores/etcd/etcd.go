// Package etcd registers etcd as a store that several hosts can share. Import it for its side effect:
//
//	import _ "github.com/docker/libnetwork/stores/etcd"
package etcd

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/etcd"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
	"github.com/docker/libnetwork/internal/registry"
)

func init() {
	registry.AddStore("etcd", func(address string, options remotestore.Options) (cnm.Store, error) {
		return etcd.Open(address, options)
	})
}
