package membership

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cnm"
)

// Due reports whether it is time to renew the host's certificate.
func (f Directory) Due(at time.Time) (bool, error) {
	certificate, err := f.Certificate()
	if err != nil {
		return false, err
	}
	return ca.Due(certificate, at), nil
}

// Renew gets a new certificate for the host's existing key, and writes it to the certificate file, which clients and
// servers reread. If this host has the CA key, it signs the certificate itself. Otherwise it asks a host that has the
// key. Pass moved as true if the host's IP address has changed, to get a certificate for the new address.
func (c Client) Renew(ctx context.Context, moved bool) error {
	const op = "renew the certificate of this host"
	key, err := os.ReadFile(c.KeyFile())
	if err != nil {
		return cnm.E(op, cnm.Forbidden, err)
	}
	request, err := ca.RequestAgain(key)
	if err != nil {
		return cnm.Wrap(op, err)
	}
	own, err := c.Authority()
	var certificate []byte
	if err == nil {
		host, loadErr := c.Load()
		if loadErr != nil {
			return cnm.Wrap(op, loadErr)
		}
		certificate, err = own.Issue(request, ca.Host{ID: host.ID, Address: host.Address})
	} else if errors.Is(err, cnm.NotFound) {
		var answer credentialsReply
		if err = c.ask(ctx, renewPath, requestTimeout, renewRequest{Request: request, Moved: moved}, &answer); err == nil {
			certificate = answer.Certificate
		}
	}
	if err == nil {
		err = c.checkRenewed(certificate)
	}
	if err != nil {
		return cnm.Wrap(op, err)
	}
	return cnm.Wrap(op, c.write(certificateFile, certificate))
}

// checkRenewed refuses to replace a currently valid certificate with an invalid one, such as one issued by a host whose
// clock is far behind.
func (f Directory) checkRenewed(certificate []byte) error {
	is, err := ca.ParseCertificate(certificate)
	if err != nil {
		return err
	}
	if was, err := f.Certificate(); err == nil && ca.Current(was, time.Now()) && !ca.Current(is, time.Now()) {
		return cnm.E("", cnm.Invalid, errors.New("the new one is not valid now; check the clocks of this host and of the etcd members"))
	}
	return nil
}

// TakeKey fetches the CA key from another host, so that this host can admit new hosts.
func (c Client) TakeKey(ctx context.Context) error {
	authority, err := c.fetchAuthority(ctx)
	if err != nil {
		return err
	}
	_, key, err := authority.PEM()
	if err != nil {
		return err
	}
	return cnm.Wrap("save the cluster CA key", c.write(authorityKeyFile, key))
}

// ask sends a request to each known join server in turn, until one succeeds. The limit parameter is the timeout per
// server.
func (c Client) ask(ctx context.Context, path string, limit time.Duration, in renewRequest, out any) error {
	host, err := c.Load()
	if err != nil {
		return err
	}
	var servers []string
	for _, server := range host.joinServers() {
		servers = append(servers, server.String())
	}
	return c.askAt(ctx, servers, path, limit, in, out)
}

// askAt is like ask, for the given join servers.
func (c Client) askAt(ctx context.Context, servers []string, path string, limit time.Duration, in renewRequest, out any) error {
	configuration, err := c.joinServerTLS()
	if err != nil {
		return err
	}
	if len(servers) == 0 {
		return cnm.E("", cnm.Unavailable, errors.New("no other host is an etcd member"))
	}
	var errs []error
	for _, server := range servers {
		conn, err := dialTLS(ctx, c.Network, server, configuration)
		if err == nil {
			err = ask(ctx, conn, path, limit, in, out)
			_ = conn.Close()
			if err == nil {
				return nil
			}
		}
		errs = append(errs, cnm.Wrap("ask "+server, err))
	}
	return errors.Join(errs...)
}
