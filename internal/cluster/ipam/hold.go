package ipam

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/shared"
)

// This file keeps a released address for the next container of the same name. Clients such as nginx resolve a name only
// once, so they need a recreated container at its old address, and must never find another container there.
//
// A held address is a resting one that is not freed when its release is acknowledged. So no host allocates it
// automatically. Any host can still take it over, if a user asks for it or the pool is full.

const (
	// holdTime is how long an address is held after its container has left, or after the daemon has started. It is twice
	// the longest delay of Docker's restart policies.
	holdTime = 2 * time.Minute
	// ackTime is how long after a release the next container waits for the acknowledgements. It is counted from the
	// release, so that the waits for a host that does not answer do not add up.
	ackTime = 5 * time.Second
)

// hold reserves a released address for a name. The zero value reserves nothing.
type hold struct {
	// holder is the result of cnm.HolderOf for the endpoint that had the address.
	holder string
	since  time.Time
}

func (h hold) lasts() bool { return h.holder != "" && time.Since(h.since) < holdTime }

// heldAddress is a hold in the ledger's on-disk record. Holds survive a reboot, which stops all containers at once.
type heldAddress struct {
	key
	Holder string `json:"holder"`
}

// newHold returns a hold that starts now, and schedules the release of its address.
func (l *Ledger) newHold(holder string) hold {
	time.AfterFunc(holdTime, l.Changed)
	return hold{holder, time.Now()}
}

// Hold keeps the addresses of an endpoint that has left its container, or was deleted, for the next endpoint with the
// same holder (cnm.HolderOf). Call it before the endpoint's deletion is published.
func (l *Ledger) Hold(ep *cnm.Endpoint, holder string) {
	if holder == "" {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, at := range []key{{ep.Pool4, ep.IPv4.Addr()}, {ep.Pool6, ep.IPv6.Addr()}} {
		if c := l.claims[at]; c != nil && (c.endpoint == ep.ID || c.state == spare) {
			if _, older := l.heldFor(at.Pool, holder); older != nil {
				older.hold.holder = "" // it is freed when its timer fires
			}
			c.hold = l.newHold(holder)
		}
	}
}

// Holders returns the names that addresses of a network are held for.
func (l *Ledger) Holders(n *cnm.Network) (out []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for at, c := range l.claims {
		if c.state != used && c.hold.lasts() && cnm.PoolOf(n, at.Address).ID == at.Pool {
			out = append(out, c.hold.holder)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// heldFor returns the unused address that is held for a name in a pool; the claim is nil if there is none. The caller
// holds mu.
func (l *Ledger) heldFor(poolID, holder string) (key, *claim) {
	for at, c := range l.claims {
		if at.Pool == poolID && c.state != used && c.hold.lasts() && c.hold.holder == holder {
			return at, c
		}
	}
	return key{}, nil
}

// held returns a copy of the claim that is held for a request's holder, and how long the request may wait for it. The claim is
// nil if there is none. Hosts acknowledge releases in order, so one that is late for an older release is late for this one too.
func (k *Keeper) held(r cnm.AddressRequest) (_ key, _ *claim, patience time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	at, held := k.heldFor(r.PoolID, r.Holder)
	if held == nil {
		return at, nil, 0
	}
	if held.acknowledged { // it may still be busy
		return at, new(*held), markTime
	}
	patience = ackTime - time.Since(held.hold.since)
	for other, c := range k.claims {
		if other.Pool == r.PoolID && c.state == resting && len(c.unaware) > 0 && c.release != nil {
			patience = min(patience, ackTime-time.Since(c.release.At))
		}
	}
	return at, new(*held), patience
}

// takeHeld takes the address that is held for the request's holder, once all hosts have acknowledged its release. The
// new endpoint may have other labels, so it must not get the address earlier. takeHeld returns the zero Addr if no
// address is held, or if a host does not answer.
func (k *Keeper) takeHeld(ctx context.Context, n *cnm.Network, r cnm.AddressRequest) (netip.Addr, error) {
	if r.Holder == "" || r.Address.IsValid() {
		return netip.Addr{}, nil
	}
	at, c, patience := k.held(r)
	ready := func() bool { return c.state == spare || c.acknowledged && !c.busy }
	k.Table.AwaitFor(ctx, patience, func() bool {
		at, c, _ = k.held(r)
		return c == nil || k.Table.NoQuorum() || ready() || slices.ContainsFunc(c.unaware, k.Table.Down)
	})
	switch {
	case c == nil || k.Table.NoQuorum() || !ready():
		return netip.Addr{}, ctx.Err()
	case c.state == spare: // no other host has seen it in use
		return k.takeSpare(n, r), nil
	}
	taken, err := k.seize(ctx, shared.Claim{Pool: at.Pool, Address: at.Address, Node: k.Node, Idle: c.mark()}, r)
	if taken {
		return at.Address, nil
	}
	if errors.Is(err, cnm.Unavailable) {
		err = nil
	}
	return netip.Addr{}, err
}

// mark returns what the cluster store says of a resting address whose release is known.
func (c *claim) mark() shared.Idle {
	return shared.Idle{Resting: true, Count: c.release.Count, Rights: c.rights}
}

// noteProgress records which hosts have yet to acknowledge the release of an address, unless the address has been
// used or released again since the copy "seen" was made.
func (k *Keeper) noteProgress(at key, seen claim, unaware []string) {
	defer k.Table.Wake()
	k.mu.Lock()
	defer k.mu.Unlock()
	if c := k.claims[at]; c != nil && c.state == resting && c.release == seen.release {
		c.unaware, c.acknowledged = unaware, len(unaware) == 0
	}
}
