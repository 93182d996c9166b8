package daemon

import (
	"crypto/tls"
	"errors"
	"sync/atomic"

	"github.com/docker/libnetwork/cmd/internal/settings"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
)

// certificates are those that TCP sockets use, which a reload replaces.
type certificates struct{ current atomic.Pointer[tls.Config] }

// loadTLS reads the files; nil means that there are none.
func loadTLS(d *configfile.Dnet) (*tls.Config, error) {
	if d.TLSCert == "" {
		return nil, nil
	}
	files, err := configfile.LoadTLS(d.TLSCACert, d.TLSCert, d.TLSKey)
	if err != nil {
		return nil, cnm.E("TLS", cnm.Invalid, err)
	}
	return &tls.Config{
		Certificates: files.Certificates, ClientCAs: files.RootCAs, MinVersion: tls.VersionTLS12,
		ClientAuth: tls.RequireAndVerifyClientCert, NextProtos: []string{"http/1.1"},
	}, nil
}

// loadToken reads the token of clients by TCP; nil means that there is none.
func loadToken(d *configfile.Dnet) (*string, error) {
	if d.TokenFile == "" {
		return nil, nil
	}
	token, err := settings.ReadToken(d.TokenFile)
	return &token, err
}

// config is what a listener needs: each connection gets the certificates of the moment.
func (c *certificates) config() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			if current := c.current.Load(); current != nil {
				return current, nil
			}
			return nil, errors.New("no certificates found")
		},
	}
}
