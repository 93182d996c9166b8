package manager

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// Leave implements httpserver.Membership. It removes this host's etcd member, cluster networks and records, then
// deletes its credentials. With force, it leaves even if the cluster is unreachable or needs this host. It keeps a copy of
// its etcd data, unless the cluster is known to have all changes in it.
func (m *Manager) Leave(ctx context.Context, force bool) (httpapi.ClusterLeft, error) {
	if force {
		return m.leave(ctx, true, func() error { return nil })
	}
	return m.leave(ctx, false, func() error { return m.engine().Cluster().MayLeave() })
}

// DisconnectAndLeave implements httpserver.Membership. It is like Leave without force, except that it disconnects this
// host's containers from the cluster's networks instead of refusing.
func (m *Manager) DisconnectAndLeave(ctx context.Context) (httpapi.ClusterLeft, error) {
	return m.leave(ctx, false, func() error {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		return m.engine().Agent.AwaitHeir(ctx)
	})
}

// leave takes this host out of its cluster: it removes the host's etcd member, cluster networks, records and
// credentials. It first calls check. If check or the removal of the member fails, the host stays unless force is set.
func (m *Manager) leave(ctx context.Context, force bool, check func() error) (out httpapi.ClusterLeft, err error) {
	const op = "leave the cluster"
	if !m.changing.TryLock() {
		return out, cnm.Wrap(op, errChanging)
	}
	defer m.changing.Unlock()
	host, _ := m.state()
	if host == nil {
		return out, cnm.Wrap(op, errOutside)
	}

	onlyMember := false
	if err = check(); err == nil {
		onlyMember, err = m.retireMember(ctx)
	}
	if err != nil && !force {
		return out, cnm.Wrap(op, m.adviseLeaving(ctx, err, onlyMember))
	}

	var successor *heir
	if onlyMember {
		successor = m.findHeir(ctx)
	}
	out.Ended = onlyMember && successor == nil // no standby host can continue the cluster

	var staying *lineage.Content // the data that stays in the cluster; nil if it is not known
	clusterRemains := err == nil && !onlyMember
	if clusterRemains && (host.Member || m.keepsData()) {
		staying, _ = m.clusterContent(ctx)
	}
	if err := m.engine().Cluster().Leave(ctx); err != nil {
		return out, cnm.Wrap(op, err)
	}

	closed := m.describeClosedContainers()

	// While the engine is closed, delete the membership. Keep only the etcd data that the cluster may lack.
	var copies []membership.Data
	err = m.Daemon.Reopen(ctx, func(ctx context.Context) error {
		if !onlyMember { // otherwise the store stops with this host
			out.Warning = m.deleteRecords(ctx, host)
		}

		// Stop etcd, and move its data and the standby backup out of the membership directory. On failure, restart it.
		m.Stop()
		if _, err := m.setAside(); err != nil {
			return errors.Join(err, m.resume())
		}
		if _, err := m.dir.SetStandbyAside(); err != nil {
			return errors.Join(err, m.resume())
		}

		copies = m.discardSpareCopies(ctx, staying)
		return errors.Join(m.StopRelay(), m.dir.Remove())
	})
	out.Warning = strings.TrimSpace(shellcmd.Steps(append(closed, m.adviseAfterLeaving(successor, copies, out.Warning))...))
	if err != nil {
		return out, cnm.Wrap(op, err)
	}

	m.Log.Info("left the cluster", "ended", out.Ended)
	return out, nil
}

// describeClosedContainers returns a sentence about each container that leaving the cluster has closed.
func (m *Manager) describeClosedContainers() (lines []string) {
	v := m.engine().View()
	for _, sb := range v.Sandboxes() {
		if sb.Closed.Any() {
			lines = append(lines, cnm.DescribeClosure(v, sb))
		}
	}
	slices.Sort(lines)
	return lines
}

// keepsData reports whether this host has etcd data, a copy or a standby backup.
func (m *Manager) keepsData() bool {
	return m.dir.HasLog() || len(m.dir.Copies()) > 0 || !m.dir.Standby().Written().IsZero()
}

// retireMember removes this host's etcd member, if it has one, before the host leaves. If that member is the cluster's
// only one, it stays and onlyMember is true. It is then an error if other hosts still use the member.
func (m *Manager) retireMember(ctx context.Context) (onlyMember bool, err error) {
	// A host that is held out of the cluster may be a clone. The listed member would then belong to its original.
	if m.current.Held() != nil {
		return false, whyHeld(m.current)
	}
	host, access := m.current.Credentials()
	if !host.Member {
		return false, nil
	}

	client, err := members.Open(host, access)
	if err != nil {
		return false, err
	}
	defer client.Close()
	if onlyMember, err = client.Alone(ctx, host.Address); err != nil {
		return len(host.Stores) < 2, err // etcd cannot tell, so go by the last known member list
	}

	if !onlyMember {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		// The engine uses this host's own member, and loses the store for a moment when that member is removed.
		if err := m.engine().Agent.TransferServices(ctx); err != nil {
			return false, err
		}
		return false, client.Retire(ctx, host.Address)
	}

	if table, err := m.table(); err == nil {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		_ = table.Sync(ctx) // only the advice depends on it, which must not name a host that has just left
	}
	hosts, err := m.engine().Cluster().Hosts(ctx)
	if len(hosts) > 1 {
		err = cnm.E("", cnm.Forbidden, fmt.Errorf("the cluster store runs on this host, and %d others use it: leaving would destroy the cluster; have them leave first", len(hosts)-1))
	}
	return true, err
}

// deleteRecords deletes this host's records from the cluster store. On failure it returns a warning that tells the user
// how to delete them from another host.
func (m *Manager) deleteRecords(ctx context.Context, host *membership.Host) (warning string) {
	remove := shellcmd.Line("dnet cluster rm", engine.ShortID(host.ID))
	if isDamage(m.current.Held()) {
		return "this host's credentials are damaged, so nothing was removed from the cluster; run on another host: " + remove
	} else if m.current.Held() != nil {
		return "this host may be a clone, so nothing was removed from the cluster; if it is the original, run on another host: " + remove
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	endpoints := otherStores(host) // prefer other hosts' etcd members, since this host's own may have been removed
	if len(endpoints) == 0 {
		endpoints = m.current.Endpoints()
	}
	_, access := m.current.Credentials()
	store, err := m.Etcd.Open(host.ID, access, func() []string { return endpoints })
	if err == nil {
		err = errors.Join(engine.ForgetHost(ctx, store, host.ID), store.Close())
	}
	if err == nil || errors.Is(err, cnm.Forbidden) { // a host that was removed has no records
		return ""
	}
	m.Log.Warn("cannot remove this host's records from the cluster store", "error", err)
	return "the cluster store does not answer, and keeps this host's names and addresses; to free them, run on another host: " + remove
}

// Expel implements httpserver.Membership. It removes the host at the given address from the cluster. It first removes
// that host's etcd member, and then calls the remove callback to delete the host's records. Without the first step, the
// member would keep receiving every write for a few seconds, until the etcd leader dropped it.
func (m *Manager) Expel(ctx context.Context, address netip.Addr, remove func(context.Context) error) error {
	op := "remove host at " + address.String()
	host, access := m.current.Credentials()
	if host != nil && host.Worker {
		return cnm.E(op, cnm.Forbidden, errWorker)
	}

	if host == nil || !address.IsValid() || address == host.Address {
		// There is no other host's etcd member to remove.
		return remove(ctx)
	}
	isOnlyMember := len(host.Stores) == 1 && host.Stores[0] == storeEndpoint(address)
	if isOnlyMember {
		return cnm.Wrap(op, onlyMemberError())
	}

	client, err := members.Open(host, access)
	if err != nil {
		return err
	}
	defer client.Close()
	removeMember := func() error {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		return client.Retire(ctx, address)
	}

	if err := removeMember(); err != nil {
		return cnm.E(op, cnm.Unavailable, fmt.Errorf("without it, the cluster would lose quorum: start the etcd members that are down, or remove them first: %w", err))
	}
	if err := remove(ctx); err != nil {
		return err
	}
	return removeMember() // again, because the etcd leader may have re-added the member in the meantime
}
