package manager

import (
	"errors"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

// clusterClient gives access to etcd and to the engine's copy of the cluster store. The manager and its join server
// share one, so the join server needs no reference to the manager.
type clusterClient struct {
	daemon  Daemon
	etcd    Etcd
	current *membership.Current
	// serviceMask is Options.ServiceMask.
	serviceMask uint32
}

// openStore returns a new client for the cluster store. The client updates its etcd endpoints when the etcd membership
// changes.
func (c *clusterClient) openStore() (cnm.Store, error) {
	host, access := c.current.Credentials()
	switch {
	case host == nil:
		return nil, errOutside
	case c.current.Held() != nil:
		return heldStore{c.current}, nil //nolint:nilerr // that store returns the error for every request
	}
	return c.etcd.Open(host.ID, access, c.current.Endpoints)
}

// borrowStore returns the engine's store client, which is already connected. If the engine has none, borrowStore opens
// a new client. Reusing the connection avoids a TLS handshake with etcd, which on a busy host can outlast the timeout
// of a host that is joining the cluster.
func (c *clusterClient) borrowStore() (cnm.Store, error) {
	if e := c.daemon.Engine(); e != nil && e.Context().Err() == nil && e.Config.Shared != nil {
		return borrowed{e.Config.Shared}, nil
	}
	return c.openStore()
}

// borrowed wraps a store owned by someone else, so that Close does nothing.
type borrowed struct{ cnm.Store }

func (borrowed) Close() error { return nil }

// table returns the engine's local copy of the cluster store.
func (c *clusterClient) table() (*store.Table, error) {
	e := c.daemon.Engine()
	if e == nil || e.Shared == nil {
		return nil, cnm.E("", cnm.Unavailable, errors.New("the daemon is starting; try again"))
	}
	return e.Shared, nil
}

func (c *clusterClient) engine() *engine.Engine { return c.daemon.Engine() }
