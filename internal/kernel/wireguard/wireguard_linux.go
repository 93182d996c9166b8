package wireguard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// answerTime is the timeout for reading or changing a WireGuard link's configuration. With userspace WireGuard,
	// another process must answer the request.
	answerTime = 5 * time.Second
	// greetTime is the keepalive interval for peers whose new key is not confirmed yet (netstate.WireGuardPeer.Keepalive).
	// It equals the interval at which WireGuard retries an unanswered handshake.
	greetTime = 5 * time.Second
	// keepaliveTime is the keepalive interval that holds NAT mappings open while the daemon is stopped. Linux forgets
	// an unanswered mapping after 30 s.
	keepaliveTime = 20 * time.Second
	// sessionTime is how long WireGuard uses a session (REJECT_AFTER_TIME).
	sessionTime = 3 * time.Minute
)

// Encrypter configures the WireGuard links of one namespace, and implements kernel.WireGuard. Create one with New.
type Encrypter struct {
	inside func(func() error) error

	mu sync.Mutex // guards the fields below
	// busy holds a semaphore per link that admits one call at a time, so that calls do not pile up in a hung userspace
	// WireGuard.
	busy map[string]chan struct{}
	// sent holds the endpoint that we last configured for each peer, by link. WireGuard replaces an endpoint with the
	// address that the peer really sends from, and this map lets us avoid overwriting that address.
	sent map[string]map[netstate.PublicKey]netip.AddrPort
}

// New returns an Encrypter for the links of a namespace. The callback must run its argument on a thread in that
// namespace.
func New(inside func(func() error) error) *Encrypter {
	return &Encrypter{inside: inside, busy: make(map[string]chan struct{}), sent: make(map[string]map[netstate.PublicKey]netip.AddrPort)}
}

// Set updates a link's key, port and peers to match want. Unchanged peers are not disturbed.
func (e *Encrypter) Set(ctx context.Context, want netstate.Encryption) error {
	return e.ask(ctx, want.Link, func(client *wgctrl.Client, there *wgtypes.Device) error {
		e.mu.Lock()
		sent := e.sent[want.Link]
		e.mu.Unlock()
		if change, differs := difference(there, want, sent); differs {
			if err := client.ConfigureDevice(want.Link, change); portTaken(err) {
				return cnm.E("", cnm.Exists, fmt.Errorf("UDP port %d: in use by another program, perhaps another dnetd; stop it", want.Port))
			} else if err != nil {
				return err
			}
		}
		sent = make(map[netstate.PublicKey]netip.AddrPort)
		for _, p := range want.Peers {
			sent[p.Key] = p.Endpoint
		}
		e.mu.Lock()
		e.sent[want.Link] = sent
		e.mu.Unlock()
		return nil
	})
}

// Compare describes how a link's configuration differs from want, or returns "" if it matches. It ignores endpoints and
// keepalives, since they change with the network path.
func (e *Encrypter) Compare(ctx context.Context, want netstate.Encryption) (string, error) {
	answer := make(chan string, 1)
	err := e.ask(ctx, want.Link, func(_ *wgctrl.Client, there *wgtypes.Device) error {
		answer <- compare(there, want)
		return nil
	})
	if err != nil {
		return "", err
	}
	return <-answer, nil
}

func compare(there *wgtypes.Device, want netstate.Encryption) string {
	var differs []string
	if there.PrivateKey != privateKey(want) || there.ListenPort != int(want.Port) {
		differs = append(differs, "key or port")
	}
	allowed := make(map[netstate.PublicKey][]net.IPNet)
	for _, p := range there.Peers {
		allowed[netstate.PublicKey(p.PublicKey)] = p.AllowedIPs
	}
	for _, p := range want.Peers {
		if !sameIPs(allowed[p.Key], allowedIPs(p)) {
			differs = append(differs, fmt.Sprintf("peer %q", p.Name))
		}
		delete(allowed, p.Key)
	}
	if len(allowed) > 0 {
		differs = append(differs, "unknown peers")
	}
	return strings.Join(differs, ", ")
}

func privateKey(e netstate.Encryption) (key wgtypes.Key) {
	copy(key[:], e.Key)
	return key
}

// Steer passes the session state of each of the link's peers to the decide callback, and applies the updates that the
// callback returns. The callback runs on the caller's goroutine. It therefore never runs after Steer has returned, even
// if a request to WireGuard hangs.
func (e *Encrypter) Steer(ctx context.Context, link string, decide func(netstate.PublicKey, netstate.Session) netstate.Course) error {
	peers, err := ofPeers(ctx, e, link, func(p *wgtypes.Peer) *wgtypes.Peer { return p })
	if err != nil {
		return err
	}
	courses := make(map[netstate.PublicKey]netstate.Course)
	for key, p := range peers {
		session := netstate.Session{Met: met(p)}
		if p.Endpoint != nil {
			session.Endpoint = netip.AddrPortFrom(p.Endpoint.AddrPort().Addr().Unmap(), p.Endpoint.AddrPort().Port())
		}
		course := decide(key, session)
		if course.Keepalive && session.Met && p.PersistentKeepaliveInterval == 0 {
			course.Endpoint = cmp.Or(course.Endpoint, session.Endpoint)
		}
		if course.Endpoint.IsValid() {
			courses[key] = course
		}
	}
	if len(courses) == 0 {
		return nil
	}
	return e.ask(ctx, link, func(client *wgctrl.Client, there *wgtypes.Device) error {
		var change wgtypes.Config
		for _, p := range there.Peers { // update only the current peers, so that a peer removed meanwhile is not added again
			course, changes := courses[netstate.PublicKey(p.PublicKey)]
			if !changes {
				continue
			}
			change.Peers = append(change.Peers, follow(&p, course)...)
		}
		return client.ConfigureDevice(link, change)
	})
}

// follow returns the configuration changes that apply a NAT traversal update (a Course) to a peer. It does not restart
// the handshake of a peer that has a live session.
func follow(p *wgtypes.Peer, course netstate.Course) []wgtypes.PeerConfig {
	config := wgtypes.PeerConfig{PublicKey: p.PublicKey, Endpoint: net.UDPAddrFromAddrPort(course.Endpoint)}
	if !course.Restart || time.Since(p.LastHandshakeTime) < sessionTime {
		if p.PersistentKeepaliveInterval == 0 && met(p) && !course.Restart {
			config.PersistentKeepaliveInterval = new(keepaliveTime)
		}
		return []wgtypes.PeerConfig{config}
	}
	// Restart the handshake by removing the peer and adding it again with keepalives on. WireGuard then sends a
	// keepalive immediately, which starts the handshake.
	config.AllowedIPs, config.PersistentKeepaliveInterval = p.AllowedIPs, new(cmp.Or(p.PersistentKeepaliveInterval, keepaliveTime))
	changes := []wgtypes.PeerConfig{{PublicKey: p.PublicKey, Remove: true}, config}
	if !course.Keepalive {
		changes = append(changes, wgtypes.PeerConfig{PublicKey: p.PublicKey, PersistentKeepaliveInterval: new(p.PersistentKeepaliveInterval)})
	}
	return changes
}

func met(p *wgtypes.Peer) bool { return !p.LastHandshakeTime.IsZero() }

// Met returns the time of the last handshake with each of the link's peers, or the zero time if there was none.
func (e *Encrypter) Met(ctx context.Context, link string) (map[netstate.PublicKey]time.Time, error) {
	return ofPeers(ctx, e, link, func(p *wgtypes.Peer) time.Time { return p.LastHandshakeTime })
}

// Received returns the number of bytes received from each of the link's peers.
func (e *Encrypter) Received(ctx context.Context, link string) (map[netstate.PublicKey]int64, error) {
	return ofPeers(ctx, e, link, func(p *wgtypes.Peer) int64 { return p.ReceiveBytes })
}

// ofPeers calls the given function for each peer of a WireGuard link, and returns the results by the peer's public key.
func ofPeers[T any](ctx context.Context, e *Encrypter, link string, what func(*wgtypes.Peer) T) (map[netstate.PublicKey]T, error) {
	answer := make(chan map[netstate.PublicKey]T, 1)
	err := e.ask(ctx, link, func(_ *wgctrl.Client, there *wgtypes.Device) error {
		out := make(map[netstate.PublicKey]T)
		for i := range there.Peers {
			out[netstate.PublicKey(there.Peers[i].PublicKey)] = what(&there.Peers[i])
		}
		answer <- out
		return nil
	})
	if err != nil {
		return nil, err
	}
	return <-answer, nil
}

// ask calls the given function with a wgctrl client and the link's current configuration. It returns a Timeout error
// after answerTime.
func (e *Encrypter) ask(ctx context.Context, link string, question func(*wgctrl.Client, *wgtypes.Device) error) error {
	operation := fmt.Sprintf("encrypt by link %q", link)
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	silent := cnm.E(operation, cnm.Timeout, errors.New("the process that carries its packets does not answer; delete the link to have it re-created"))
	e.mu.Lock()
	if e.busy[link] == nil {
		e.busy[link] = make(chan struct{}, 1)
	}
	busy := e.busy[link]
	e.mu.Unlock()
	select {
	case busy <- struct{}{}:
	case <-ctx.Done():
		return silent // an earlier call for this link is still blocked
	}
	done := make(chan error, 1)
	go func() {
		defer func() { <-busy }()
		done <- e.connect(link, question)
	}()
	select {
	case err := <-done:
		if errors.Is(err, os.ErrNotExist) {
			return cnm.E(operation, cnm.NotFound, errors.New("the link does not exist"))
		} else if err != nil {
			return cnm.E(operation, cnm.KindOf(err), err)
		}
		return nil
	case <-ctx.Done():
		return silent
	}
}

// portTaken reports whether err is EADDRINUSE, including the text form in which wgctrl returns it for userspace
// WireGuard.
func portTaken(err error) bool {
	return errors.Is(err, syscall.EADDRINUSE) || (err != nil && strings.HasSuffix(err.Error(), fmt.Sprintf("errno=%d", -int(syscall.EADDRINUSE))))
}

func (e *Encrypter) connect(link string, question func(*wgctrl.Client, *wgtypes.Device) error) error {
	var client *wgctrl.Client
	// A socket stays in the namespace that it was opened in.
	if err := e.inside(func() (err error) { client, err = wgctrl.New(); return err }); err != nil {
		return err
	}
	defer client.Close() //nolint:errcheck // what was written has been answered
	there, err := client.Device(link)
	if err != nil {
		return err
	}
	return question(client, there)
}

// difference returns the configuration change that turns a link's current state into the wanted one.
func difference(there *wgtypes.Device, want netstate.Encryption, sent map[netstate.PublicKey]netip.AddrPort) (change wgtypes.Config, differs bool) {
	if key := privateKey(want); there.PrivateKey != key {
		change.PrivateKey, differs = &key, true
	}
	if port := int(want.Port); there.ListenPort != port {
		change.ListenPort, differs = &port, true
	}
	known := make(map[netstate.PublicKey]wgtypes.Peer)
	for _, p := range there.Peers {
		known[netstate.PublicKey(p.PublicKey)] = p
	}
	for _, p := range want.Peers {
		have, is := known[p.Key]
		delete(known, p.Key)
		if needsReset(p, &have) {
			change.Peers = append(change.Peers, wgtypes.PeerConfig{PublicKey: have.PublicKey, Remove: true})
			have, is = wgtypes.Peer{}, false
		}
		config := wgtypes.PeerConfig{PublicKey: wgtypes.Key(p.Key)}
		if allowed := allowedIPs(p); !is || !sameIPs(have.AllowedIPs, allowed) {
			config.ReplaceAllowedIPs, config.AllowedIPs = true, allowed
		}
		noEndpoint := !is || have.Endpoint == nil
		if p.Endpoint.IsValid() && (noEndpoint || (!p.Steered && outdated(have.Endpoint, sent[p.Key], p.Endpoint))) {
			config.Endpoint = net.UDPAddrFromAddrPort(p.Endpoint)
		}
		if interval := keepalive(p, have.PersistentKeepaliveInterval); have.PersistentKeepaliveInterval != interval {
			config.PersistentKeepaliveInterval = &interval
		}
		if config.ReplaceAllowedIPs || config.Endpoint != nil || config.PersistentKeepaliveInterval != nil {
			change.Peers = append(change.Peers, config)
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(known), func(a, b netstate.PublicKey) int { return slices.Compare(a[:], b[:]) }) {
		change.Peers = append(change.Peers, wgtypes.PeerConfig{PublicKey: wgtypes.Key(key), Remove: true})
	}
	return change, differs || len(change.Peers) > 0
}

// needsReset reports whether an unreachable peer must be removed and added again before a handshake can succeed. That
// is assumed if the last handshake lies in the future, which means that our clock was set back. If the peer's clock was
// set back too, WireGuard rejects the peer's new handshakes as replays. Removing the peer clears the stored timestamp.
func needsReset(p netstate.WireGuardPeer, have *wgtypes.Peer) bool {
	return p.Down && have.LastHandshakeTime.After(time.Now())
}

func allowedIPs(p netstate.WireGuardPeer) (out []net.IPNet) {
	for _, own := range p.Sources {
		out = append(out, net.IPNet{IP: own.AsSlice(), Mask: net.CIDRMask(own.BitLen(), own.BitLen())})
	}
	return out
}

func sameIPs(have, want []net.IPNet) bool {
	return len(have) == len(want) && !slices.ContainsFunc(want, func(w net.IPNet) bool {
		return !slices.ContainsFunc(have, func(h net.IPNet) bool { return h.String() == w.String() })
	})
}

// keepalive returns the keepalive interval that a peer should have, or zero for none. The "have" parameter is the
// current interval. A peer that uses NAT traversal keeps its keepalives if they are already on. Encrypter.Steer turns
// them on once it has found a path.
func keepalive(p netstate.WireGuardPeer, have time.Duration) time.Duration {
	switch {
	case p.Keepalive:
		return greetTime
	case p.Steered && have != 0:
		return keepaliveTime
	}
	return 0
}

// outdated reports whether a peer's current endpoint (have) must be overwritten with the desired endpoint (want). The
// two may differ for a good reason, because WireGuard learns endpoints by itself. So a differing endpoint is
// overwritten in only two cases: the desired endpoint is not the one that we last configured (sent), or the current
// endpoint is still a relay on a loopback address.
func outdated(have *net.UDPAddr, sent, want netip.AddrPort) bool {
	return !same(have, want) && (sent != want || have.IP.IsLoopback())
}

func same(have *net.UDPAddr, want netip.AddrPort) bool {
	address := have.AddrPort()
	return address.Addr().Unmap() == want.Addr().Unmap() && address.Port() == want.Port()
}
