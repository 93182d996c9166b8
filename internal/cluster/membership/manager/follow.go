package manager

import (
	"context"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/util/backoff"
	"github.com/docker/libnetwork/internal/util/intervals"
)

// A member learns from its peers that the cluster was recovered without it. The only member of a cluster has no peers and
// always has quorum, so it asks the other administrator hosts instead.

// seekRecovery looks for an administrator host that has recovered or restored the cluster while this host was its only
// voting member. It sends that host's address to found, and runs until ctx is done.
func (m *Manager) seekRecovery(ctx context.Context, found chan<- netip.Addr) {
	for {
		pause := intervals.Get().Members
		if _, err := m.table(); err != nil {
			pause = intervals.Get().MembersChanging
		} else if at := m.recoveredAt(ctx); at.IsValid() {
			select {
			case found <- at:
			case <-ctx.Done():
			}
		}
		if backoff.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// recoveredAt returns the address of an administrator host whose etcd member has quorum and a higher generation, and
// still admits this host. It returns the zero Addr if there is none, or if this host is not the only voting member.
func (m *Manager) recoveredAt(ctx context.Context) netip.Addr {
	host, access := m.current.Credentials()
	if !isOnlyVoter(host) || host.MemberID == 0 { // a new member has yet to learn its own generation
		return netip.Addr{}
	}
	others := m.administrators()
	for at, report := range askMembers(ctx, others[:min(len(others), maxSuspects)], access, lineage.Question{Known: host.Known, Confirm: true}) {
		if !report.Quorum || !report.Successor || report.History.Generation.Number <= host.Known.Generation.Number {
			continue
		}
		if quorum, err := members.Quorum(ctx, storeEndpoints(at), access); quorum.IsValid() && err == nil {
			return at
		}
	}
	return netip.Addr{}
}

// followRecovery makes this host use the etcd member that seekRecovery has found. The next round reads the member list
// there, and so sets this host's etcd data aside.
func (r *reconciler) followRecovery(at netip.Addr) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	is := *r.current.Host()
	if !isOnlyVoter(&is) {
		return nil
	}
	is.Stores = storeEndpoints(at)
	is.Learners = slices.DeleteFunc(slices.Clone(is.Learners), func(learner netip.Addr) bool { return learner == at })
	if err := r.dir.Update(is); err != nil {
		return err
	}
	r.Log.Warn("another host has recovered the cluster without this host's etcd member, and this host now follows it", "member", at)
	r.client.Use(is.Stores)
	r.current.SetHost(&is)
	return nil
}

// storeEndpoints returns the value of [membership.Host.Stores] for a cluster whose only member is at the given address.
func storeEndpoints(member netip.Addr) []netip.AddrPort {
	return []netip.AddrPort{netip.AddrPortFrom(member, membership.StorePort)}
}
