package manager

import (
	"context"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// Configure adds the cluster's store and this host's address to the configuration of an engine. Outside a cluster it changes nothing.
func (m *Manager) Configure(c *engine.Config) (err error) {
	m.mu.Lock()
	host, finder, successor := m.current.Host(), m.finder, m.successor
	m.mu.Unlock()
	if host == nil {
		return nil
	}
	c.Earlier.ID = host.ID
	why := m.current.Held()
	held := why != nil && (!isDamage(why) || !membership.IsLocal(m.Network, host.LinkAddress()))
	switch {
	case held:
		// This host may be a clone, so it must not start tunnels. The engine would restore its cached tunnels if it
		// were configured with the host's old address, so do not use that address.
		c.Address, c.Toward = successor, m.current.Toward
	case host.Local.IsValid(): // behind NAT, the configured address is on no local interface, so detect the address instead
		c.Address, c.Toward = netip.Addr{}, m.current.Toward
	case !c.Address.IsValid():
		c.Toward = m.current.Toward
		if host.Named {
			c.Address = host.Address
		}
	}
	if finder != nil && !held {
		c.Site = finder
	}
	c.Shared, err = m.openStore()
	return err
}

// otherStores returns the client endpoints of the etcd members on other hosts.
func otherStores(host *membership.Host) (out []string) {
	for _, at := range host.Stores {
		if at.Addr() != host.Address {
			out = append(out, at.String())
		}
	}
	return out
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

// awaitHostRecord waits until the store has this host's record, since the user's next command may run on another host and
// look for it. After a timeout, the engine still writes the record by itself.
func (m *Manager) awaitHostRecord(ctx context.Context) {
	if table, err := m.table(); err == nil {
		_ = table.AwaitPublished(ctx) // the table logs a failure, and retries
	}
}

// awaitStore waits until the engine has noticed the end of the store's outage, so that the user's next command finds quorum.
// After a timeout, the engine still reconnects by itself.
func (m *Manager) awaitStore(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, networksTimeout)
	defer cancel()
	for pause := (backoff.Backoff{First: 50 * time.Millisecond, Max: 250 * time.Millisecond}); ; {
		if table, err := m.table(); (err == nil && !table.Failing()) || pause.Wait(ctx) != nil {
			return
		}
	}
}
