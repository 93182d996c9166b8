package manager

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
	"github.com/docker/libnetwork/internal/util/intervals"
)

const (
	// declarationDelay is how long the standby backup waits after a network, service, policy or host has changed. One
	// command often makes several changes, which then share a write.
	declarationDelay = 200 * time.Millisecond
	// containerDelay is how long the backup waits after a container has changed. It can be longer, because hosts
	// publish their containers again after a recovery.
	containerDelay = 5 * time.Second
	// maxStandbyRetry is the longest pause after a failure to update the standby backup.
	maxStandbyRetry = 30 * time.Second
)

// standbyKeeper keeps this host's standby backup up to date while the cluster depends on one other host's etcd member.
type standbyKeeper struct {
	*Manager
	// saved is the content of the backup on disk, or nil if it has not been read yet.
	saved *lineage.Content
	retry backoff.Backoff
	// refusedSince is when the etcd member began to refuse the CA key, or the zero time.
	refusedSince time.Time
	// demands carries the requests to update the backup at once. Each is the channel for the result.
	demands chan chan<- error
}

// keepStandby creates, updates and removes the standby backup until ctx is done.
func (m *Manager) keepStandby(ctx context.Context) {
	k := &standbyKeeper{Manager: m, retry: backoff.Backoff{First: time.Second, Max: maxStandbyRetry}, demands: make(chan chan<- error)}
	defer m.standbyErr.Store(nil)
	for {
		pause := intervals.Get().MembersChanging
		if err := k.round(ctx); !k.isRecentRefusal(err) && err != nil && ctx.Err() == nil {
			if before := m.standbyErr.Swap(&err); before == nil {
				m.Log.Warn("cannot update this host's standby backup; retrying", "error", err)
			}
			pause = k.retry.Next()
		}
		if backoff.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// isRecentRefusal records the result of a round, and reports whether the etcd member has only just begun to refuse the CA key.
// That is no fault yet: a member refuses once etcd grows, and this host learns of the growth from its next member list.
func (k *standbyKeeper) isRecentRefusal(err error) bool {
	if !errors.Is(err, membership.ErrKeyRefused) {
		k.refusedSince = time.Time{}
		return false
	}

	if k.refusedSince.IsZero() {
		k.refusedSince = time.Now()
	}
	return time.Since(k.refusedSince) < 2*intervals.Get().Members
}

// round follows the cluster's changes for as long as this host needs the backup. Otherwise it removes a leftover backup.
func (k *standbyKeeper) round(ctx context.Context) error {
	table, err := k.table()
	if err != nil || !table.Synced() || table.Failing() || k.engine().Context().Err() != nil {
		return nil //nolint:nilerr // there is nothing to read yet, and doctor reports the outage itself
	}
	k.answerStandbyRequests(table) // each new engine has its own table
	host := k.current.Host()
	switch {
	case k.needsStandby(host):
		return k.follow(ctx)
	case len(host.Learners) > 0 && !isOnlyVoter(host): // the cluster is growing, and does not tolerate a failure yet
		return nil
	}
	k.standbyErr.Store(nil)
	if k.dir.Standby().Written().IsZero() {
		return nil
	}
	current, err := k.clusterContent(ctx)
	if err == nil {
		err = k.setAsideIfNewer(current)
	}
	if err != nil {
		return err
	}
	k.saved = nil
	return k.dir.Standby().Discard()
}

func isOnlyVoter(host *membership.Host) bool {
	return slices.Equal(host.Stores, storeEndpoints(host.Address))
}

// needsStandby reports whether this host should keep a standby backup. Even a voting etcd member keeps one if fewer than three
// administrator hosts are left, because the leader is about to shrink etcd to one member.
func (m *Manager) needsStandby(host *membership.Host) bool {
	switch {
	case host.Worker || host.NAT || isOnlyVoter(host):
		return false
	case len(host.Stores) == 1:
		return host.Member || len(host.Learners) == 0
	}
	table, err := m.table()
	return host.Member && err == nil && table.Synced() && len(table.Administrators())+1 < members.Enough
}

// follow updates the backup after each change. It returns nil when the backup is no longer needed, or the engine closes.
func (k *standbyKeeper) follow(ctx context.Context) error {
	e := k.engine()
	watcher, can := e.Config.Shared.(cnm.Watcher)
	if !can {
		return nil
	}
	var group sync.WaitGroup
	defer group.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(e.Context(), cancel)()
	delays := make(chan time.Duration)
	for _, prefix := range []string{record.Networks, record.Endpoints, cluster.Admissions} {
		group.Go(func() { watchChanges(ctx, watcher, prefix, delays) })
	}
	recheck := time.NewTicker(intervals.Get().Members)
	defer recheck.Stop()
	var due time.Time
	var write <-chan time.Time // nil while the backup is up to date
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-recheck.C:
			if !k.needsStandby(k.current.Host()) {
				return nil
			}
			if write == nil && k.dir.Standby().Written().IsZero() { // someone has deleted it
				due, write = time.Now(), time.After(0)
			}
		case delay := <-delays:
			if at := time.Now().Add(delay); write == nil || at.Before(due) {
				due, write = at, time.After(delay)
			}
		case result := <-k.demands:
			err := k.save(ctx)
			result <- err
			if err != nil && ctx.Err() == nil {
				return err
			}
		case <-write:
			write = nil
			if err := k.save(ctx); err != nil && ctx.Err() == nil {
				return err
			}
		}
	}
}

// watchChanges watches the keys under prefix. For each batch of changes, it sends the time for which the update of the standby backup may
// be delayed.
func watchChanges(ctx context.Context, watcher cnm.Watcher, prefix string, delays chan<- time.Duration) {
	services, first := make(map[string]bool), true
	for changes, err := range watcher.Watch(ctx, prefix) {
		if err != nil || (len(changes) == 0 && !first) {
			continue
		}
		delay := containerDelay
		if first || prefix != record.Endpoints {
			delay = declarationDelay
		}
		first = false
		for _, change := range changes {
			is := isService(change.Value)
			if is || services[change.Key] {
				delay = declarationDelay
			}
			delete(services, change.Key)
			if is {
				services[change.Key] = true
			}
		}
		select {
		case delays <- delay:
		case <-ctx.Done():
			return
		}
	}
}

// isService reports whether a record is the endpoint of a service.
func isService(value []byte) bool {
	if !bytes.Contains(value, []byte(`"service"`)) { // this spares decoding most containers
		return false
	}
	p, err := record.Decode[cluster.RemoteEndpoint](value)
	return err != nil || p.Service
}

func (k *standbyKeeper) save(ctx context.Context) error {
	dump, err := k.dumpCluster(ctx, "")
	if err != nil {
		return err
	}
	current := dump.Content()
	if err := errors.Join(k.setAsideIfNewer(current), ctx.Err()); err != nil {
		return err
	}
	if err := k.dir.SaveStandby(ctx, dump); err != nil {
		return err
	}
	k.saved = current
	k.standbyErr.Store(nil)
	k.retry.Reset()
	return nil
}

// setAsideIfNewer moves the standby backup to the copies directory if it has changes that the cluster lacks, so that they are not
// overwritten. That happens when the only etcd member is reverted to a snapshot, or an older backup is restored.
func (k *standbyKeeper) setAsideIfNewer(current *lineage.Content) error {
	standby := k.dir.Standby()
	if k.saved == nil {
		dump, err := standby.SavedDump()
		if errors.Is(err, cnm.Invalid) || (dump == nil && err == nil) { // a damaged backup is simply replaced
			return nil
		} else if err != nil {
			return err
		}
		k.saved = dump.Content()
	}
	if len(current.Lacks(k.saved, standby.Written(), true)) == 0 {
		return nil
	}
	kept, err := k.dir.SetStandbyAside()
	if err == nil {
		k.saved = nil
		k.Log.Warn("this host's standby backup has changes that the cluster lacks, and is set aside", "copy", string(kept))
	}
	return err
}

// standbyHealth returns the state of the standby backup, or nil if this host needs none.
func (m *Manager) standbyHealth(host *membership.Host) *membership.Standby {
	if !m.needsStandby(host) {
		return nil
	}
	out := &membership.Standby{Written: m.dir.Standby().Written()}
	if err := m.standbyErr.Load(); err != nil {
		out.Err = *err
	}
	return out
}
