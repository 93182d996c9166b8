package manager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// Recover implements httpserver.Membership. It restores quorum by restarting this host's etcd member as the only
// member, at the address that the host has now. If the address is unchanged, the engine keeps running meanwhile, and treats the
// restart as part of the store's outage. A host without usable etcd data recovers from its standby backup, and one whose
// member was removed gets a new member.
func (m *Manager) Recover(ctx context.Context) (out httpapi.ClusterRecovered, err error) {
	const op = "recover the cluster"
	if !m.changing.TryLock() {
		return out, cnm.Wrap(op, errChanging)
	}
	defer m.changing.Unlock()

	host, _ := m.state()
	if host == nil {
		return out, cnm.Wrap(op, m.nothingToRecoverError())
	}

	failure := m.memberFailure()
	dataUnusable := !m.hasData(host) || (failure != nil && failure.Data)
	if dataUnusable && !m.dir.Standby().Written().IsZero() { // the time is zero if there is no standby backup
		out, err = m.recoverFromStandby(ctx, host)
		return out, cnm.Wrap(op, err)
	}

	// survivor is this host's new membership. succession asks etcd to begin a new generation of the cluster's data.
	survivor, succession, err := m.checkRecovery(ctx, host)
	if err != nil {
		return out, cnm.Wrap(op, err)
	}
	if dump := m.dumpIfRemoved(ctx, host); dump != nil {
		out, err = m.recoverAfterRemoval(ctx, host, dump, succession)
		return out, cnm.Wrap(op, err)
	}
	survivor.Peers = m.Members()
	survivor.Stores = []netip.AddrPort{storeEndpoint(survivor.Address)}
	out.Dropped = slices.DeleteFunc(slices.Clone(survivor.Peers), func(a netip.Addr) bool { return a == host.Address })
	out.Written = m.dir.Data().Written()

	// restart saves the new membership and starts etcd as the only member. On failure it restores the old membership.
	var member *localMember
	restart := func(ctx context.Context) (err error) {
		m.Stop()
		if err = m.dir.Update(survivor); err == nil && !m.certifies(survivor.Address) {
			const addressChanged = true
			err = m.dir.Renew(ctx, addressChanged)
		}
		if err == nil {
			err = m.dir.Succeed(succession)
		}
		if err == nil {
			member, err = m.startServices(membership.RecoverFlag)
		}
		if err != nil {
			return errors.Join(err, m.dir.EndSuccession(), m.dir.Update(*host), m.resume())
		}
		return nil
	}

	// The engine must be reopened if it has the old address, or has no store because this host was held out of the
	// cluster.
	if m.current.Held() != nil || survivor.Address != host.Address {
		err = m.Daemon.Reopen(ctx, restart)
	} else {
		err = restart(ctx)
	}
	if err == nil {
		err = member.await(context.WithoutCancel(ctx))
	}
	if err != nil {
		return httpapi.ClusterRecovered{}, cnm.Wrap(op, err)
	}

	m.awaitStore(ctx)
	if _, joinServer := m.state(); joinServer == nil {
		out.Warning = "this host does not have the CA key: no host can join, and no certificate can be renewed"
	} else if survivor.Address != host.Address {
		out.Warning = shellcmd.Steps(fmt.Sprintf("The cluster has moved to %s, and the other hosts do not know that address. On this host, run:", survivor.Address),
			"  dnet cluster token", "Then run the printed join command on each other host.")
	}
	m.Log.Warn("recovered the cluster from this host's etcd data", "address", survivor.Address, "last change", out.Written, "former members", out.Dropped)
	return out, nil
}

// recoverFromStandby restores this host's standby backup, after the cluster's only etcd member was lost.
func (m *Manager) recoverFromStandby(ctx context.Context, host *membership.Host) (out httpapi.ClusterRecovered, err error) {
	if err := m.checkInPlace(host); err != nil {
		return out, err
	}
	succession, err := m.mayRecover(ctx, host) // succession.Above is the highest generation that any host knows
	if err != nil {
		return out, err
	}

	standby := string(m.dir.Standby())
	err = m.checkDown(ctx, host, "standby backup", "If that host's etcd data is lost, run on this host:", "  "+shellcmd.Line("dnet cluster restore", standby))
	if err != nil {
		return out, err
	}

	backup, err := m.readBackup(ctx, standby)
	if err != nil {
		return out, err
	}

	return m.recoverFromBackup(ctx, host, backup, succession, "standby backup")
}

// dumpIfRemoved returns the data of this host's etcd member if that data records the member's own removal, and otherwise
// nil. If the data cannot be read, the member itself reports why.
func (m *Manager) dumpIfRemoved(ctx context.Context, host *membership.Host) *lineage.Dump {
	ctx, cancel := context.WithTimeout(ctx, dumpTimeout)
	defer cancel()

	dump, err := m.Etcd.Dump(ctx, m.dir.Data())
	if err != nil || !slices.Contains(dump.RemovedMembers, host.MemberID) {
		return nil
	}

	return dump
}

// recoverAfterRemoval moves the records of a removed etcd member into a new one. etcd never takes a removed ID back, so
// restarting the old member as the only one would leave no voter, and etcd would panic.
func (m *Manager) recoverAfterRemoval(ctx context.Context, host *membership.Host, dump *lineage.Dump, succession lineage.Succession) (out httpapi.ClusterRecovered, err error) {
	if err := m.checkInPlace(host); err != nil {
		return out, err
	}

	err = m.checkDown(ctx, host, "data, whose etcd member was removed", "If that host's etcd data is lost, disconnect it from the network, and repeat the command.")
	if err != nil {
		return out, err
	}

	backup, err := m.dir.Backup(dump)
	if err != nil {
		return out, err
	}

	return m.recoverFromBackup(ctx, host, backup, succession, "removed etcd member")
}

// recoverFromBackup makes this host the only etcd member, with records that it has kept itself. source names them in the log.
func (m *Manager) recoverFromBackup(ctx context.Context, host *membership.Host, backup *membership.Backup, succession lineage.Succession, source string) (httpapi.ClusterRecovered, error) {
	out := httpapi.ClusterRecovered{Dropped: m.otherMembers(host), Written: backup.Taken}
	if err := m.replaceStore(ctx, host, backup, backup.Succession(succession.Above)); err != nil {
		return httpapi.ClusterRecovered{}, err
	}

	m.awaitNetworks(ctx)
	remainingHosts := len(backup.Hosts()) - 1 - len(out.Dropped) // all but this host and the lost members
	if remainingHosts > 0 {
		out.Warning = shellcmd.Steps("The remaining hosts still look for the former etcd member. On this host, run:",
			"  dnet cluster token",
			"Then run the printed join command on each of them. A worker stays a worker.")
	}
	m.Log.Warn("recovered the cluster from this host's "+source, "written", out.Written, "former members", out.Dropped)
	return out, nil
}

// otherMembers returns the addresses of the etcd members on other hosts.
func (m *Manager) otherMembers(host *membership.Host) []netip.Addr {
	return slices.DeleteFunc(m.Members(), func(a netip.Addr) bool { return a == host.Address })
}

// checkDown returns an error if the host of another etcd member still answers. That member's data is at least as new as
// this host's, which ownData names, and the member may be down only briefly, as during an upgrade. ifLost ends the advice.
func (m *Manager) checkDown(ctx context.Context, host *membership.Host, ownData string, ifLost ...string) error {
	members := m.otherMembers(host)
	for _, peer := range m.engine().Shared.Others() {
		if !slices.Contains(members, peer.Address) {
			continue
		}
		if m.engine().Agent.Table.Probe(ctx, peer.ID) || m.Answers(ctx, peer.ID, peer.Address) {
			problem := fmt.Sprintf("host %q (%s) still answers, and its etcd data may be newer than this host's %s", peer.Name, peer.Address, ownData)
			steps := []string{fmt.Sprintf("Start the daemon on %s. If it already runs, find the fault on that host with:", peer.Address), "  dnet doctor"}

			return refusal(cnm.Forbidden, problem, append(steps, ifLost...)...)
		}
	}
	return nil
}

// noDataError says what to do on a host that has neither etcd data nor a standby backup.
func (m *Manager) noDataError(host *membership.Host) error {
	var steps []string
	for _, member := range m.Members() {
		if member != host.Address {
			steps = append(steps, member.String())
		}
	}
	if len(steps) > 0 {
		steps = []string{fmt.Sprintf("On an etcd member that has survived (%s), run:", strings.Join(steps, ", ")), "  dnet cluster recover"}
	}
	if host.Worker {
		return refusal(cnm.Forbidden, "this host has no etcd data, because it is a worker", "On an administrator host that has survived, run:", "  dnet cluster recover")
	}
	steps = append(steps, "If all etcd members are lost, restore a backup on this host:", "  dnet cluster restore FILE")
	if kept := m.newestCopy(); kept != "" {
		steps = append(steps, fmt.Sprintf("Without a newer backup, restore this host's copy of the etcd data from %s:", kept.Written().Local().Format(time.DateTime)),
			"  "+shellcmd.Line("dnet cluster restore", string(kept)))
	}
	return refusal(cnm.Forbidden, "this host has no etcd data", steps...)
}

// newestCopy returns the copy of this cluster's data that was changed last, or "".
func (m *Manager) newestCopy() (newest membership.Data) {
	var at time.Time
	for _, kept := range m.dir.Copies() {
		if written := kept.Written(); m.dir.SameCluster(kept) && written.After(at) {
			newest, at = kept, written
		}
	}
	return newest
}

// checkRecovery checks that this host can recover the cluster, and returns its record with the addresses that it has now.
// A host that only might be a clone may recover, because the operator has said that no other member is left. A host that
// is known to be a clone may not.
func (m *Manager) checkRecovery(ctx context.Context, host *membership.Host) (is membership.Host, succession lineage.Succession, err error) {
	m.mu.Lock()
	superseded := m.successor.IsValid()
	m.mu.Unlock()
	if held := m.current.Held(); isDamage(held) || errors.As(held, new(cloneError)) || (held != nil && superseded) {
		return is, succession, whyHeld(m.current)
	}
	if !m.hasData(host) {
		return is, succession, m.noDataError(host)
	}
	if is, err = m.atPresentAddress(ctx, *host); err != nil {
		return is, succession, err
	}
	if succession, err = m.mayRecover(ctx, host); err != nil {
		return is, succession, err
	}
	if failure := m.memberFailure(); failure != nil && failure.Data {
		return is, succession, refusal(cnm.Forbidden, fmt.Sprintf("this host's etcd member cannot run with its data: %v", failure.Err),
			"On another etcd member, or on the other administrator host of two, run:", "  dnet cluster recover",
			"If there is no such host, restore a backup on this host:", "  dnet cluster restore FILE")
	}
	return is, succession, nil
}

// atPresentAddress returns a host's record with the address that it has now, if it has lost its old one.
func (m *Manager) atPresentAddress(ctx context.Context, host membership.Host) (membership.Host, error) {
	if membership.IsLocal(m.Network, host.LinkAddress()) {
		return host, nil
	}
	own := m.engine().Self().Address
	if !membership.IsLocal(m.Network, own) {
		own = m.engine().Address(ctx)
	}
	if host.Translated() { // only its private address is known to have changed
		host.Local = cmp.Or(own, host.Local)
		return host, nil
	}
	old := host.Address
	host.Address, host.Named = cmp.Or(m.Address, own), m.Address.IsValid()
	host.JoinServer = netip.AddrPortFrom(host.Address, membership.JoinPort)
	if !membership.IsLocal(m.Network, host.Address) {
		return host, cnm.E("", cnm.Invalid, fmt.Errorf("this host does not have its cluster address %s, and the new one is not known; "+
			"set it in the daemon's configuration, or give the host its old address back", old))
	}
	if _, err := m.dir.Authority(); err != nil {
		return host, cnm.E("", cnm.Forbidden, fmt.Errorf("this host does not have its cluster address %s, nor the CA key to certify another; "+
			"give it that address back, or use another member", old))
	}
	return host, cmp.Or(membership.CheckAddress(host.Address), m.checkPorts(host.Address))
}

// certifies reports whether this host's certificate is for the given address.
func (m *Manager) certifies(address netip.Addr) bool {
	certificate, err := m.dir.Certificate()
	return err == nil && certificate.VerifyHostname(address.String()) == nil
}

// hasData reports whether this host is a voting member whose write-ahead log exists.
func (m *Manager) hasData(host *membership.Host) bool {
	return host.Member && m.dir.HasLog() && slices.Contains(host.Stores, storeEndpoint(host.Address))
}
