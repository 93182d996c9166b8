// Package rotation stores this host's WireGuard key, and replaces it without interrupting traffic.
package rotation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/registry/providers"
)

const (
	// sessionTime is how long two hosts count as connected after a handshake. WireGuard repeats the handshake after two minutes,
	// and drops a session after three (REJECT_AFTER_TIME).
	sessionTime = 3*time.Minute + 5*time.Second
	// handshakeTime is the time allowed for a new link's first handshakes. It is long enough for one handshake to be
	// lost.
	handshakeTime = 11 * time.Second
	// daemonTime is how long after its last heartbeat a daemon still counts as running.
	daemonTime = 100 * time.Second
	// maxRotation is the maximum time that a key rotation waits for a host whose daemon is stopped but whose
	// containers still run.
	maxRotation = 24 * time.Hour
	// drainTime is how long the old WireGuard key is kept after all hosts have learned the new key's tunnel address.
	// The delay lets packets in flight arrive.
	drainTime = time.Second
	// stepTime is the polling interval of a rotation step that waits for other hosts.
	stepTime = 200 * time.Millisecond
	// retryTime is the delay before a failed rotation step is retried.
	retryTime = 2 * time.Second
	// idleTime is the longest pause between two checks of the key's age.
	idleTime = time.Hour
)

// Options are the dependencies and settings of a Rotation.
type Options struct {
	Core    *core.Core
	Host    sys.Host
	Drivers *providers.Set
	// Table is nil without a cluster store.
	Table *store.Table
	// After is the age at which the key is replaced; zero keeps it until a rotation is requested.
	After time.Duration
	Log   *slog.Logger
}

// Rotation keeps this host's WireGuard key, and replaces it. [cluster.Keys] describes the three steps.
type Rotation struct {
	Options
	kernel sys.WireGuard
	// requested is the number of the last rotation that was requested on this host.
	requested atomic.Int64
	// wake has a buffer of one. It signals that the next step may be due.
	wake chan struct{}

	// After LoadKeys, only Run uses the remaining fields.
	keys *cluster.Keys
	// warned is the reason given in the last warning about a delayed key rotation.
	warned string
}

// New returns a Rotation without a key; see LoadKeys.
func New(options Options) *Rotation { return &Rotation{Options: options, wake: make(chan struct{}, 1)} }

// encrypted returns the networks that WireGuard encrypts.
func (r *Rotation) encrypted() []*cnm.Network {
	return slices.DeleteFunc(r.Core.View().Tunneled(), func(n *cnm.Network) bool { return !r.Drivers.PlanOf(n).Encrypted })
}

// Run replaces this host's WireGuard key whenever the key is too old or any host requests a rotation. It runs
// until ctx is done.
func (r *Rotation) Run(ctx context.Context) {
	if r.keys == nil {
		return
	}
	for {
		wait := r.advance(ctx)
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		case <-time.After(wait):
		}
	}
}

// Rotate makes all hosts of the cluster replace their keys, and returns the number of that rotation.
func (r *Rotation) Rotate() (number int, err error) {
	const op = "rotate the keys of encrypted networks"
	self := r.Core.View().Self()
	switch {
	case r.Table == nil:
		return 0, cnm.E(op, cnm.Unsupported, errors.New("this host has no cluster store"))
	case self.NoWireGuard != nil:
		return 0, cnm.Wrap(op, self.NoWireGuard)
	case !r.Table.Synced() || self.Rotation == 0:
		return 0, cnm.E(op, cnm.Unavailable, errors.New("the cluster store has not answered yet; try again in a moment"))
	}
	number = max(r.latest(r.Table.Others()), self.Rotation) + 1
	r.requested.Store(int64(number))
	r.Notify()
	return number, nil
}

// Notify makes Run check whether the next step is due. Call it when the other hosts' records have changed.
func (r *Rotation) Notify() {
	select {
	case r.wake <- struct{}{}:
	default: // a check is pending already
	}
}

// advance performs all steps of the key rotation that are due, and returns how long to wait before the next call.
func (r *Rotation) advance(ctx context.Context) time.Duration {
	for ctx.Err() == nil {
		waits, err := r.due(ctx)
		if errors.Is(err, errNotDue) {
			if r.After > 0 {
				return min(idleTime, max(r.After-r.keys.Age(), stepTime))
			}
			return idleTime
		}
		if err == nil && waits == "" {
			if err = r.step(ctx); err == nil {
				continue
			}
		}
		if err != nil {
			r.reportPending(ctx, err.Error())
			// Repair the WireGuard links. A link may be missing, or may still have an earlier process's configuration.
			if all := r.encrypted(); len(all) > 0 {
				_ = r.Core.RepairSome(ctx, &core.Repair{}, all[:1], nil) // if this fails, the next step fails too and reports it
			}
			return retryTime
		}
		r.reportPending(ctx, waits)
		return stepTime
	}
	return 0
}

// reportPending publishes why the key rotation is delayed, by updating this host's record in the cluster store. It also
// logs a warning if the delay is long.
func (r *Rotation) reportPending(ctx context.Context, waits string) {
	if r.Core.View().Self().RotationWaits != waits {
		_ = r.Core.SetSelf(ctx, func(self *cnm.Self) { self.RotationWaits = waits }) // on error, the next check tries again
	} else if waits != r.warned && r.keys.Age() > handshakeTime {
		r.Log.Warn("this host's new key for encrypted networks is pending; the old one stays in use", "for", waits)
		r.warned = waits
	}
}

var errNotDue = errors.New("the key is not due")

// due returns a message that says what the next step of the key rotation is waiting for, or "" if the step can be taken
// now. It returns errNotDue if no rotation is needed.
func (r *Rotation) due(ctx context.Context) (waits string, err error) {
	hosts, keys := r.Table.Others(), r.keys
	switch {
	case !r.Table.Synced():
		return "", errNotDue
	case keys.Changing() && r.Table.Failing():
		return "the store, which does not answer", nil // wait, because without the store all other hosts would seem stopped
	case keys.Changing() && len(r.encrypted()) == 0:
		return "", nil // no network is encrypted, so the step need not wait
	case keys.Next != nil:
		return r.awaitHandshakes(ctx, hosts)
	case keys.Last != nil:
		return r.awaitDrain(ctx, hosts)
	case keys.Rotation == 0 || r.latest(hosts) > keys.Rotation:
		return "", nil
	case r.After > 0 && keys.Age() >= r.After:
		return "", nil
	}
	return "", errNotDue
}

// latest returns the sequence number of the last key rotation that any host has requested.
func (r *Rotation) latest(hosts []cluster.Host) int {
	number := int(r.requested.Load())
	for _, h := range hosts {
		number = max(number, h.Rotation)
	}
	return number
}

// step starts a rotation, or takes its next step.
func (r *Rotation) step(ctx context.Context) error {
	was, number := r.keys, max(r.keys.Rotation, r.latest(r.Table.Others()))
	if was.Rotation == 0 { // a new host: count the rotations requested before it joined as done
		joined := *was
		joined.Rotation = max(1, number)
		return r.commit(ctx, &joined)
	}
	next, err := was.Step(time.Now())
	if err != nil {
		return err
	}
	if !was.Changing() { // record the number only when a rotation starts, so that a request made during it causes another
		next.Rotation = number
	}
	if err := r.commit(ctx, next); err != nil {
		return err
	}
	if !next.Changing() {
		r.Log.Info("this host has a new key for encrypted networks, and the old one is gone")
	}
	return nil
}

func (r *Rotation) commit(ctx context.Context, keys *cluster.Keys) error {
	err := r.commitKeys(ctx, keys)
	if err == nil {
		r.keys = keys
	}
	return err
}

// awaitHandshakes returns a message that lists the hosts that this host reaches with its old key but not yet with the
// new one. It returns "" if there are none. It does not wait for the handshakes.
func (r *Rotation) awaitHandshakes(ctx context.Context, hosts []cluster.Host) (string, error) {
	links := r.Core.View().Self().WireGuard
	old, err := r.kernel.Met(ctx, links[0].Name)
	if err != nil {
		return "", err
	}
	fresh, err := r.kernel.Met(ctx, links[1].Name)
	if err != nil {
		return "", err
	}
	var left []string
	for _, h := range hosts {
		reached := !slices.ContainsFunc(h.Keys, func(p cluster.Peer) bool { return fresh[p.Key].IsZero() })
		if reached || !r.waitsFor(h, old) {
			continue
		}
		left = append(left, fmt.Sprintf("host %q, which is unreachable on UDP port %d: check that its daemon runs, and that no firewall drops ports %d and %d",
			h.Name, links[1].Port, cluster.OtherPort, cluster.EncryptedPort))
	}
	slices.Sort(left)
	return strings.Join(left, "; "), nil
}

// waitsFor reports whether the key rotation must wait for host h, because h may still be using this host's old key. The
// handshakes map holds, for each peer, the time of its last handshake with that old key.
func (r *Rotation) waitsFor(h cluster.Host, handshakes map[cluster.PublicKey]time.Time) bool {
	age := r.keys.Age()
	if time.Since(h.Seen) > daemonTime && age > maxRotation {
		return false // stop waiting: the host's daemon is stopped, and learns the new key when it restarts
	}
	connected := func(p cluster.Peer) bool { return time.Since(handshakes[p.Key]) < sessionTime }
	return age < handshakeTime || slices.ContainsFunc(h.Keys, connected)
}

// awaitDrain returns a message that lists the hosts that may still send to this host's old key. If there are none, it
// sleeps for drainTime to let packets in flight arrive, and returns "".
func (r *Rotation) awaitDrain(ctx context.Context, hosts []cluster.Host) (string, error) {
	last := r.Core.View().Self().WireGuard[1]
	old, err := r.kernel.Met(ctx, last.Name)
	if err != nil {
		return "", err
	}
	behind := r.Table.Acks.Behind(last.Address)
	var left []string
	if behind[r.Table.Node] {
		left = append(left, "the store, which has yet to notify the other hosts")
	}
	for _, h := range hosts {
		if behind[h.ID] && r.waitsFor(h, old) {
			left = append(left, fmt.Sprintf("host %q, which may still send to the old key: check that its daemon runs", h.Name))
		}
	}
	if len(left) > 0 {
		slices.Sort(left)
		return strings.Join(left, "; "), nil
	}
	select {
	case <-ctx.Done():
	case <-time.After(drainTime):
	}
	return "", ctx.Err()
}
