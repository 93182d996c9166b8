package manager

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"os"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cnm"
)

// Create implements httpserver.Membership. It starts a new cluster on this host, or restores one from a backup, and
// returns a join token.
func (m *Manager) Create(ctx context.Context, asked httpapi.ClusterCreate) (out httpapi.ClusterInvitation, err error) {
	const op = "create a cluster"
	const defaultLifetime, forWorkers = 0, false // of the join token

	if !m.changing.TryLock() {
		return out, cnm.Wrap(op, errChanging)
	}
	defer m.changing.Unlock()
	if asked.Force && asked.Backup == "" {
		return out, cnm.E(op, cnm.Invalid, errors.New("force: applies only to a backup"))
	}

	// A host that is already in a cluster restores the backup in place.
	if host, _ := m.state(); host != nil && asked.Backup != "" {
		if err := m.restoreHere(ctx, host, asked); err != nil {
			return out, cnm.Wrap("restore the cluster", err)
		}
		m.awaitNetworks(ctx)
		return m.Invite(ctx, defaultLifetime, forWorkers)
	}

	if err := m.checkOutside(); err != nil {
		return out, cnm.Wrap(op, err)
	}
	host, err := m.firstHost(ctx, asked)
	if err != nil {
		return out, cnm.Wrap(op, err)
	}

	var backup *membership.Backup
	if asked.Backup != "" {
		if backup, err = m.backupToRestore(ctx, asked); err != nil {
			return out, cnm.Wrap(op, err)
		}
	}

	if err := m.bootstrap(ctx, host, backup); err != nil && backup != nil {
		return out, cnm.Wrap("restore the cluster", err)
	} else if err != nil {
		return out, cnm.Wrap(op, err)
	}
	m.Log.Info("created a cluster", "address", host.Address)
	if err := m.Daemon.Reopen(ctx, nil); err != nil {
		return out, cnm.Wrap(op, err)
	}

	// The backup may list another host at this address, such as the machine that this one replaces. Remove that host.
	if backup != nil && m.awaitNetworks(ctx) {
		if err := m.claimAddress(ctx); err != nil {
			m.Log.Warn("cannot remove the host whose address this one has taken; retrying", "error", err)
		}
	}

	out, err = m.Invite(ctx, defaultLifetime, forWorkers)
	if host.Translated() {
		out.Warning = fmt.Sprintf("%s is on no interface of this host; other hosts can join only if NAT forwards it here", host.Address)
	}
	return out, err
}

// checkOutside returns an error if this host is already in a cluster or uses an external store.
func (m *Manager) checkOutside() error {
	if m.ExternalStore != "" {
		return cnm.E("", cnm.Forbidden, fmt.Errorf("this host shares the store %s, which the daemon's configuration or --cluster-store names; remove it there, and restart the daemon", m.ExternalStore))
	}
	if host, _ := m.state(); host != nil {
		if m.mayBeLastSurvivor() {
			return cnm.E("", cnm.Exists, errors.New("this host is in a cluster already; "+survivorAdvice))
		}
		return cnm.E("", cnm.Exists, errors.New("this host is in a cluster already; to leave it, run: dnet cluster leave"))
	}

	// A membership that was there when the daemon started counts as a cluster above, even if it is damaged.
	if _, err := m.dir.Load(); !errors.Is(err, cnm.NotFound) {
		return cnm.E("", cnm.Exists, errors.New("this host's data directory has a cluster membership that was not there when the daemon started, as when it is mounted late; restart the daemon"))
	}
	return nil
}

// firstHost returns the addresses of a new cluster's first host, and checks that etcd can run there.
func (m *Manager) firstHost(ctx context.Context, asked httpapi.ClusterCreate) (host membership.Host, err error) {
	address, err := m.chosenAddress(ctx, asked.Address, asked.AddressName)
	if err != nil {
		return host, err
	}
	own := m.engine().Address(ctx)
	host = membership.Host{Address: cmp.Or(address, own), Named: address.IsValid()}
	if !membership.IsLocal(m.Network, host.Address) {
		host.Local = own
	}
	if host.Translated() && membership.IsOnLink(m.Network, host.Address) {
		return host, cnm.E("", cnm.Invalid, fmt.Errorf("address %s belongs to another machine on this host's subnet; the address must be this host's, or its public one", host.Address))
	}
	if !host.Address.IsValid() {
		return host, cnm.E("", cnm.Invalid, errors.New("this host has no default route to detect its address from; set the address that other hosts reach it at with --address"))
	}
	return host, cmp.Or(m.Etcd.Installed(), membership.CheckAddress(host.Address), m.checkPorts(host.ListenAddress()))
}

// checkPorts returns an error if one of the cluster's TCP ports cannot be bound at an address.
func (m *Manager) checkPorts(address netip.Addr) error {
	for _, port := range []uint16{membership.JoinPort, membership.StorePort, membership.PeerPort} {
		at := netip.AddrPortFrom(address, port).String()
		listener, err := m.Network.Listen("tcp", at)
		if err != nil {
			return cnm.E("listen at "+at, cnm.Exists, fmt.Errorf("%w: the address must be this host's, and the port free", err))
		}
		_ = listener.Close()
	}
	return nil
}

// bootstrap creates the CA and the first etcd member, restoring them from backup if it is not nil. It leaves nothing
// behind if it fails, or once the daemon has restarted if it is killed.
func (m *Manager) bootstrap(ctx context.Context, host membership.Host, backup *membership.Backup) error {
	authority, err := ca.New()
	if backup != nil {
		authority, err = ca.Load(backup.Authority, backup.AuthorityKey)
	}
	if err != nil {
		return err
	}
	host.ID, host.Name, host.Member, host.StoreToken = m.engine().ID(), m.hostName(), true, rand.Text()
	host.JoinServer, host.Stores = netip.AddrPortFrom(host.Address, membership.JoinPort), []netip.AddrPort{storeEndpoint(host.Address)}
	host.Alone = backup == nil
	request, key, err := ca.Request()
	if err != nil {
		return err
	}
	credentials := membership.Credentials{Key: key}
	if credentials.Certificate, err = authority.Issue(request, ca.Host{ID: host.ID, Address: host.Address}); err != nil {
		return err
	}
	if credentials.Authority, credentials.AuthorityKey, err = authority.PEM(); err != nil {
		return err
	}
	if err := m.dir.BeginCluster(host, credentials); err != nil {
		return err
	}
	var succession lineage.Succession
	if backup != nil { // asking needs the certificate that has just been issued
		succession, err = m.mayRestore(ctx, &host, backup)
	}
	if err == nil {
		err = m.startEmpty(ctx, backup, succession)
	}
	if err != nil {
		m.Stop()
		return errors.Join(err, m.dir.Remove())
	}
	return nil
}

// startEmpty starts an etcd member without data. It then writes the records of the backup, if there is one, and this
// host's admission record. Only then does the membership survive a restart.
func (m *Manager) startEmpty(ctx context.Context, backup *membership.Backup, succession lineage.Succession) error {
	if backup != nil {
		if err := m.dir.Succeed(succession); err != nil {
			return err
		}
	}
	member, err := m.startServices()
	if err == nil {
		err = member.await(ctx)
	}
	if err != nil {
		return err
	}
	store, err := m.openStore()
	if err != nil {
		return err
	}
	if backup != nil {
		err = backup.Restore(ctx, store)
	}
	if err == nil {
		err = m.admitSelf(ctx, store)
	}
	if err = errors.Join(err, store.Close()); err != nil {
		return err
	}
	return m.dir.Commit()
}

// admitSelf writes the admission record of the only etcd member's host, in place of any that collide with it.
func (m *Manager) admitSelf(ctx context.Context, store cnm.Store) error {
	certificate, err := os.ReadFile(m.dir.CertificateFile())
	if err != nil {
		return cnm.E("certificate of this host", cnm.Forbidden, err)
	}
	return membership.Admit(ctx, store, certificate, m.hostName(), true)
}
