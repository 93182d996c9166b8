package manager

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
	"github.com/docker/libnetwork/internal/util/intervals"
)

const (
	// exitsToReplace is how many times in a row the etcd member must fail on its data before it is replaced.
	exitsToReplace = 3
	// replacePause is the least time between two replacements, in case the fault was not in the data.
	replacePause = 10 * time.Minute
)

// repairFiles repairs the files of the membership directory, and logs each damage once. It returns the damage that
// keeps this host out of the cluster, if any. The caller does not hold mu.
func (m *Manager) repairFiles() error {
	found := m.dir.Repair()
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, known := range m.damage { // an operator or another host may have replaced it
		m.damage[i].Repaired = known.Repaired || (membership.FatalDamage(found) == nil && indexOfFile(found, known.File) < 0)
	}
	for _, d := range found {
		i := indexOfFile(m.damage, d.File)
		switch {
		case d.Repaired:
			m.Log.Warn("a file of the cluster membership was damaged, and has been repaired", "file", d.File, "cause", d.Cause)
		case i < 0 || m.damage[i].Repaired:
			m.Log.Error("a file of the cluster membership is damaged", "error", d)
		}
		if i < 0 {
			m.damage = append(m.damage, d)
		} else {
			m.damage[i] = d
		}
	}
	return membership.FatalDamage(found)
}

func indexOfFile(all []membership.Damage, file string) int {
	return slices.IndexFunc(all, func(d membership.Damage) bool { return d.File == file })
}

// damagedFiles returns the files that are damaged now, or have been damaged since the daemon started.
func (m *Manager) damagedFiles() []membership.Damage {
	out := m.dir.Inspect()
	whole := membership.FatalDamage(out) == nil
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range m.damage {
		if i := indexOfFile(out, d.File); i < 0 {
			d.Repaired = d.Repaired || whole
			out = append(out, d)
		} else if !d.Repaired {
			out[i].Fatal = out[i].Fatal || d.Fatal // only a repair finds out that the copy cannot be written back
		}
	}
	return out
}

// isDamage reports whether a host is kept out of the cluster by a damaged file, and not as a possible clone.
func isDamage(held error) bool { return errors.As(held, new(membership.Damage)) }

// holdDamaged makes this host work from its last view, as without quorum, until its files are whole again.
func (m *Manager) holdDamaged(why error) {
	host := m.dir.Salvage()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.current.SetHeld(why)
	m.current.SetHost(host)
	m.finder = nil
	if m.dir.Key() != nil && len(host.Stores) > 0 {
		m.finder, _ = m.newFinder(host) // nil after an error, which leaves only the direct paths
	}
	m.stops = append(m.stops, background(context.Background(), func(ctx context.Context) {
		for backoff.Sleep(ctx, intervals.Get().Members) == nil && !m.resumeIfRepaired(ctx) {
		}
	}))
}

// resumeIfRepaired ends the hold of holdDamaged if the files allow it, and reports whether it has.
func (m *Manager) resumeIfRepaired(ctx context.Context) bool {
	if why := m.repairFiles(); why != nil {
		m.current.SetHeld(why)
		return false
	}
	if !m.changing.TryLock() {
		return false
	}
	defer m.changing.Unlock()
	err := m.Daemon.Reopen(ctx, func(context.Context) error {
		m.current.SetHeld(nil)
		err := m.resume()
		m.current.SetHeld(cmp.Or(err, m.current.Held()))
		return err
	})
	if err != nil && ctx.Err() == nil {
		m.Log.Error("cannot resume the cluster membership; restart the daemon", "error", err)
	}
	return true
}

// replaceFailingMember removes this host's etcd member from the cluster if it keeps failing on its data or was dismissed,
// and the others have quorum without it. As after any removal, syncMember then sets the data aside, and the leader adds
// a learner.
func (r *reconciler) replaceFailingMember(ctx context.Context, all []members.Member) error {
	member, failure := r.localMember(), r.memberFailure()
	if member == nil || failure == nil || !failure.Data {
		return nil
	}
	paused := !r.replaced.IsZero() && time.Since(r.replaced) < replacePause
	if !failure.Dismissed && (member.dataExits.Load() < exitsToReplace || paused) {
		return nil
	}
	host, access := r.current.Credentials()
	i := slices.IndexFunc(all, func(member members.Member) bool { return member.Address == host.Address })
	if i < 0 || !members.Dispensable(ctx, all, host.Address, access) {
		return nil
	}
	if err := r.dir.Update(*host); err != nil { // a disk that takes no writes would not take new data either
		return err
	}
	if err := r.client.Remove(ctx, all[i].ID); err != nil {
		return cnm.Wrap("replace this host's etcd member", err)
	}
	r.Log.Warn("this host's etcd member cannot run with its data, and the others have quorum; it is replaced", "error", failure.Err)
	r.wait = intervals.Get().MembersChanging
	if !failure.Dismissed {
		r.replaced = time.Now()
	}
	return nil
}
