// Package zookeeper registers ZooKeeper as a store that several hosts can share. Import it for its side effect:
//
//	import _ "github.com/docker/libnetwork/stores/zookeeper"
package zookeeper

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
	"github.com/docker/libnetwork/internal/datastore/zookeeper"
	"github.com/docker/libnetwork/internal/registry"
)

func init() {
	registry.AddStore("zk", func(address string, options remotestore.Options) (cnm.Store, error) {
		return zookeeper.Open(address, options)
	})
}
