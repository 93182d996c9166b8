package engine

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
	"github.com/docker/libnetwork/internal/registry"
)

// StoreOptions configures the connection to a remote store. The zero value uses neither TLS nor authentication.
type StoreOptions = remotestore.Options

// SetStore selects where the records are kept. The provider "boltdb" keeps them in the file at address. The provider
// "memory" keeps them only until the process exits. Any other provider is passed to OpenStore, except that an empty one
// changes nothing.
func (c *Config) SetStore(provider, address string, options StoreOptions) (err error) {
	switch provider {
	case "":
	case "boltdb":
		c.StorePath = address
	case "memory":
		c.Store = memory.New()
	default:
		if c.Store, err = OpenStore(provider, address, options); errors.Is(err, cnm.Unsupported) {
			err = fmt.Errorf("%w; \"boltdb\" and \"memory\" need no server, and no import", err)
		}
	}
	return err
}

// SetAddress sets Address from "IP" or "IP:PORT". Anything else, such as a host name, is ignored.
func (c *Config) SetAddress(text string) {
	if address, err := netip.ParseAddrPort(text); err == nil {
		c.Address = address.Addr().Unmap()
	} else if address, err := netip.ParseAddr(text); err == nil {
		c.Address = address.Unmap()
	}
}

// OpenStore opens a remote store for Config.Shared or Config.Store, without contacting any server yet. Closing the
// engine closes the store.
//
// The provider is "etcd", "consul" or "zk". The program must import the matching package, such as stores/etcd, or else
// OpenStore returns an Unsupported error. The address has the form "HOST:PORT,HOST:PORT/PREFIX", where the key prefix
// defaults to "libnetwork".
func OpenStore(provider, address string, options StoreOptions) (Store, error) {
	open, linked := registry.Store(provider)
	if open == nil {
		return nil, cnm.E("", cnm.Unsupported, fmt.Errorf("store %q: is not linked into this program, which has %q; "+
			"import its package below github.com/docker/libnetwork/stores", provider, linked))
	}
	return open(address, options)
}
