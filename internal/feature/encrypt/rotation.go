package encrypt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/event"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// aliveTime is how long two hosts count as connected after they have proved their keys: WireGuard does so anew after
	// two minutes, and sends nothing by what is older than three (REJECT_AFTER_TIME).
	aliveTime = 3*time.Minute + 5*time.Second
	// greetedTime is enough for the first greetings of a link, one of which may be lost.
	greetedTime = 11 * time.Second
	// daemonTime is how long a daemon counts as running that does not report any more.
	daemonTime = 100 * time.Second
	// longestChange is how long a change waits for a host whose containers go on, and whose daemon does not run.
	longestChange = 24 * time.Hour
	// drainTime is enough for packets that were sent before all hosts knew the new address.
	drainTime = time.Second
	// Steps are looked at so often, as long as they wait for other hosts.
	stepTime  = 200 * time.Millisecond
	retryTime = 2 * time.Second
	// idleTime is how often keys are looked at whether they are due, at least.
	idleTime = time.Hour
)

// rotation replaces this host's key for encrypted networks.
type rotation struct {
	*WireGuard
	// warned is the last trouble that was logged.
	warned string
}

// Run replaces the key when it is due, or when a host of the cluster has asked for that, until ctx is done.
func (w *WireGuard) Run(ctx context.Context) {
	for r := (&rotation{WireGuard: w}); ; {
		wait := r.look(ctx)
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		case <-time.After(wait):
		}
	}
}

// look takes the steps that can be taken, and returns how long to wait for the next.
func (r *rotation) look(ctx context.Context) time.Duration {
	for ctx.Err() == nil {
		keys := r.keys.Load()
		waits, err := r.due(ctx, keys)
		if errors.Is(err, errNotDue) {
			if r.RotateAfter > 0 {
				return min(idleTime, max(r.RotateAfter-keys.Age(), stepTime))
			}
			return idleTime
		}
		if err == nil && waits == "" {
			if err = r.step(ctx, keys); err == nil {
				r.say("")
				continue
			}
		}
		if err != nil {
			r.say(err.Error())
			// A link may be missing, or be as an earlier process has left it.
			if n := r.anyEncrypted(r.Core.View()); n != nil {
				_ = r.Core.RepairSome(ctx, &core.Repair{}, []*cnm.Network{n}, nil) // if it fails, so does the next step
			}
			return retryTime
		}
		r.say(waits)
		return stepTime
	}
	return 0
}

// say tells the other hosts what the change waits for, and the log what lasts.
func (r *rotation) say(waits string) {
	if before := r.waits.Swap(&waits); before == nil && waits == "" || before != nil && *before == waits {
		lasts := r.keys.Load().Age() > greetedTime
		if waits != "" && waits != r.warned && lasts {
			r.Log.Warn("this host's new key for encrypted networks is pending; the old one stays in use", "for", waits)
			r.warned = waits
		}
		return
	}
	r.shared.Report()
}

var errNotDue = errors.New("the key is not due")

// due returns what the next step waits for; empty if it can be taken.
func (r *rotation) due(ctx context.Context, keys *cluster.Keys) (waits string, err error) {
	hosts := r.shared.Others()
	if !r.shared.Live() {
		return "", errNotDue // until the store has answered
	}
	switch {
	case keys.Changing() && r.shared.Away():
		return "the store, which does not answer", nil // and whose hosts seem to be silent
	case keys.Changing() && r.anyEncrypted(r.Core.View()) == nil:
		return "", nil // nobody sends
	case keys.Next != nil:
		return r.unmet(ctx, keys, hosts)
	case keys.Last != nil:
		return r.behind(ctx, keys, hosts)
	case keys.Rotation == 0 || r.latest(hosts) > keys.Rotation:
		return "", nil
	case r.RotateAfter > 0 && keys.Age() >= r.RotateAfter:
		return "", nil
	}
	return "", errNotDue
}

// latest returns the number of the latest request to all hosts for new keys.
func (w *WireGuard) latest(hosts []cluster.Host) int {
	number := int(w.asked.Load())
	for _, h := range hosts {
		number = max(number, h.Rotation)
	}
	return number
}

// step takes the next step of a change, or begins one.
func (r *rotation) step(ctx context.Context, keys *cluster.Keys) error {
	number := max(keys.Rotation, r.latest(r.shared.Others()))
	if keys.Rotation == 0 { // what was asked before this host came does not concern its key
		learned := *keys
		learned.Rotation = max(1, number)
		return r.setKeys(ctx, keys, &learned)
	}
	next, err := keys.Step(time.Now())
	if err != nil {
		return err
	}
	if !keys.Changing() { // a request that comes later is for another key
		next.Rotation = number
	}
	if err := r.setKeys(ctx, keys, next); err != nil {
		return err
	}
	if !next.Changing() {
		r.Log.Info("this host has a new key for encrypted networks, and the old one is gone")
		r.Events.Add(event.Event{Type: event.Controller, Action: event.Rotate, Detail: "a new key for encrypted networks"})
	}
	return nil
}

// unmet returns the hosts that this one does not reach by its new link, and does by the old one.
func (r *rotation) unmet(ctx context.Context, keys *cluster.Keys, hosts []cluster.Host) (string, error) {
	old, err := r.Met(ctx, keys.Own.Link())
	if err != nil {
		return "", err
	}
	fresh, err := r.Met(ctx, keys.Next.Link())
	if err != nil {
		return "", err
	}
	var left []string
	for _, h := range hosts {
		reached := !slices.ContainsFunc(h.Keys, func(p cluster.Peer) bool { return fresh[p.Key].IsZero() })
		if reached || !r.uses(h, old, keys) {
			continue
		}
		left = append(left, fmt.Sprintf("host %q, which is unreachable on UDP port %d: check that its daemon runs, and that no firewall drops ports %d and %d",
			h.Name, keys.Next.Port, cluster.OtherPort, cluster.EncryptedPort))
	}
	slices.Sort(left)
	return strings.Join(left, "; "), nil
}

// uses reports whether a host is connected with this one by a link of the key, and is to be waited for.
func (r *rotation) uses(h cluster.Host, met map[cluster.PublicKey]time.Time, keys *cluster.Keys) bool {
	lasts := keys.Age()
	if time.Since(h.Seen) > daemonTime && lasts > longestChange {
		return false // its daemon learns of the new key when it runs again
	}
	alive := func(p cluster.Peer) bool { return time.Since(met[p.Key]) < aliveTime }
	return lasts < greetedTime || slices.ContainsFunc(h.Keys, alive)
}

// behind returns the hosts that may still send to the old key.
func (r *rotation) behind(ctx context.Context, keys *cluster.Keys, hosts []cluster.Host) (string, error) {
	old, err := r.Met(ctx, keys.Last.Link())
	if err != nil {
		return "", err
	}
	behind, err := r.shared.Behind(ctx, keys.Last.Key.Public().Address())
	if err != nil {
		return "", err
	}
	var left []string
	if behind[r.shared.Node] {
		left = append(left, "the store, which has yet to notify the other hosts")
	}
	for _, h := range hosts {
		if behind[h.ID] && r.uses(h, old, keys) {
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

// anyEncrypted returns an encrypted network; nil if there is none.
func (w *WireGuard) anyEncrypted(v *cnm.View) *cnm.Network {
	all := v.Networks()
	slices.SortFunc(all, func(a, b *cnm.Network) int { return cmp.Compare(a.ID, b.ID) })
	if i := slices.IndexFunc(all, func(n *cnm.Network) bool { return n.TunnelID != 0 && w.Plan(n).Encrypted }); i >= 0 {
		return all[i]
	}
	return nil
}

// setKeys makes other keys those of this host: first in its records, which a restart follows, then by its links, and last
// for the others.
func (w *WireGuard) setKeys(ctx context.Context, from, to *cluster.Keys) error {
	w.links.Lock()
	defer w.links.Unlock()
	done, err := w.Core.Reconfigure(ctx)
	if err != nil {
		return err
	}
	defer done()
	if err := saveKeys(ctx, w.disk, to); err != nil {
		return err
	}
	err = w.exchangeLinks(ctx, from, to)
	if err == nil && w.anyEncrypted(w.Core.View()) != nil {
		if _, err = w.greet(ctx); err != nil {
			err = errors.Join(err, w.exchangeLinks(context.WithoutCancel(ctx), to, from))
		}
	}
	if err != nil {
		return errors.Join(err, saveKeys(context.WithoutCancel(ctx), w.disk, from))
	}
	w.Changed()
	return nil
}

// exchangeLinks makes the links of other keys what this host encrypts by. The networks stay as they are.
func (w *WireGuard) exchangeLinks(ctx context.Context, from, to *cluster.Keys) error {
	release := func() {}
	defer func() { release() }()
	_, err := w.Core.Do(ctx, core.Operation{
		Locks: func(v *cnm.View) []core.Lock {
			if n := w.anyEncrypted(v); n != nil {
				return []core.Lock{core.OfNetwork(n)}
			}
			return nil
		},
		Edit: func(v *cnm.View) (_ *cnm.Change, err error) {
			if release, err = w.HoldParents(ctx); err != nil {
				return nil, err
			}
			n := w.anyEncrypted(v)
			if n == nil {
				w.keys.Store(to)
				return nil, nil
			}
			change := &cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Was: n, Is: n}}}
			before, err := w.Core.Parts(v, change)
			if err != nil {
				return nil, err
			}
			w.keys.Store(to)
			change.Found = func([]netstate.Part) []netstate.Part { return before }
			return change, nil
		},
	})
	if err != nil {
		w.keys.Store(from)
	}
	return err
}

// Rotate has all hosts of the cluster replace their keys, and returns the number of that request.
func (w *WireGuard) Rotate() (number int, err error) {
	const op = "rotate the keys of encrypted networks"
	if w.shared == nil {
		return 0, cnm.E(op, cnm.Unsupported, errors.New("this host has no cluster store"))
	} else if w.refused != nil {
		return 0, cnm.Wrap(op, w.refused)
	}
	hosts, keys := w.shared.Others(), w.keys.Load()
	if !w.shared.Live() || keys == nil || keys.Rotation == 0 {
		return 0, cnm.E(op, cnm.Unavailable, errors.New("the cluster store has not answered yet; try again in a moment"))
	}
	number = max(w.latest(hosts), keys.Rotation) + 1
	w.asked.Store(int64(number))
	w.nudge()
	return number, nil
}
