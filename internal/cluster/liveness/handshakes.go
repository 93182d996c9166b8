package liveness

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// sessionTime is how long WireGuard uses a session (REJECT_AFTER_TIME).
	sessionTime = 3 * time.Minute
	// The host with the greater public key restarts an unfinished handshake after restartFirst. The other host does so
	// after restartSecond, in case the first host's daemon is stopped. Both delays
	// are longer than a round trip, and shorter than WireGuard's own retry.
	restartFirst, restartSecond = time.Second, 2500 * time.Millisecond
)

// Handshakes restarts WireGuard handshakes that have collided. When two peers send their initiations at about the same
// time, each answers the other's and so discards its own. Both retry exactly 5 s later if they have packets to send, and
// collide again. Restarting the handshake at one end breaks that lockstep. Handshakes is not safe for concurrent use.
type Handshakes struct {
	WireGuard sys.WireGuard
	// Steer passes each peer of a WireGuard link to the decide callback, and applies the callback's result to that peer
	// in the kernel. See kernel.Host.Steer.
	Steer func(ctx context.Context, link string, decide func(netstate.PublicKey, netstate.Session) netstate.Course) error
	// attempts tracks the peers that have no WireGuard session, by link name and then public key.
	attempts map[string]map[netstate.PublicKey]attempt
}

// attempt is the state of a peer without a session.
type attempt struct {
	// met is the time of the last completed handshake.
	met time.Time
	// received is the peer's received-bytes counter at the time when Check found that the peer's session had expired.
	received int64
	// since is when bytes first arrived from the peer after its session expired, or zero if none have. Without a
	// session, those bytes can only be a handshake initiation.
	since time.Time
}

// Check restarts the handshakes that a peer has initiated and that have not completed in time. Call it about twice a second while
// a peer does not answer.
func (h *Handshakes) Check(ctx context.Context, links []cnm.WireGuardLink) error {
	var errs []error
	attempts := make(map[string]map[netstate.PublicKey]attempt)
	for _, link := range links {
		var err error
		if attempts[link.Name], err = h.check(ctx, link); !errors.Is(err, cnm.NotFound) { // ignore NotFound: the link exists only while there is an encrypted network
			errs = append(errs, err)
		}
	}
	h.attempts = attempts
	return errors.Join(errs...)
}

func (h *Handshakes) check(ctx context.Context, link cnm.WireGuardLink) (map[netstate.PublicKey]attempt, error) {
	received, err := h.WireGuard.Received(ctx, link.Name) // read before the handshake times, so that a new session's bytes are not mistaken for a stuck handshake
	if err != nil {
		return nil, err
	}
	handshakes, err := h.WireGuard.Met(ctx, link.Name)
	if err != nil {
		return nil, err
	}
	attempts, stuck := make(map[netstate.PublicKey]attempt), make(map[netstate.PublicKey]bool)
	for key, met := range handshakes {
		if time.Since(met) < sessionTime {
			continue
		}
		a, known := h.attempts[link.Name][key]
		if !known || !a.met.Equal(met) {
			a = (attempt{met: met})
			if !met.IsZero() {
				a.received = received[key]
			}
		}
		patience := restartSecond
		if slices.Compare(link.PublicKey[:], key[:]) > 0 {
			patience = restartFirst
		}
		switch {
		case received[key] <= a.received:
			a.since = time.Time{}
		case a.since.IsZero():
			a.since = time.Now()
		case time.Since(a.since) >= patience:
			stuck[key] = true
			continue
		}
		attempts[key] = a
	}
	if len(stuck) == 0 {
		return attempts, nil
	}
	return attempts, h.Steer(ctx, link.Name, func(key netstate.PublicKey, s netstate.Session) netstate.Course {
		if !stuck[key] {
			return netstate.Course{}
		}
		return netstate.Course{Endpoint: s.Endpoint, Restart: true}
	})
}
