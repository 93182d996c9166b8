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

// StoreOptions say how to reach the servers of a store. Zero is a plain connection without login.
type StoreOptions = remotestore.Options

// SetStore says where the records are: "boltdb" is a file at the address, "memory" ends with the process, and
// others are as for OpenStore. An empty provider changes nothing.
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

// SetAddress reads Address from text that may have a port behind it, as addresses of nodes have. A name changes
// nothing.
func (c *Config) SetAddress(text string) {
	if address, err := netip.ParseAddrPort(text); err == nil {
		c.Address = address.Addr().Unmap()
	} else if address, err := netip.ParseAddr(text); err == nil {
		c.Address = address.Unmap()
	}
}

// OpenStore opens a store on servers, for Config.Shared or Config.Store; closing the engine closes it.
// The provider is "etcd", "consul" or "zk". The program must import its package below stores, or the
// error is Unsupported. An address is "HOST:PORT,HOST:PORT/PREFIX", where the prefix starts all keys;
// without one that is "libnetwork". No server is asked yet.
func OpenStore(provider, address string, options StoreOptions) (Store, error) {
	open, linked := registry.Store(provider)
	if open == nil {
		return nil, cnm.E("", cnm.Unsupported, fmt.Errorf("store %q: is not linked into this program, which has %q; "+
			"import its package below github.com/docker/libnetwork/stores", provider, linked))
	}
	return open(address, options)
}
