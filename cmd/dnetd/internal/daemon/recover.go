package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/cnm"
)

// quorumTime is how long no member may have quorum before it counts as lost. It outlasts several elections.
const quorumTime = 10 * time.Second

var errWorker = errors.New("this host is a worker; do this on an administrator host")

// Recover implements httpserver.Membership. The engine stays open: to it, the store is down for a while longer.
func (p *part) Recover(ctx context.Context) (out httpapi.ClusterRecovered, err error) {
	const op = "recover the cluster"
	if !p.changing.TryLock() {
		return out, cnm.Wrap(op, errChanging)
	}
	defer p.changing.Unlock()
	host, door := p.state()
	if host == nil {
		return out, cnm.Wrap(op, errOutside)
	}
	if !p.hasData(host) {
		return out, cnm.E(op, cnm.Forbidden, fmt.Errorf("this host has no etcd data; run it on a surviving member (of %v), or use: dnet cluster restore", p.Keepers()))
	}
	if err := p.mayTakeOver(ctx, host); err != nil {
		return out, cnm.Wrap(op, err)
	}
	alone := *host
	alone.Peers, alone.Stores = p.Keepers(), []netip.AddrPort{netip.AddrPortFrom(host.Address, membership.StorePort)}
	p.end()
	if err := p.folder.Update(alone); err != nil {
		_, again := p.begin()
		return out, cnm.Wrap(op, errors.Join(err, again))
	}
	store, err := p.begin(membership.RecoverFlag)
	if err == nil {
		err = store.await(context.WithoutCancel(ctx))
	}
	if err != nil {
		return out, cnm.Wrap(op, err)
	}
	out.Dropped = slices.DeleteFunc(slices.Clone(alone.Peers), func(a netip.Addr) bool { return a == host.Address })
	if door == nil {
		out.Warning = "this host does not have the CA key: no host can join, and no certificate can be renewed"
	}
	p.daemon.log.Warn("recovered the cluster from this host's etcd data", "former members", out.Dropped)
	return out, nil
}

// hasData reports whether this host is a voting member whose write-ahead log exists.
func (p *part) hasData(host *membership.Host) bool {
	log, _ := os.ReadDir(filepath.Join(p.folder.Store(), "member", "wal"))
	return host.Member && len(log) > 0 && slices.Contains(host.Stores, netip.AddrPortFrom(host.Address, membership.StorePort))
}

// mayTakeOver returns an error unless the cluster has lost quorum, and this host can be its only etcd member.
func (p *part) mayTakeOver(ctx context.Context, host *membership.Host) error {
	switch {
	case host.Worker:
		return cnm.E("", cnm.Forbidden, errWorker)
	case p.held.Load() != nil:
		return p.whyHeld()
	case host.NAT:
		return cnm.E("", cnm.Invalid, errors.New("this host is behind NAT, and cannot be an etcd member; use a host that the others can reach"))
	case !host.Translated() && !membership.IsLocal(host.Address):
		return cnm.E("", cnm.Invalid, fmt.Errorf("this host does not have its cluster address %s; give it that address back", host.Address))
	}
	if _, err := findStore(); err != nil {
		return err
	}
	_, access := p.credentials()
	for end := time.Now().Add(quorumTime); time.Now().Before(end); {
		quorum, err := members.Quorum(ctx, host.Stores, access)
		if err != nil {
			return err
		}
		if quorum {
			return cnm.E("", cnm.Forbidden, errors.New("the cluster has quorum; remove hosts that are lost with: dnet cluster rm"))
		}
		select {
		case <-ctx.Done():
			return cnm.E("", cnm.Timeout, context.Cause(ctx))
		case <-time.After(time.Second):
		}
	}
	return nil
}

// restoreHere restores a backup on a host of the same cluster, which keeps its identity and its containers.
func (p *part) restoreHere(ctx context.Context, host *membership.Host, asked httpapi.ClusterCreate) error {
	backup, err := membership.ReadBackup(asked.Backup)
	if err == nil {
		err = p.folder.Owns(backup)
	}
	address := asked.Address.Unmap()
	if err == nil && asked.AddressName != "" {
		address, err = p.address(ctx, asked.Address, asked.AddressName)
	}
	switch {
	case err != nil:
		return err
	case address.IsValid() && address != host.Address:
		return cnm.E("", cnm.Invalid, fmt.Errorf("this host is in the cluster at %s, and keeps that address; omit --address", host.Address))
	case p.hasData(host):
		return cnm.E("", cnm.Exists, errors.New("this host has etcd data, which is newer than a backup; if quorum is lost, use: dnet cluster recover"))
	}
	if err := p.mayTakeOver(ctx, host); err != nil {
		return err
	}
	// The engine is closed meanwhile: it would take the empty store for one whose networks were deleted.
	return p.daemon.replace(ctx, func(ctx context.Context) error {
		p.end()
		err := p.startRestored(ctx, host, backup)
		if err == nil {
			return nil
		}
		p.end()
		if undo := p.folder.Tidy(); undo != nil {
			return errors.Join(err, undo)
		}
		_, again := p.begin()
		return errors.Join(err, again)
	})
}

func (p *part) startRestored(ctx context.Context, host *membership.Host, backup *membership.Backup) error {
	if err := p.folder.BeginRestore(*host, backup); err != nil {
		return err
	}
	store, err := p.begin()
	if err != nil {
		return err
	}
	if err := store.await(ctx); err != nil {
		return err
	}
	if err := p.fill(ctx, backup); err != nil {
		return err
	}
	return p.folder.EndRestore()
}
