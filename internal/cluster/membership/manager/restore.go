package manager

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cnm"
)

// readBackup reads a backup file, or a directory of etcd data that has been set aside.
func (m *Manager) readBackup(ctx context.Context, path string) (*membership.Backup, error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return membership.ReadBackup(path)
	}
	data := membership.Data(path)
	if data.Written().IsZero() {
		return nil, cnm.E(fmt.Sprintf("backup %q", path), cnm.Invalid, errors.New(`is a directory without etcd data; want a file written by "dnet cluster backup", or a copy that "dnet doctor" names`))
	}
	dump, err := m.dumpData(ctx, data)
	if err != nil {
		return nil, err
	}
	return data.Backup(dump)
}

// backupToRestore reads the backup that a request names. A forced restore also goes back to the backup's policies.
func (m *Manager) backupToRestore(ctx context.Context, asked httpapi.ClusterCreate) (*membership.Backup, error) {
	backup, err := m.readBackup(ctx, asked.Backup)
	if err == nil && asked.Force {
		backup.OverridePolicies()
	}
	return backup, err
}

// restoreHere restores a backup on this host, which must already belong to the cluster that the backup was taken from.
// The host keeps its identity and its containers.
func (m *Manager) restoreHere(ctx context.Context, host *membership.Host, asked httpapi.ClusterCreate) error {
	backup, err := m.backupToRestore(ctx, asked)
	if err == nil {
		err = m.dir.Owns(backup)
	}
	address := asked.Address.Unmap()
	if err == nil && asked.AddressName != "" {
		address, err = m.chosenAddress(ctx, asked.Address, asked.AddressName)
	}

	failure := m.memberFailure()
	dataDamaged := failure != nil && failure.Data
	switch {
	case err != nil:
		return err
	case address.IsValid() && address != host.Address:
		return cnm.E("", cnm.Invalid, fmt.Errorf("this host is in the cluster at %s, and keeps that address; omit --address", host.Address))
	case m.hasData(host) && !dataDamaged && !asked.Force:
		return refusal(cnm.Exists, "this host has etcd data, which is newer than a backup",
			"If the cluster has lost quorum, run on this host:", "  dnet cluster recover",
			"To go back to the backup on purpose, stop the daemons of the other etcd members, and add --force.")
	}

	if err := m.checkInPlace(host); err != nil {
		return err
	}
	succession, err := m.mayRestore(ctx, host, backup)
	if err != nil {
		return err
	}
	return m.replaceStore(ctx, host, backup, succession)
}

// checkInPlace returns an error unless this host can run the restored etcd member at its cluster address.
func (m *Manager) checkInPlace(host *membership.Host) error {
	if m.current.Held() != nil {
		return whyHeld(m.current)
	}
	if !host.Local.IsValid() && !membership.IsLocal(m.Network, host.Address) {
		return cnm.E("", cnm.Invalid, fmt.Errorf("this host does not have its cluster address %s; give it that address back", host.Address))
	}
	return nil
}

// replaceStore makes this host the only etcd member, with the records of a backup. It undoes that if it fails.
func (m *Manager) replaceStore(ctx context.Context, host *membership.Host, backup *membership.Backup, succession lineage.Succession) error {
	// Close the engine during the restore, or it would see the empty store and delete its networks.
	return m.Daemon.Reopen(ctx, func(ctx context.Context) error {
		m.Stop()
		err := m.dir.BeginRestore(*host, backup)
		if err == nil {
			err = m.startEmpty(ctx, backup, succession)
		}
		if err == nil {
			return nil
		}
		m.Stop()
		if undo := m.dir.Tidy(); undo != nil {
			return errors.Join(err, undo)
		}
		_, again := m.startServices()
		return errors.Join(err, again)
	})
}
