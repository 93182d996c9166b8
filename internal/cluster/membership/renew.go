package membership

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/docker/libnetwork/internal/cluster/authority"
	"github.com/docker/libnetwork/internal/cnm"
)

// Due reports whether it is time to renew the host's certificate.
func (f Folder) Due(at time.Time) (bool, error) {
	certificate, err := f.Certificate()
	if err != nil {
		return false, err
	}
	return authority.Due(certificate, at), nil
}

// Renew gets another certificate for the host's key, from itself or from a host that has the authority's key. Clients
// and servers take it from its file. A host that has moved gets one for its new address.
func (f Folder) Renew(ctx context.Context, moved bool) error {
	const op = "renew the certificate of this host"
	key, err := os.ReadFile(f.KeyFile())
	if err != nil {
		return cnm.E(op, cnm.Forbidden, err)
	}
	request, err := authority.RequestAgain(key)
	if err != nil {
		return cnm.Wrap(op, err)
	}
	own, err := f.Authority()
	var certificate []byte
	if err == nil {
		host, loadErr := f.Load()
		if loadErr != nil {
			return cnm.Wrap(op, loadErr)
		}
		certificate, err = own.Issue(request, authority.Host{ID: host.ID, Address: host.Address})
	} else if errors.Is(err, cnm.NotFound) {
		var answer papers
		if err = f.ask(ctx, renewPath, reachTime, renewal{Request: request, Moved: moved}, &answer); err == nil {
			certificate = answer.Certificate
		}
	}
	if err == nil {
		err = f.checkRenewed(certificate)
	}
	if err != nil {
		return cnm.Wrap(op, err)
	}
	return cnm.Wrap(op, f.write(certificateFile, certificate))
}

// checkRenewed refuses to replace a valid certificate with one that is not, as from a host whose clock is far behind.
func (f Folder) checkRenewed(certificate []byte) error {
	is, err := authority.ParseCertificate(certificate)
	if err != nil {
		return err
	}
	if was, err := f.Certificate(); err == nil && authority.Current(was, time.Now()) && !authority.Current(is, time.Now()) {
		return cnm.E("", cnm.Invalid, errors.New("the new one is not valid now; check the clocks of this host and of the etcd members"))
	}
	return nil
}

// TakeKey gets the authority's key, so that this host can let others in. Only hosts that keep the store get it.
func (f Folder) TakeKey(ctx context.Context) error {
	const op = "get the cluster CA key"
	var answer papers
	if err := f.ask(ctx, keyPath, reachTime, renewal{}, &answer); err != nil {
		return cnm.Wrap(op, err)
	}
	certificate, err := os.ReadFile(f.AuthorityFile())
	if err != nil {
		return cnm.E(op, cnm.Forbidden, err)
	}
	if _, err := authority.Load(certificate, answer.AuthorityKey); err != nil {
		return cnm.Wrap(op, err)
	}
	return cnm.Wrap(op, f.write(authorityKeyFile, answer.AuthorityKey))
}

// ask asks the other hosts that may have the authority's key, until one answers within the limit.
func (f Folder) ask(ctx context.Context, path string, limit time.Duration, in renewal, out any) error {
	host, err := f.Load()
	if err != nil {
		return err
	}
	configuration, err := f.doorTLS()
	if err != nil {
		return err
	}
	doors := host.doors()
	if len(doors) == 0 {
		return cnm.E("", cnm.Unavailable, errors.New("no other host is an etcd member"))
	}
	var errs []error
	for _, door := range doors {
		conn, err := reach(ctx, door.String(), configuration)
		if err == nil {
			err = ask(ctx, conn, path, limit, in, out)
			_ = conn.Close()
			if err == nil {
				return nil
			}
		}
		errs = append(errs, cnm.Wrap("ask "+door.String(), err))
	}
	return errors.Join(errs...)
}
