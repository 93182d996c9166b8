package manager

import (
	"context"
	"errors"
	"net/netip"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
)

// Configure adds the cluster's store and this host's address to the configuration of an engine. Outside a cluster it changes nothing.
func (m *Manager) Configure(c *engine.Config) (err error) {
	m.mu.Lock()
	host, finder, successor := m.host, m.finder, m.successor
	m.mu.Unlock()
	held := m.held.Load() != nil
	switch {
	case host == nil:
		return nil
	case held:
		// A possible clone must not start tunnels. The engine restores its cached tunnels only if it has the address at
		// which it cached them.
		c.Address, c.Toward = successor, m.toward
	case host.Local.IsValid(): // behind NAT, no interface has the configured address
		c.Address, c.Toward = netip.Addr{}, m.toward
	case !c.Address.IsValid():
		if c.Toward = m.toward; host.Named {
			c.Address = host.Address
		}
	}
	if finder != nil && !held {
		c.Site = finder
	}
	c.Shared, err = m.openStore()
	return err
}

func (m *Manager) engine() engine.Inside { return m.Daemon.Engine().Inside() }

// toward returns the address of another host. The route to it determines this host's own address.
func (m *Manager) toward() netip.Addr {
	host, _ := m.state()
	if host == nil {
		return netip.Addr{}
	}
	if host.NAT || host.Detour {
		return host.JoinServer.Addr()
	}
	for _, at := range host.Stores {
		if at.Addr() != host.Address {
			return at.Addr()
		}
	}
	for _, former := range host.Peers { // a recovered cluster has no other member
		if former != host.Address {
			return former
		}
	}
	return host.LinkAddress() // the only member keeps its address
}

// openStore returns a new client of the cluster's store, which follows changes of the member list.
func (m *Manager) openStore() (cnm.Store, error) {
	host, access := m.credentials()
	switch {
	case host == nil:
		return nil, errOutside
	case m.held.Load() != nil:
		return heldStore{m}, nil
	}
	return m.Etcd.Open(host.ID, access, func() []string { return *m.stores.Load() })
}

// borrowStore returns the engine's already connected store client, or a new client if there is none. Reuse matters
// because on a busy host, a TLS handshake with etcd can take longer than a joining host waits.
func (m *Manager) borrowStore() (cnm.Store, error) {
	if e := m.Daemon.Engine(); e != nil && e.Context().Err() == nil && e.Inside().Config.Shared != nil {
		return borrowed{e.Inside().Config.Shared}, nil
	}
	return m.openStore()
}

// borrowed wraps a store owned by someone else, so that Close does nothing.
type borrowed struct{ cnm.Store }

func (borrowed) Close() error { return nil }

// otherStores returns the client endpoints of the etcd members on other hosts.
func otherStores(host *membership.Host) (out []string) {
	for _, at := range host.Stores {
		if at.Addr() != host.Address {
			out = append(out, at.String())
		}
	}
	return out
}

// table returns the engine's local copy of the cluster store.
func (m *Manager) table() (*store.Table, error) {
	e := m.Daemon.Engine()
	if e == nil || e.Inside().Shared == nil {
		return nil, cnm.E("", cnm.Unavailable, errors.New("the daemon is starting; try again"))
	}
	return e.Inside().Shared, nil
}

// awaitNetworks waits for the cluster's networks to reach this host, since the user's next command may need one. It
// returns false on timeout.
func (m *Manager) awaitNetworks(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, networksTimeout)
	defer cancel()
	err := m.engine().Cluster().Matched(ctx)
	if err != nil {
		m.Log.Warn("the cluster networks have not reached this host yet; they will appear automatically", "error", err)
	}
	return err == nil
}
