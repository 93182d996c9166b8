// Package ca is the certificate authority of a cluster. It issues host certificates and join tokens, and does no I/O.
package ca

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// HostLife is how long a host certificate is valid after it is issued. To tolerate wrong clocks, the validity of every
// certificate starts in 1970, and the CA certificate never expires.
const HostLife = 365 * 24 * time.Hour

// ClockSkew is the maximum tolerated difference between the clocks of two hosts.
const ClockSkew = 24 * time.Hour

// noEnd returns the NotAfter time of a certificate that never expires (RFC 5280 section 4.1.2.5).
func noEnd() time.Time { return time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC) }

// Authority signs the certificates of one cluster's hosts.
type Authority struct {
	certificate *x509.Certificate
	key         ed25519.PrivateKey
}

// Host is the identity in a host certificate.
type Host struct {
	// ID is the ID of the host's engine, which identifies the host in the cluster.
	ID string
	// Address is the address at which other hosts reach this host.
	Address netip.Addr
	// Worker is true if the host may write only its own records. A worker's certificate is not valid for TLS servers.
	Worker bool
}

// workerUnit is the organizational unit of a worker's certificate.
const workerUnit = "worker"

// New creates the CA of a new cluster.
func New() (*Authority, error) {
	public, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, cnm.E("create cluster CA", cnm.Internal, err)
	}
	// The CA key also signs TLS handshakes, so that a joining host can verify that the join server has the CA key.
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "dnet cluster"}, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
	}
	certificate, err := sign(template, template, public, key, noEnd())
	if err != nil {
		return nil, err
	}
	return &Authority{certificate: certificate, key: key}, nil
}

// Load parses a CA from the certificate and key that Authority.PEM returned.
func Load(certificate, key []byte) (*Authority, error) {
	parsed, err := ParseCertificate(certificate)
	if err != nil {
		return nil, err
	}
	private, err := parseKey(key)
	if err != nil {
		return nil, err
	}
	if !private.Public().(ed25519.PublicKey).Equal(parsed.PublicKey) {
		return nil, cnm.E("cluster CA key", cnm.Invalid, errors.New("does not match its certificate"))
	}
	return &Authority{certificate: parsed, key: private}, nil
}

// PEM returns the CA's certificate and its private key, in PEM form. Only the key is secret.
func (a *Authority) PEM() (certificate, key []byte, err error) {
	key, err = keyPEM(a.key)
	return certificatePEM(a.certificate), key, err
}

// Fingerprint returns the CA's fingerprint, which join tokens contain.
func (a *Authority) Fingerprint() Fingerprint { return FingerprintOf(a.certificate) }

// FingerprintOf returns the fingerprint of a CA certificate.
func FingerprintOf(c *x509.Certificate) (out Fingerprint) {
	sum := sha256.Sum256(c.Raw)
	copy(out[:], sum[:])
	return out
}

// ServerTLS returns the TLS configuration for a server that clients identify by the CA's fingerprint. A client
// certificate is optional, but must be signed by this CA. The handshake ignores the certificate's validity period, so
// that a host can renew a certificate that was dated by a wrong clock. The request handler must check that period.
func (a *Authority) ServerTLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequestClientCert, ClientCAs: a.pool(),
		VerifyConnection: func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 {
				return nil
			}
			return state.PeerCertificates[0].CheckSignatureFrom(a.certificate)
		},
		Certificates: []tls.Certificate{{Certificate: [][]byte{a.certificate.Raw}, PrivateKey: a.key, Leaf: a.certificate}},
	}
}

func (a *Authority) pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(a.certificate)
	return pool
}

// ClientTLS returns a TLS configuration that accepts only a server presenting the CA certificate with the given
// fingerprint. It ignores the certificate's names, addresses and dates.
func ClientTLS(authority Fingerprint) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		//nolint:gosec // VerifyConnection checks more than the usual way does: there is one certificate that it takes
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 || FingerprintOf(state.PeerCertificates[0]) != authority {
				return ErrStranger
			}
			return nil
		},
	}
}

// ErrStranger is the handshake error of ClientTLS when the server has a different CA. Do not modify it.
var ErrStranger = errors.New("the server does not match the join token")

// Request generates a host key, and a certificate signing request to pass to Issue. Both are PEM.
func Request() (request, key []byte, err error) {
	_, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, nil, cnm.E("generate host key", cnm.Internal, err)
	}
	if key, err = keyPEM(private); err != nil {
		return nil, nil, err
	}
	request, err = RequestAgain(key)
	return request, key, err
}

// RequestAgain returns a certificate signing request for an existing key.
func RequestAgain(key []byte) (request []byte, err error) {
	private, err := parseKey(key)
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, private)
	if err != nil {
		return nil, cnm.E("create host certificate request", cnm.Internal, err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: requestType, Bytes: der}), nil
}

// Due reports whether a certificate should be renewed at the given time. Renewal starts with a third of the lifetime
// left, to allow for the host or the CA being offline. A certificate that is not yet valid is due too: earlier releases
// set NotBefore from a clock that may have been ahead.
func Due(certificate *x509.Certificate, at time.Time) bool {
	return certificate.NotAfter.Sub(at) < HostLife/3 || at.Before(certificate.NotBefore)
}

// Current reports whether a time is within the validity period of a certificate.
func Current(certificate *x509.Certificate, at time.Time) bool {
	return !at.Before(certificate.NotBefore) && !at.After(certificate.NotAfter)
}

// Owner returns the host identity in a certificate.
func Owner(certificate *x509.Certificate) (Host, error) {
	if len(certificate.IPAddresses) == 1 {
		if address, ok := netip.AddrFromSlice(certificate.IPAddresses[0]); ok {
			worker := slices.Contains(certificate.Subject.OrganizationalUnit, workerUnit)
			return Host{ID: certificate.Subject.CommonName, Address: address.Unmap(), Worker: worker}, nil
		}
	}
	return Host{}, cnm.E("certificate", cnm.Invalid, errors.New("is not a host certificate"))
}

// Issue signs a host certificate for h. The request parameter is a PEM certificate signing request. Only its public key
// and signature are used.
func (a *Authority) Issue(request []byte, h Host) (certificate []byte, err error) {
	const op = "sign host certificate"
	der, err := decode(request, requestType)
	if err != nil {
		return nil, cnm.E(op, cnm.Invalid, err)
	}
	asked, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return nil, cnm.E(op, cnm.Invalid, err)
	}
	public, ok := asked.PublicKey.(ed25519.PublicKey)
	if !ok {
		return nil, cnm.E(op, cnm.Invalid, fmt.Errorf("the key is a %T; want an Ed25519 key", asked.PublicKey))
	}
	if err := asked.CheckSignature(); err != nil {
		return nil, cnm.E(op, cnm.Invalid, err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: h.ID}, IPAddresses: []net.IP{h.Address.AsSlice()}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}, BasicConstraintsValid: true,
	}
	if h.Worker {
		template.Subject.OrganizationalUnit, template.ExtKeyUsage = []string{workerUnit}, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	}
	signed, err := sign(template, a.certificate, public, a.key, time.Now().Add(HostLife))
	if err != nil {
		return nil, err
	}
	return certificatePEM(signed), nil
}

// sign sets a template's serial number and validity period, and signs it.
func sign(template, parent *x509.Certificate, public crypto.PublicKey, key ed25519.PrivateKey, end time.Time) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err == nil {
		template.SerialNumber, template.NotBefore, template.NotAfter = serial, time.Unix(0, 0), end
		var der []byte
		if der, err = x509.CreateCertificate(rand.Reader, template, parent, public, key); err == nil {
			var out *x509.Certificate
			if out, err = x509.ParseCertificate(der); err == nil {
				return out, nil
			}
		}
	}
	return nil, cnm.E("sign a certificate", cnm.Internal, err)
}

// Types of PEM blocks.
const (
	certificateType = "CERTIFICATE"
	requestType     = "CERTIFICATE REQUEST"
	keyType         = "PRIVATE KEY"
)

func decode(text []byte, kind string) ([]byte, error) {
	block, _ := pem.Decode(text)
	if block == nil || block.Type != kind {
		return nil, fmt.Errorf("want PEM of the type %q", kind)
	}
	return block.Bytes, nil
}

// ParseCertificate reads the first certificate of a text in PEM form.
func ParseCertificate(text []byte) (*x509.Certificate, error) {
	der, err := decode(text, certificateType)
	if err != nil {
		return nil, cnm.E("certificate", cnm.Invalid, err)
	}
	out, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, cnm.E("certificate", cnm.Invalid, err)
	}
	return out, nil
}

func certificatePEM(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: certificateType, Bytes: c.Raw})
}

func parseKey(text []byte) (ed25519.PrivateKey, error) {
	const op = "key of the cluster"
	der, err := decode(text, keyType)
	if err != nil {
		return nil, cnm.E(op, cnm.Invalid, err)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, cnm.E(op, cnm.Invalid, err)
	}
	key, ok := parsed.(ed25519.PrivateKey)
	if !ok {
		return nil, cnm.E(op, cnm.Invalid, fmt.Errorf("is a %T; want an Ed25519 key", parsed))
	}
	return key, nil
}

func keyPEM(key ed25519.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, cnm.E("encode a key", cnm.Internal, err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: keyType, Bytes: der}), nil
}
