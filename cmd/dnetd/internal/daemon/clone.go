package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/docker/libnetwork/cmd/dnetd/internal/backend"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/intervals"
)

const (
	// bootFile, among the run-time files, says that this host has taken part in its cluster since it booted.
	bootFile = "cluster-boot"
	// tunnelTime is how long a live WireGuard peer may take to answer a packet: it sends a keepalive after 10 s (KEEPALIVE_TIMEOUT).
	tunnelTime = 15 * time.Second
	// originalGrace is how long an original that was seen alive must be silent before its clone takes over. It outlasts a reboot.
	originalGrace = 5 * time.Minute
	// glanceTime is how long a boot waits for the store to say where this host is.
	glanceTime = time.Second
	// addressCheck is how often a held host looks whether its address has appeared, as it does late in a boot.
	addressCheck = 250 * time.Millisecond
)

func (p *part) bootPath() string { return filepath.Join(p.daemon.config.Daemon.ExecRoot, bootFile) }

// noteBoot keeps a restart of the daemon from being taken for a boot.
func (p *part) noteBoot() {
	if err := errors.Join(backend.MakeFolder(p.daemon.config.Daemon.ExecRoot), os.WriteFile(p.bootPath(), nil, 0o600)); err != nil {
		p.daemon.log.Warn("cannot record this boot; after a change of address, the next daemon first checks that it is not a clone", "error", err)
	}
}

// displaced reports whether this host has booted without the address that it has in the cluster: it has another one, or it is
// superseded by a copy at successor. The second is noticed only if the store answers at once, since a boot must not wait for it.
func (p *part) displaced(host *membership.Host) (displaced bool, successor netip.Addr) {
	if _, err := os.Stat(p.bootPath()); err == nil {
		return false, successor
	}
	if !membership.IsLocal(host.LinkAddress()) {
		// The only member cannot ask anybody, and NAT decides which copy the others reach.
		return !host.Translated() || len(others(host)) > 0, successor
	}
	access, err := p.folder.Access(host)
	if err != nil || len(others(host)) == 0 {
		return false, successor
	}
	store, err := (&backend.Cluster{Stores: func() []string { return others(host) }, Access: access, ID: host.ID}).OpenStore()
	if err != nil {
		return false, successor
	}
	defer store.Close() //nolint:errcheck // read only
	ctx, cancel := context.WithTimeout(context.Background(), glanceTime)
	defer cancel()
	admitted, err := membership.Admissions(ctx, store)
	if own, found := admitted[host.ID]; err == nil && found && own.Address != host.Address {
		return true, own.Address
	}
	return false, successor
}

// hold keeps this host away from the store and from other hosts until it is known not to be a clone.
func (p *part) hold(host *membership.Host, successor netip.Addr) {
	superseded := successor.IsValid()
	p.setHeld(errors.New("this host has booted at another address than it has in the cluster, and waits until a peer finds that one silent"))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.know(host)
	p.successor = successor
	p.stop = append(p.stop, background(context.Background(), func(ctx context.Context) {
		done := make(chan struct{})
		stopSeeking := background(ctx, func(ctx context.Context) { p.seekOriginal(ctx, host, done) })
		defer stopSeeking()
		for moved, cleared := false, done; ; {
			select {
			case <-ctx.Done():
				return
			case <-cleared:
				moved, cleared = true, nil
			case <-time.After(addressCheck):
			}
			if (moved || !superseded && membership.IsLocal(host.LinkAddress())) && p.release(ctx, stopSeeking) {
				break
			}
		}
		if !superseded {
			return // upkeep notes the new address
		}
		if err := p.noteMove(ctx); err != nil {
			p.daemon.log.Warn("the cluster keeps an earlier address of this host", "error", err)
		}
	}))
}

// setHeld notes why this host is held, and logs a new reason.
func (p *part) setHeld(why error) {
	if before := p.held.Swap(&why); before == nil || (*before).Error() != why.Error() {
		p.daemon.log.Warn("this host starts no tunnel and publishes nothing", "reason", why)
	}
}

// whyHeld is the error of all that needs the cluster while this host is held.
func (p *part) whyHeld() error {
	if why := p.held.Load(); why != nil {
		return cnm.E("", cnm.Unavailable, *why)
	}
	return errChanging
}

// seekOriginal closes cleared once a peer has found no other instance of this host.
func (p *part) seekOriginal(ctx context.Context, host *membership.Host, cleared chan<- struct{}) {
	var seen time.Time
	for {
		original, err := p.folder.FindOriginal(ctx, host)
		switch {
		case ctx.Err() != nil:
			return
		case original.IsValid():
			seen = time.Now()
			p.setHeld(fmt.Errorf("this host is a clone of the running host at %s; to use both, stop the daemon here, empty its data directory, and join again", original))
		case !seen.IsZero() && (err != nil || time.Since(seen) < originalGrace):
		case err == nil:
			close(cleared)
			return
		case host.Member && len(host.Stores) == 1:
			p.setHeld(fmt.Errorf("this host is the only etcd member, or a clone of it, and has booted without its address %s; give it the old address back", host.Address))
		default:
			p.setHeld(fmt.Errorf("this host has booted at another address than it has in the cluster, and no peer can tell whether it is a clone: %w", err))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(intervals.Get().Members):
		}
	}
}

// release lets a held host take part in the cluster. It reports false if that has to be tried again.
func (p *part) release(ctx context.Context, stopSeeking func()) bool {
	if !p.changing.TryLock() {
		return false
	}
	defer p.changing.Unlock()
	stopSeeking()
	err := p.daemon.replace(ctx, func(context.Context) error {
		if _, err := p.begin(); err != nil {
			p.setHeld(err)
			return err
		}
		p.held.Store(nil)
		return nil
	})
	if err == nil {
		p.daemon.log.Info("this host is not a clone, and takes part in the cluster")
	}
	return true
}

// tunnelAnswers reports whether another host's WireGuard link answers, which it does without that host's daemon.
func (p *part) tunnelAnswers(ctx context.Context, id string) bool {
	s := p.daemon.gate.current.Load()
	if s == nil || s.engine.Inside().Shared == nil {
		return false
	}
	e := s.engine.Inside()
	before := e.Received(ctx)
	var keys []cluster.PublicKey
	var addresses []netip.Addr
	for address, peer := range e.Shared.Peers() {
		if _, linked := before[peer.Key]; linked && peer.Node == id {
			keys, addresses = append(keys, peer.Key), append(addresses, address)
		}
	}
	for end := time.Now().Add(tunnelTime); len(keys) > 0 && time.Now().Before(end); {
		_ = e.Discard(ctx, addresses) // a datagram that cannot be sent gets no answer
		select {
		case <-ctx.Done():
			return false
		case <-time.After(time.Second):
		}
		now := e.Received(ctx)
		if slices.ContainsFunc(keys, func(key cluster.PublicKey) bool { return now[key] > before[key] }) {
			return true
		}
	}
	return false
}
