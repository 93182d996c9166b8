package daemon

import (
	"crypto/tls"
	"errors"
	"sync/atomic"

	"github.com/docker/libnetwork/cmd/internal/settings"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
)

// certificates holds the TLS configuration of TCP listeners. A reload replaces it.
type certificates struct{ current atomic.Pointer[tls.Config] }

// loadTLS reads the TLS files. It returns nil if none are configured.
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

// loadToken reads the bearer token for TCP clients. It returns nil if none is configured.
func loadToken(d *configfile.Dnet) (*string, error) {
	if d.TokenFile == "" {
		return nil, nil
	}
	token, err := settings.ReadToken(d.TokenFile)
	return &token, err
}

// config returns a listener's TLS configuration, which gives each new connection the current certificates.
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
