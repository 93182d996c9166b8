package membership

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/netip"

	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cnm"
)

// standingPath is the URL path at which every host's join port tells its Standing.
const standingPath = "/standing"

// Standing is a host's view of the etcd members and of their generation. A host can report it without quorum, so a
// recovery and a restore ask for it.
type Standing struct {
	Known  lineage.Known    `json:"known"`
	Stores []netip.AddrPort `json:"stores"`
}

// serveStanding sends this host's Standing to an administrator host. It checks only the client's certificate, because the admission
// records are in the cluster store, which may lack quorum.
func (f Directory) serveStanding(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost || r.URL.Path != standingPath {
		http.NotFound(w, r)
		return
	}
	if owner, err := f.verify(r.TLS); err != nil || owner.Worker {
		writeError(w, cnm.E("", cnm.Forbidden, errors.New("only administrator hosts of the cluster get an answer")))
		return
	}
	host, err := f.Load()
	if err != nil {
		writeError(w, err)
		return
	}
	reply(w, Standing{Known: host.Known, Stores: host.Stores})
}

// verify returns the host at the other end of a connection, if the cluster's CA has certified it.
func (f Directory) verify(state *tls.ConnectionState) (ca.Host, error) {
	trusted, err := f.TLS()
	if err != nil {
		return ca.Host{}, err
	}
	if len(state.PeerCertificates) == 0 {
		return ca.Host{}, ca.ErrStranger
	}
	leaf := state.PeerCertificates[0]
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: trusted.RootCAs, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil {
		return ca.Host{}, err
	}
	return ca.Owner(leaf)
}

// dialHost connects to a host's join port. The host must present a certificate of this cluster, for which accept
// returns true.
func (c Client) dialHost(ctx context.Context, at string, accept func(ca.Host) bool) (*tls.Conn, error) {
	own, err := c.TLS()
	if err != nil {
		return nil, err
	}
	return dialTLS(ctx, c.Network, at, &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: identityName, GetClientCertificate: own.GetClientCertificate,
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection checks the chain, and the host in place of the name
		VerifyConnection: func(state tls.ConnectionState) error {
			host, err := c.verify(&state)
			if err == nil && !accept(host) {
				err = ca.ErrStranger
			}
			return err
		},
	})
}

// AskStanding asks an administrator host, given by name or address with an optional port.
func (c Client) AskStanding(ctx context.Context, host string) (out Standing, err error) {
	at, err := withJoinPort(host)
	if err != nil {
		return out, err
	}
	ctx, cancel := context.WithTimeout(ctx, callbackTimeout)
	defer cancel()
	conn, err := c.dialHost(ctx, at, func(h ca.Host) bool { return !h.Worker })
	if err != nil {
		return out, err
	}
	defer conn.Close() //nolint:errcheck // the answer was read, or is not wanted
	err = ask(ctx, conn, standingPath, callbackTimeout, struct{}{}, &out)
	return out, err
}
