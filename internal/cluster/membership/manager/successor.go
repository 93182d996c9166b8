package manager

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/engine"
)

// claimAddress corrects the records after the only etcd member has come to a new address or a new machine. It writes
// this host's admission if that is missing or has another address. It also removes the host that had this address
// before. It writes nothing if the records are correct.
func (m *Manager) claimAddress(ctx context.Context) error {
	m.claiming.Lock()
	defer m.claiming.Unlock()
	host := m.current.Host()
	if _, err := m.table(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	e := m.engine()
	hosts, err := e.Cluster().Hosts(ctx)
	if err != nil {
		return err
	}
	admitted, err := membership.Admissions(ctx, e.Config.Shared)
	if err == nil && admitted[host.ID].Address != host.Address {
		if err = m.admitSelf(ctx, e.Config.Shared); err == nil {
			admitted, err = membership.Admissions(ctx, e.Config.Shared)
		}
	}
	if err != nil {
		return err
	}
	for _, h := range hosts {
		if _, is := admitted[h.ID]; is || h.Address != host.Address || h.ID == e.ID() {
			continue
		}
		if err := m.removeHost(ctx, h.ID); err != nil {
			return err
		}
		m.Log.Warn("removed the host whose address this one has taken", "host", h.Name, "id", engine.ShortID(h.ID))
	}
	return nil
}

// removeHost forcibly removes a host whose address another machine has taken.
func (c *clusterClient) removeHost(ctx context.Context, id string) error {
	if _, err := c.table(); err != nil { // the engine is not open yet
		return err
	}

	// RemoveHost gives the host's services to this host, which needs their networks for that.
	cluster := c.engine().Cluster()
	if err := cluster.Matched(ctx); err != nil {
		return err
	}

	hosts, err := cluster.Hosts(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(hosts, func(h engine.ClusterHost) bool { return h.ID == id })
	if i < 0 {
		return nil // it has been removed already
	}

	const force = true
	return cluster.RemoveHost(ctx, hosts[i], force)
}
