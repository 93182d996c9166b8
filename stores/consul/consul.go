// Package consul registers Consul as a store that several hosts can share. Import it for its side effect:
//
//	import _ "github.com/docker/libnetwork/stores/consul"
package consul

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/consul"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
	"github.com/docker/libnetwork/internal/registry"
)

func init() {
	registry.AddStore("consul", func(address string, options remotestore.Options) (cnm.Store, error) {
		return consul.Open(address, options)
	})
}
