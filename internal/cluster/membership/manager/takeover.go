package manager

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// This file has the checks before a recovery or a restore, which both displace all other etcd members.

// quorumTimeout is how long all members must lack quorum before it counts as lost. It is longer than several elections.
const quorumTimeout = 10 * time.Second

// mayRecover returns an error if an up-to-date etcd member still has quorum. A member that was reverted to an older membership than
// host.Known does not count, so it cannot block the recovery of newer data.
func (m *Manager) mayRecover(ctx context.Context, host *membership.Host) (lineage.Succession, error) {
	var except []netip.Addr
	if host.Loopback && !membership.IsLocal(m.Network, host.LinkAddress()) { // its member works, but must move
		except = append(except, host.Address)
	}

	above, quorum, err := m.takeOver(ctx, host, host.Known, host.Stores, m.administrators(), except...)
	if err == nil && quorum.IsValid() {
		err = refusal(cnm.Forbidden, "the cluster has quorum, so it needs no recovery", "To remove a host that is lost, run:", "  dnet cluster rm HOST")
	}
	return lineage.Succession{Above: above}, err
}

// mayRestore checks that no other host of the backup's cluster has an etcd member with quorum, whatever its data.
func (m *Manager) mayRestore(ctx context.Context, host *membership.Host, backup *membership.Backup) (lineage.Succession, error) {
	hosts := slices.Concat(backup.Administrators(), m.administrators())
	stores := slices.Clone(host.Stores)
	for _, at := range hosts {
		stores = append(stores, storeEndpoint(at))
	}
	above, quorum, err := m.takeOver(ctx, host, lineage.Known{}, stores, hosts, host.Address)
	if quorum.IsValid() {
		err = refusal(cnm.Forbidden, fmt.Sprintf("the cluster has quorum at %s, and its data is newer than a backup", quorum),
			fmt.Sprintf("If this host was reinstalled, it only needs to join again. On %s, run:", quorum),
			"  dnet cluster rm OLD-ENTRY-OF-THIS-HOST",
			"  dnet cluster token",
			"Then run the printed join command on this host.",
			"To go back to the backup on purpose, first stop the daemons of the other etcd members. On each, run:",
			"  systemctl stop dnet.socket dnet.service",
			"Then repeat the restore, and start both units again on those hosts.")
	}
	return backup.Succession(above), err
}

// administrators returns the addresses of the other administrator hosts in the last view, if there is one.
func (m *Manager) administrators() []netip.Addr {
	if table, err := m.table(); err == nil {
		return slices.DeleteFunc(table.Administrators(), func(at netip.Addr) bool { return !at.IsValid() }) // behind NAT
	}
	return nil
}

// takeOver surveys the cluster before a recovery or restore. It returns the highest generation that the given hosts know, and the address
// of an etcd member that has quorum and is a successor of known. The address is zero if none is found within quorumTimeout. It asks the
// members in stores and the members that the hosts report, skipping the addresses in except. The error is Forbidden if the member with
// quorum does not admit this host.
func (m *Manager) takeOver(ctx context.Context, host *membership.Host, known lineage.Known, stores []netip.AddrPort, hosts []netip.Addr, except ...netip.Addr) (generation uint64, quorum netip.Addr, err error) {
	switch {
	case host.Worker:
		return 0, quorum, cnm.E("", cnm.Forbidden, errWorker)
	case host.NAT:
		return 0, quorum, cnm.E("", cnm.Invalid, errors.New("this host is behind NAT, and cannot be an etcd member; use a host that the others can reach"))
	}
	if err := m.Etcd.Installed(); err != nil {
		return 0, quorum, err
	}
	access, err := m.dir.Access(host)
	if err != nil {
		return 0, quorum, err
	}
	end, generation := time.Now().Add(quorumTimeout), host.Known.Generation.Number
	for _, at := range stores {
		hosts = append(hosts, at.Addr())
	}
	for _, standing := range m.standings(ctx, hosts) {
		generation, stores = max(generation, standing.Known.Generation.Number), slices.Concat(stores, standing.Stores)
	}
	stores = slices.DeleteFunc(slices.Clone(stores), func(at netip.AddrPort) bool {
		return at.Port() != membership.StorePort || slices.Contains(except, at.Addr())
	})
	slices.SortFunc(stores, netip.AddrPort.Compare)
	for stores = slices.Compact(stores); len(stores) > 0; {
		if quorum, err = members.Quorum(ctx, stores, access.Knowing(known)); quorum.IsValid() || time.Now().After(end) {
			break
		}
		if err := backoff.Sleep(ctx, time.Second); err != nil {
			return 0, quorum, cnm.E("", cnm.Timeout, err)
		}
	}
	return generation, quorum, err
}

// standings asks each host for its Standing. A host that does not answer has an empty one.
func (m *Manager) standings(ctx context.Context, hosts []netip.Addr) []membership.Standing {
	hosts = slices.Compact(slices.SortedFunc(slices.Values(hosts), netip.Addr.Compare))
	out := make([]membership.Standing, len(hosts))
	var group sync.WaitGroup
	for i, at := range hosts {
		group.Go(func() { out[i], _ = m.dir.AskStanding(ctx, at.String()) }) // empty after an error
	}
	group.Wait()
	return out
}
