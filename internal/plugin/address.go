package plugin

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// address is the socket or TCP address that a plugin listens on.
type address struct {
	// network is "unix" or "tcp".
	network string
	// at is the path of a socket, or a host with a port.
	at string
	// tls is nil for an unencrypted connection.
	tls *tls.Config
}

// host returns the Host header for requests. For a Unix socket it is the placeholder that Docker uses.
func (a address) host() string {
	if a.network == "unix" {
		return "plugin.moby.localhost"
	}
	return a.at
}

// address returns the plugin's address from its socket, .spec or .json file.
func (s source) address() (address, error) {
	switch s.kind {
	case fromSocket:
		return address{network: "unix", at: s.path}, checkLength(s.path)
	case fromSpec:
		content, err := readTrusted(s.path)
		if err != nil {
			return address{}, err
		}
		a, err := parseAddress(strings.TrimSpace(string(content)))
		return a, inFile(s.path, err)
	default:
		content, err := readTrusted(s.path)
		if err != nil {
			return address{}, err
		}
		a, err := parseJSON(content)
		return a, inFile(s.path, err)
	}
}

func inFile(path string, err error) error { return cnm.Wrap(fmt.Sprintf("file %q", path), err) }

func invalid(format string, values ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, values...))
}

// parseAddress parses unix:///path, or host:port with the scheme tcp, http or https.
func parseAddress(text string) (address, error) {
	const want = "want unix:///path or tcp://host:port"
	u, err := url.Parse(text)
	if err != nil || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return address{}, invalid("address %.100q: %s", text, want)
	}
	switch u.Scheme {
	case "unix":
		if u.Host != "" || !filepath.IsAbs(u.Path) {
			return address{}, invalid("address %.100q: the path of a socket is absolute: %s", text, want)
		}
		path := filepath.Clean(u.Path)
		return address{network: "unix", at: path}, checkLength(path)
	case "tcp", "http", "https":
		host, port, err := net.SplitHostPort(u.Host)
		if err != nil || host == "" || port == "" || strings.Trim(u.Path, "/") != "" {
			return address{}, invalid("address %.100q: %s", text, want)
		}
		a := address{network: "tcp", at: u.Host}
		if u.Scheme == "https" {
			a.tls = &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}
		}
		return a, nil
	}
	return address{}, invalid("address %.100q: %s", text, want)
}

// maxPath is the maximum length of a socket path in bytes: sockaddr_un's field minus the NUL (unix(7)).
const maxPath = 107

func checkLength(path string) error {
	if len(path) > maxPath {
		return invalid("socket %.120q: its path has %d bytes, and %d can be connected to", path, len(path), maxPath)
	}
	return nil
}

// jsonFile is the format of a plugin's NAME.json file.
type jsonFile struct {
	// Name is only informative. The file's name identifies the plugin.
	Name      string
	Addr      string
	TLSConfig *struct {
		// InsecureSkipVerify accepts any certificate. It must be set explicitly.
		InsecureSkipVerify bool
		// CAFile is a PEM file with the CAs for the plugin's certificate. Empty means the system's roots.
		CAFile string
		// CertFile and KeyFile are PEM files with our client certificate. Empty means none.
		CertFile, KeyFile string
	}
}

func parseJSON(content []byte) (address, error) {
	var file jsonFile
	if err := json.Unmarshal(content, &file); err != nil {
		return address{}, invalid("is not JSON of the expected form: %w", err)
	}
	a, err := parseAddress(file.Addr)
	if err != nil || file.TLSConfig == nil {
		return a, err
	}
	if a.network != "tcp" {
		return address{}, invalid("TLSConfig: is for addresses with tcp or https, not for a socket")
	}
	if a.tls == nil {
		host, _, err := net.SplitHostPort(a.at)
		if err != nil {
			return address{}, invalid("address %.100q: %w", file.Addr, err)
		}
		a.tls = &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}
	}
	a.tls.InsecureSkipVerify = file.TLSConfig.InsecureSkipVerify
	if path := file.TLSConfig.CAFile; path != "" {
		if a.tls.RootCAs, err = authorities(path); err != nil {
			return address{}, cnm.Wrap("CAFile", err)
		}
	}
	cert, key := file.TLSConfig.CertFile, file.TLSConfig.KeyFile
	if (cert == "") != (key == "") {
		return address{}, invalid("TLSConfig: CertFile and KeyFile go together")
	}
	if cert != "" {
		if a.tls.Certificates, err = identity(cert, key); err != nil {
			return address{}, err
		}
	}
	return a, nil
}

func authorities(path string) (*x509.CertPool, error) {
	content, err := readTrusted(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(content) {
		return nil, invalid("file %q: holds no certificate in PEM form", path)
	}
	return pool, nil
}

func identity(certPath, keyPath string) ([]tls.Certificate, error) {
	cert, err := readTrusted(certPath)
	if err != nil {
		return nil, cnm.Wrap("CertFile", err)
	}
	key, err := readTrusted(keyPath)
	if err != nil {
		return nil, cnm.Wrap("KeyFile", err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, invalid("CertFile %q and KeyFile %q: %w", certPath, keyPath, err)
	}
	return []tls.Certificate{pair}, nil
}

// isCertificate reports whether TLS failed because one side rejected the other's certificate. Retrying cannot fix that.
// The plugin's rejection of our certificate may arrive after we have sent the request (RFC 8446 section 4.4), but even
// then the plugin has not read the request.
func isCertificate(err error) bool {
	var verification *tls.CertificateVerificationError
	var record tls.RecordHeaderError
	var alert *net.OpError
	return errors.As(err, &verification) || errors.As(err, &record) || (errors.As(err, &alert) && alert.Op == "remote error")
}
