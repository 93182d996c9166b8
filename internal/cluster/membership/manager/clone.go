package manager

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
	"github.com/docker/libnetwork/internal/util/intervals"
)

const (
	// bootFile is the name of a marker file in ExecRoot. It is created the first time that the cluster services start
	// after a boot, and so distinguishes a daemon restart from a boot.
	bootFile = "cluster-boot"
	// originalGrace is how long a clone waits before it takes over from the original host, once the original has
	// stopped answering. The wait is longer than a reboot of the original.
	originalGrace = 5 * time.Minute
	// bootReadTimeout is the timeout for the check, after a boot, of which address the cluster store has for this host.
	bootReadTimeout = time.Second
	// addressCheck is the interval at which a suspected clone checks whether its cluster address has appeared on an
	// interface. The address may be configured late in a boot.
	addressCheck = 250 * time.Millisecond
)

// cloneError keeps a host out of the cluster because its original runs.
type cloneError struct{ original netip.Addr }

func (e cloneError) Error() string {
	return fmt.Sprintf("this host is a clone of the running host at %s; to use both, stop the daemon here, empty its data directory, and join again", e.original)
}

// strandedError keeps a host out of the cluster because it has booted at a new address, and reaches no peer.
type strandedError struct{ error }

func (e strandedError) Unwrap() error { return e.error }

// recordBoot creates bootFile, so that a later daemon restart is not mistaken for a boot.
func (m *Manager) recordBoot() {
	if err := os.WriteFile(filepath.Join(m.ExecRoot, bootFile), nil, 0o600); err != nil {
		m.Log.Warn("cannot record this boot; after a change of address, the next daemon first checks that it is not a clone", "error", err)
	}
}

// displaced reports whether this host may be a clone. It checks only after a boot, and returns true in two cases:
//
//   - No interface has this host's address.
//   - The cluster store has a different address for this host's ID, which means that a copy of this host has
//     replaced it. The copy's address is then returned as "successor".
//
// The second case is detected only if the store answers quickly, because a boot must not wait for the store.
func (m *Manager) displaced(host *membership.Host) (displaced bool, successor netip.Addr) {
	if _, err := os.Stat(filepath.Join(m.ExecRoot, bootFile)); err == nil {
		return false, successor
	}
	others := otherStores(host)
	if !membership.IsLocal(m.Network, host.LinkAddress()) {
		// A missing address suggests a clone, unless the host is behind 1:1 NAT and runs the cluster's only etcd
		// member. Such a host has no peer to ask about clones. Even if it was cloned, the NAT decides which copy the
		// other hosts reach.
		return !host.Translated() || len(others) > 0, successor
	}
	access, err := m.dir.Access(host)
	if err != nil || len(others) == 0 {
		return false, successor
	}
	store, err := m.Etcd.Open(host.ID, access, func() []string { return others })
	if err != nil {
		return false, successor
	}
	defer store.Close() //nolint:errcheck // read only
	ctx, cancel := context.WithTimeout(context.Background(), bootReadTimeout)
	defer cancel()
	admitted, err := membership.Admissions(ctx, store)
	if own, found := admitted[host.ID]; err == nil && found && own.Address != host.Address {
		return true, own.Address
	}
	return false, successor
}

// hold keeps this host away from the store and from other hosts until it is known not to be a clone.
func (m *Manager) hold(host *membership.Host, successor netip.Addr) {
	superseded := successor.IsValid()
	m.setHeld(errors.New("this host has booted at another address than it has in the cluster, and waits until a peer finds that one silent"))
	m.mu.Lock()
	defer m.mu.Unlock()
	m.current.SetHost(host)
	m.successor = successor
	m.stops = append(m.stops, background(context.Background(), func(ctx context.Context) {
		done := make(chan struct{})
		stopSeeking := background(ctx, func(ctx context.Context) { m.seekOriginal(ctx, host, done) })
		defer stopSeeking()
		for moved, cleared := false, done; ; {
			select {
			case <-ctx.Done():
				return
			case <-cleared:
				moved, cleared = true, nil
			case <-time.After(addressCheck):
			}
			hasAddress := membership.IsLocal(m.Network, host.LinkAddress()) || m.findNewAddress(host).IsValid()
			if (moved || (!superseded && hasAddress)) && m.release(ctx, stopSeeking) {
				break
			}
		}
		if !superseded {
			return // if the address has changed, the reconciler publishes the new one
		}
		if err := m.publishAddress(ctx); err != nil {
			m.Log.Warn("the cluster keeps an earlier address of this host", "error", err)
		}
	}))
}

// setHeld records why this host is kept out of the cluster, and logs the reason if it has changed.
func (m *Manager) setHeld(why error) {
	before := m.current.Held()
	m.current.SetHeld(why)
	if before == nil || before.Error() != why.Error() {
		m.Log.Warn("this host starts no tunnel and publishes nothing", "reason", why)
	}
}

// seekOriginal repeatedly asks peers whether another machine with this host's identity is running. If they find no such
// machine, this host is not a clone. seekOriginal then closes the "cleared" channel and returns.
func (m *Manager) seekOriginal(ctx context.Context, host *membership.Host, cleared chan<- struct{}) {
	var seen time.Time
	for {
		original, err := m.dir.FindOriginal(ctx, host)
		switch {
		case ctx.Err() != nil:
			return
		case original.IsValid():
			seen = time.Now()
			m.setHeld(cloneError{original})
		case !seen.IsZero() && (err != nil || time.Since(seen) < originalGrace):
		case err == nil:
			close(cleared)
			return
		case errors.Is(err, cnm.Forbidden): // a peer has answered that this host was removed
			m.setHeld(fmt.Errorf("this host has booted at another address than it has in the cluster: %w", err))
		case host.Member && len(host.Stores) == 1:
			m.setHeld(strandedError{fmt.Errorf("this host is the only etcd member, or a clone of it, and has booted without its address %s; "+
				"give it the old address back, or see: dnet doctor", host.Address)})
		default:
			m.setHeld(strandedError{fmt.Errorf("this host has booted at another address than it has in the cluster, and no peer can tell whether it is a clone: %w", err)})
		}
		if backoff.Sleep(ctx, intervals.Get().Members) != nil {
			return
		}
	}
}

// release ends the isolation of this host once it is known not to be a clone. It starts the cluster services and
// reopens the engine. It does nothing and returns false if another membership change is in progress.
func (m *Manager) release(ctx context.Context, stopSeeking func()) bool {
	if !m.changing.TryLock() {
		return false
	}
	defer m.changing.Unlock()
	stopSeeking()
	err := m.Daemon.Reopen(ctx, func(context.Context) error {
		_, err := m.followOwnAddress(m.current.Host())
		if err == nil {
			_, err = m.startServices()
		}
		if err != nil {
			m.setHeld(err)
			return err
		}
		m.current.SetHeld(nil)
		return nil
	})
	if err == nil {
		m.Log.Info("this host is not a clone, and takes part in the cluster")
		m.awaitFormerAddress()
	}
	return true
}
