package manager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

const (
	// startTimeout is how long a new etcd member may take to answer.
	startTimeout = time.Minute
	// A member that exits is restarted after a pause that grows from firstRestart to maxRestart. The pause is reset
	// once a member has run for stableTime.
	firstRestart = 500 * time.Millisecond
	maxRestart   = 30 * time.Second
	stableTime   = time.Minute
	// settleTime is how long a restarted member must run before it no longer counts as failing. Without quorum it would
	// never answer.
	settleTime = 10 * time.Second
	// memberRoom is the free space that etcd needs to create or to repair its log, in bytes: two segments, and a little
	// for the database.
	memberRoom = 136 << 20
)

// Etcd runs and connects to the cluster's etcd. Tests replace it with one in memory.
type Etcd interface {
	// Installed returns an error if this host cannot run an etcd member.
	Installed() error
	// Run runs the etcd member configured in dir, until the member exits or ctx is done. It calls the ready callback
	// once the member answers requests. The error is Unavailable if the member could not be started, or was killed.
	Run(ctx context.Context, dir membership.Directory, flags []string, ready func()) error
	// Dump reads the data of a member that does not run or has no quorum, and does not change it.
	Dump(ctx context.Context, data membership.Data) (*lineage.Dump, error)
	// Open returns an etcd client for the given host. The endpoints function returns the current members, as host:port.
	Open(hostID string, access membership.Access, endpoints func() []string) (cnm.Store, error)
}

// storeEndpoint returns the client endpoint of the etcd member on a host.
func storeEndpoint(host netip.Addr) netip.AddrPort {
	return netip.AddrPortFrom(host, membership.StorePort)
}

// localMember is the etcd member that this host keeps running.
type localMember struct {
	stop func()
	// started receives nil when the member first answers, or the error if it exits before that.
	started chan error
	// failure describes its last exit. It is nil once the member answers, or has run for settleTime.
	failure atomic.Pointer[membership.MemberFailure]
	// dataExits counts the member's consecutive exits that were caused by its data.
	dataExits atomic.Int64
	// ready is true while the member answers.
	ready atomic.Bool
}

// startMember runs the etcd member, and restarts it whenever it exits. The flags apply to its first run only.
func (m *Manager) startMember(flags ...string) *localMember {
	member := &localMember{started: make(chan error, 1)}
	report := func(err error) {
		select {
		case member.started <- err:
		default: // only the first result is reported
		}
	}
	member.stop = background(context.Background(), func(ctx context.Context) {
		exits := 0
		for retry := (backoff.Backoff{First: firstRestart, Max: maxRestart}); ; flags = nil {
			start := time.Now()
			settled := time.AfterFunc(settleTime, func() { member.failure.Store(nil) })
			failure := m.runMember(ctx, flags, func() {
				m.dir.Data().HasQuorum()
				member.failure.Store(nil)
				member.ready.Store(true)
				report(nil)
				m.Log.Info("the etcd member is ready")
			})
			settled.Stop()
			member.ready.Store(false)
			if ctx.Err() != nil {
				return
			}
			report(cnm.E("run the cluster store on this host", cnm.Unavailable, failure.Err))
			if time.Since(start) > stableTime {
				retry.Reset()
				exits = 0
			}
			if exits == 0 || !failure.Data {
				member.dataExits.Store(0)
			}
			if failure.Data {
				member.dataExits.Add(1)
			}
			exits++
			failure.Exits = exits
			member.failure.Store(failure)
			pause := retry.Next()
			m.Log.Error("the etcd member has exited; restarting it", "error", failure.Err, "in", pause)
			if backoff.Sleep(ctx, pause) != nil {
				return
			}
		}
	})
	return member
}

// runMember runs the etcd member once, and returns why it has ended.
func (m *Manager) runMember(ctx context.Context, flags []string, ready func()) *membership.MemberFailure {
	host, err := m.dir.Load()
	if err != nil {
		return &membership.MemberFailure{Err: err}
	}
	out := &membership.MemberFailure{Voter: slices.Contains(host.Stores, storeEndpoint(host.Address))}
	// Without its log, a member would vote twice in one term, and the first host's would begin an empty cluster.
	if out.Voter && host.MemberID != 0 && !m.dir.HasLog() {
		out.Err, out.Data = fmt.Errorf("its data in %q is missing", m.dir.Store()), true
		return out
	}
	m.dir.Data().Starts()
	out.Err = cmp.Or(m.Etcd.Run(ctx, m.dir.Directory, flags, ready), errors.New("it has stopped"))
	out.Dismissed = errors.Is(out.Err, membership.ErrDismissed)
	out.Data = ctx.Err() == nil && m.dir.HasLog() && !blamesMachine(out.Err) && len(m.dir.Inspect()) == 0
	if out.Data && !out.Dismissed {
		if err := m.checkRoom(); err != nil {
			out.Err, out.Data = fmt.Errorf("%w, and %w", out.Err, err), false
		}
	}
	return out
}

// checkRoom tries to allocate the disk space that an etcd member needs. On a full disk, etcd's own errors blame its
// data, so they cannot tell the two faults apart.
func (m *Manager) checkRoom() error {
	probe, err := os.CreateTemp(string(m.dir.Directory), ".room")
	if err == nil {
		removeErr := os.Remove(probe.Name()) // at once, so that a crash leaves nothing
		err = cmp.Or(removeErr, fileutil.Preallocate(probe, memberRoom, true), probe.Close())
	}
	if err != nil {
		return fmt.Errorf("its disk does not take the %d MiB that etcd needs: %w", memberRoom>>20, err)
	}
	return nil
}

// blamesMachine reports whether an etcd member has failed because of the machine, so that replacing its data would not help. It tests for
// known machine faults, because data faults are too varied to list. It matches the error's text, because the error comes from another
// process.
func blamesMachine(err error) bool {
	for _, errno := range []syscall.Errno{
		syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EACCES, syscall.EPERM, syscall.EMFILE, syscall.ENOMEM, syscall.EADDRINUSE, syscall.EADDRNOTAVAIL,
	} {
		if strings.Contains(err.Error(), errno.Error()) {
			return true
		}
	}
	return errors.Is(err, cnm.Unavailable) || strings.Contains(err.Error(), "out of memory")
}

// memberFailure returns why this host's etcd member keeps exiting, or nil. One exit is no failure yet.
func (m *Manager) memberFailure() *membership.MemberFailure {
	member := m.localMember()
	if member == nil {
		return nil
	}
	if failure := member.failure.Load(); failure != nil && failure.Exits > 1 {
		return failure
	}
	return nil
}

// localMember returns this host's etcd member, or nil.
func (m *Manager) localMember() *localMember {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.member
}

// stopMember stops the etcd member, if there is one, and waits for it. The caller holds mu.
func (m *Manager) stopMember() {
	if m.member != nil {
		m.member.stop()
		m.member = nil
	}
}

// await waits until the etcd member first answers requests. It returns an error if the member exits before that, or
// does not answer within startTimeout.
func (l *localMember) await(ctx context.Context) error {
	select {
	case err := <-l.started:
		return err
	case <-ctx.Done():
		return cnm.E("", cnm.Unavailable, context.Cause(ctx))
	case <-time.After(startTimeout):
		return cnm.E("start the store", cnm.Timeout, fmt.Errorf("no answer within %s; see the daemon's log", startTimeout))
	}
}
