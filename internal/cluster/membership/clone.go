package membership

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cnm"
)

// A host that boots at another address has either moved or is a copy of a disk. This file finds out which.

// identityName is the TLS server name for which every host presents its own certificate at JoinPort. Older releases do not.
const identityName = "host.dnet.invalid"

// probeTime bounds the search for another instance of a host.
const probeTime = 30 * time.Second

// probeReply is the answer to a host that asks whether another instance of it is running.
type probeReply struct {
	// Address is the host's in the cluster, and Alive says that it answers there.
	Address netip.Addr `json:"address"`
	Alive   bool       `json:"alive"`
}

// identify is a tls.Config.GetCertificate.
func (f Directory) identify(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if hello.ServerName != identityName {
		return nil, nil
	}
	pair, err := tls.LoadX509KeyPair(f.CertificateFile(), f.KeyFile())
	return &pair, err
}

// ServeIdentity takes the place of a join server on a host without one: it only proves who the host is. It closes the listener when ctx is done.
func (f Directory) ServeIdentity(ctx context.Context, listener net.Listener, log *slog.Logger) error {
	identify := func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		return f.identify(&tls.ClientHelloInfo{ServerName: identityName})
	}
	return serve(ctx, listener, http.NotFoundHandler(), &tls.Config{MinVersion: tls.VersionTLS13, GetCertificate: identify}, log)
}

// Answers reports whether the daemon of a host proves its identity at an address.
func (c Client) Answers(ctx context.Context, h ca.Host) bool {
	trusted, err := c.TLS()
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, callbackTimeout)
	defer cancel()
	conn, err := dialTLS(ctx, c.Network, netip.AddrPortFrom(h.Address, JoinPort).String(), &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: identityName,
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection checks the chain, and the ID in place of the name
		VerifyConnection: func(state tls.ConnectionState) error {
			leaf := state.PeerCertificates[0]
			if leaf.Subject.CommonName != h.ID {
				return ca.ErrStranger
			}
			_, err := leaf.Verify(x509.VerifyOptions{Roots: trusted.RootCAs, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
			return err
		},
	})
	if err == nil {
		_ = conn.Close() // the handshake was all
	}
	return err == nil
}

// FindOriginal asks a peer whether another instance of this host is running, and returns its address; the zero Addr if it is
// silent. An error means that no peer could tell.
func (c Client) FindOriginal(ctx context.Context, host *Host) (netip.Addr, error) {
	var seen probeReply
	err := c.ask(ctx, probePath, probeTime, renewRequest{}, &seen)
	switch {
	case err == nil && seen.Alive:
		return seen.Address, nil
	case err == nil:
		return netip.Addr{}, nil
	case c.Answers(ctx, ca.Host{ID: host.ID, Address: host.Address}):
		return host.Address, nil
	case errors.Is(err, cnm.Unsupported): // a peer of an older release was reached, so the silence is not that of this host's link
		return netip.Addr{}, ctx.Err()
	}
	return netip.Addr{}, err
}

// probe looks for another instance of the host that asks. A stopped daemon is not a dead host, and another machine may have got
// the address, so both the daemon and the tunnel are asked to prove the host's keys.
func (d *JoinServer) probe(w http.ResponseWriter, r *http.Request, owner ca.Host) {
	control := http.NewResponseController(w)
	_, _ = control.SetReadDeadline(time.Time{}), control.SetWriteDeadline(time.Now().Add(probeTime))
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	tunnel := make(chan bool, 1)
	go func() { tunnel <- d.Tunnel != nil && d.Tunnel(ctx, owner.ID) }()
	alive := d.client.Answers(ctx, owner)
	if alive {
		cancel()
	}
	alive = <-tunnel || alive
	if r.Context().Err() != nil {
		refuse(w, cnm.E("", cnm.Unavailable, r.Context().Err()))
		return
	}
	if alive {
		d.log.Debug("a clone of a host has started, and is kept out of the cluster", "host", owner.Address, "clone", r.RemoteAddr)
	}
	reply(w, probeReply{Address: owner.Address, Alive: alive})
}
