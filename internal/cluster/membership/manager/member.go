package manager

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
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
)

// Etcd runs and connects to the cluster's etcd. Tests replace it with one in memory.
type Etcd interface {
	// Installed returns an error if this host cannot run an etcd member.
	Installed() error
	// Run runs the etcd member configured in dir, until the member exits or ctx is done. It calls the ready callback
	// once the member answers requests.
	Run(ctx context.Context, dir membership.Directory, flags []string, ready func()) error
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
		for retry := (backoff.Backoff{First: firstRestart, Max: maxRestart}); ; flags = nil {
			start := time.Now()
			err := m.Etcd.Run(ctx, m.dir.Directory, flags, func() {
				report(nil)
				m.Log.Info("the etcd member is ready")
			})
			if ctx.Err() != nil {
				return
			}
			report(cnm.E("run the cluster store on this host", cnm.Unavailable, err))
			if time.Since(start) > stableTime {
				retry.Reset()
			}
			pause := retry.Next()
			m.Log.Error("the etcd member has exited; restarting it", "error", err, "in", pause)
			if backoff.Sleep(ctx, pause) != nil {
				return
			}
		}
	})
	return member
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
