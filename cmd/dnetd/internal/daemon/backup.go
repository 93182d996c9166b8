package daemon

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
)

// Backup implements httpserver.Membership.
func (p *part) Backup(ctx context.Context, to io.Writer) error {
	_, door, err := p.doorkeeper()
	if err != nil {
		return cnm.Wrap("back up the cluster", err)
	}
	store, err := p.openStore()
	if err != nil {
		return err
	}
	return errors.Join(door.Backup(ctx, store, to), store.Close())
}

// fill writes the first records of a store that has just begun: those of a backup, if there is one, and that this host is in.
func (p *part) fill(ctx context.Context, backup *membership.Backup) error {
	certificate, err := os.ReadFile(p.folder.CertificateFile())
	if err != nil {
		return cnm.E("certificate of this host", cnm.Forbidden, err)
	}
	store, err := p.openStore()
	if err != nil {
		return err
	}
	if backup != nil {
		err = backup.Restore(ctx, store)
	}
	if err == nil {
		err = membership.Admit(ctx, store, certificate, hostName(), true)
	}
	return errors.Join(err, store.Close())
}
