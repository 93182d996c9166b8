package configfile

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
)

// TLS loads the TLS configuration for connecting to the store. It returns nil if no files are configured.
func (c Client) TLS() (*tls.Config, error) {
	if c.TLSCACert == "" {
		return nil, nil
	}
	return LoadTLS(c.TLSCACert, c.TLSCert, c.TLSKey)
}

// LoadTLS builds a client TLS configuration from PEM files: the CA that signed the server's certificate, and the
// client's own certificate and key.
func LoadTLS(authority, certificate, key string) (*tls.Config, error) {
	pem, err := os.ReadFile(authority)
	if err != nil {
		return nil, fmt.Errorf("certificate authority: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("certificate authority %q: contains no PEM certificate", authority)
	}
	pair, err := tls.LoadX509KeyPair(certificate, key)
	if err != nil {
		return nil, fmt.Errorf("certificate %q with key %q: %w", certificate, key, err)
	}
	return &tls.Config{RootCAs: pool, Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}, nil
}
