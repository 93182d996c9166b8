package membership

import (
	"context"
	"crypto/tls"
	"errors"
	"net/netip"
	"os"

	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cnm"
)

// A host that has lost its credentials, or no longer finds its cluster, joins it again without leaving it.

// Trusts reports whether a token is for this host's cluster.
func (f Directory) Trusts(token ca.Token) bool {
	own, err := f.trusted()
	return err == nil && own == token.Authority
}

// Key returns the host's private key in PEM form, or nil unless it matches the host's certificate.
func (f Directory) Key() []byte {
	key, keyErr := os.ReadFile(f.KeyFile())
	certificate, certificateErr := os.ReadFile(f.CertificateFile())
	if _, err := tls.X509KeyPair(certificate, key); errors.Join(keyErr, certificateErr, err) != nil {
		return nil
	}
	return key
}

// FindOriginalBy is like [Client.FindOriginal], but asks the join server at the given host, with an optional port.
func (c Client) FindOriginalBy(ctx context.Context, server string) (original netip.Addr, err error) {
	at, err := withJoinPort(server)
	if err != nil {
		return original, err
	}
	var seen probeReply
	if err = c.askAt(ctx, []string{at}, probePath, probeTime, renewRequest{}, &seen); err == nil && seen.Alive {
		original = seen.Address
	}
	return original, err
}

// Rejoin replaces the host record and credentials with those of a new join. The etcd member keeps its data unless the
// host's address has changed, in which case the member could not run anyway.
func (f Directory) Rejoin(was *Host, in *Joined) error {
	const op = "save the membership"
	host := in.Host
	if host.Address == was.Address && !host.Worker {
		host.Member, host.MemberID, host.Peers, host.StoreToken = was.Member, was.MemberID, was.Peers, was.StoreToken
	} else if err := os.RemoveAll(f.Store()); err != nil {
		return cnm.E(op, cnm.Forbidden, err)
	}
	if host.Worker { // with the CA key, it would go on admitting hosts
		if err := errors.Join(os.RemoveAll(f.file(authorityKeyFile)), os.RemoveAll(f.spare().file(authorityKeyFile))); err != nil {
			return cnm.E(op, cnm.Forbidden, err)
		}
	}
	if err := errors.Join(f.write(keyFile, in.Credentials.Key), f.write(certificateFile, in.Credentials.Certificate)); err != nil {
		return cnm.Wrap(op, err)
	}
	return f.Update(host)
}
