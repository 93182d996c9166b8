// Package membership stores a host's cluster credentials, and implements both sides of the join protocol. It is for clusters with
// the built-in etcd; package manager drives it.
package membership

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/atomicfile"
)

// Ports of a cluster's hosts. Those that etcd has by default belong to Kubernetes, which may be on the same host.
const (
	// JoinPort is the port of the join server.
	JoinPort = 2386
	// StorePort is where a member of the store answers all hosts, and PeerPort where it answers the other members.
	StorePort = 2387
	PeerPort  = 2388
)

// RecoverFlag follows the directory in the arguments of dnet-store to make its member the only one.
const RecoverFlag = "--recover"

// Directory holds a host's membership and credentials. It is created and removed atomically.
type Directory string

// Names of files in the directory.
const (
	hostFile         = "host.json"
	authorityFile    = "authority.pem"
	authorityKeyFile = "authority-key.pem"
	certificateFile  = "host.pem"
	keyFile          = "host-key.pem"
	tokenFile        = "tokens.json"
)

// Suffixes of a directory that is being created or removed.
const (
	suffixNew = ".new"
	suffixOld = ".old"
)

// Host is what a host knows of itself and of the cluster.
type Host struct {
	// Version is the format of the whole directory. The first format, 0, omits it.
	Version int `json:"version,omitempty"`
	// ID is the engine's ID, and Name the host name.
	ID   string `json:"id"`
	Name string `json:"name"`
	// Address is where the other hosts reach this one.
	Address netip.Addr `json:"address"`
	// Named says that the user has chosen the address. Any other one follows the way to the other hosts.
	Named bool `json:"named,omitempty"`
	// Local is the host's address on a link, if NAT hides that from the others. With NAT they cannot call the host at all, and
	// Address only stands for it in certificates.
	Local netip.Addr `json:"local,omitzero"`
	NAT   bool       `json:"nat,omitempty"`
	// Detour says that the host reached no etcd member at its address when it joined.
	Detour bool `json:"detour,omitempty"`
	// Worker says that the host joined with that role. The members of the store enforce it, whatever this says.
	Worker bool `json:"worker,omitempty"`
	// JoinServer is the join server that this host knows best, and Stores are the client endpoints of the voting etcd members.
	JoinServer netip.AddrPort   `json:"door"`
	Stores     []netip.AddrPort `json:"stores"`
	// StoreToken distinguishes a store that this host has begun from earlier ones at the same addresses.
	StoreToken string `json:"store_token,omitempty"`
	// Member says that the daemon runs a member of the store, and MemberID which one; 0 is one that has only begun.
	Member   bool   `json:"member"`
	MemberID uint64 `json:"member_id,omitempty"`
	// Peers are the hosts whose members were there when this one became a member, itself included; the first one of a
	// cluster has none.
	Peers []netip.Addr `json:"peers,omitempty"`
}

// Credentials prove who a host is, in PEM form.
type Credentials struct {
	Authority, Certificate, Key []byte
	// AuthorityKey is the CA key; nil on hosts without a join server.
	AuthorityKey []byte
}

// In returns the directory of a daemon with that data dir.
func In(dataDir string) Directory { return Directory(filepath.Join(dataDir, "cluster")) }

func (f Directory) file(name string) string { return filepath.Join(string(f), name) }

// AuthorityFile is the certificate of the cluster's authority, in PEM form like the others: for programs that read them
// by themselves.
func (f Directory) AuthorityFile() string { return f.file(authorityFile) }

// CertificateFile returns the path of the host's certificate.
func (f Directory) CertificateFile() string { return f.file(certificateFile) }

// KeyFile returns the path of the host's private key.
func (f Directory) KeyFile() string { return f.file(keyFile) }

// Store is where a member of the store keeps its data.
func (f Directory) Store() string { return f.file("store") }

// Create makes the directory, at once: a host that is killed meanwhile is in the cluster or is not.
func (f Directory) Create(h Host, p Credentials) error {
	const op = "save the membership"
	if _, err := os.Stat(string(f)); !errors.Is(err, fs.ErrNotExist) {
		return cnm.E(op, cnm.Exists, fmt.Errorf("directory %q already exists", string(f)))
	}
	text, err := json.MarshalIndent(h, "", "  ")
	if err != nil {
		return cnm.E(op, cnm.Internal, err)
	}
	hidden := f + suffixNew
	if err := os.RemoveAll(string(hidden)); err != nil {
		return cnm.E(op, cnm.Forbidden, err)
	}
	if err := os.MkdirAll(string(hidden), 0o700); err != nil {
		return cnm.E(op, cnm.Forbidden, err)
	}
	for name, content := range map[string][]byte{
		hostFile: text, authorityFile: p.Authority, certificateFile: p.Certificate, keyFile: p.Key, authorityKeyFile: p.AuthorityKey,
	} {
		if content == nil {
			continue
		}
		if err := hidden.write(name, content); err != nil {
			return errors.Join(cnm.Wrap(op, err), os.RemoveAll(string(hidden)))
		}
	}
	return cnm.Wrap(op, f.replace(hidden, f))
}

// Update replaces what the directory says of the host.
func (f Directory) Update(h Host) error {
	text, err := json.MarshalIndent(h, "", "  ")
	if err != nil {
		return cnm.E("save the membership", cnm.Internal, err)
	}
	return cnm.Wrap("save the membership", f.write(hostFile, text))
}

// replace renames a directory, so that it lasts.
func (f Directory) replace(from, to Directory) error {
	err := os.Rename(string(from), string(to))
	if err == nil {
		err = syncFile(filepath.Dir(string(f)))
	}
	if err != nil {
		return cnm.E("", cnm.Forbidden, err)
	}
	return nil
}

// write writes a private file, which is on the disk then.
func (f Directory) write(name string, content []byte) error {
	if err := atomicfile.Write(f.file(name), content, 0o600); err != nil {
		return err
	}
	if err := errors.Join(syncFile(f.file(name)), syncFile(string(f))); err != nil {
		return cnm.E("write "+f.file(name), cnm.Internal, err)
	}
	return nil
}

func syncFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// Remove forgets the membership, and the data of a member of the store.
func (f Directory) Remove() error {
	const op = "delete the membership"
	if err := os.RemoveAll(string(f + suffixOld)); err != nil {
		return cnm.E(op, cnm.Forbidden, err)
	}
	if err := f.replace(f, f+suffixOld); err != nil {
		return cnm.Wrap(op, err)
	}
	return f.Tidy()
}

// Tidy removes what a host has left that was killed while it joined, left or restored.
func (f Directory) Tidy() error {
	for _, left := range []Directory{f + suffixNew, f + suffixOld} {
		// On a disk that is read-only even what is not there cannot be removed.
		if _, err := os.Lstat(string(left)); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := os.RemoveAll(string(left)); err != nil {
			return cnm.E("remove the leftovers of a membership", cnm.Forbidden, err)
		}
	}
	return f.undoRestore()
}

// Load returns what the directory says; the error is NotFound if there is none.
func (f Directory) Load() (*Host, error) {
	op := fmt.Sprintf("membership in %q", string(f))
	text, err := os.ReadFile(f.file(hostFile))
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(string(f)); errors.Is(err, fs.ErrNotExist) {
			return nil, cnm.E(op, cnm.NotFound, errors.New("this host is in no cluster"))
		}
		return nil, cnm.E(op, cnm.Invalid, errors.New(hostFile+" is missing; restore it, or remove the directory to leave the cluster"))
	}
	if err != nil {
		return nil, cnm.E(op, cnm.Forbidden, err)
	}
	h := new(Host)
	if err := json.Unmarshal(text, h); err != nil {
		return nil, cnm.E(op, cnm.Invalid, fmt.Errorf("%s: %w", hostFile, err))
	}
	if err := cnm.CheckVersion(h.Version, 0); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	return h, nil
}

// Authority returns the cluster's CA. The error is NotFound on a host without the CA key.
func (f Directory) Authority() (*ca.Authority, error) {
	key, err := os.ReadFile(f.file(authorityKeyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, cnm.E("cluster CA key", cnm.NotFound, errors.New("another host has it"))
	}
	certificate, certificateErr := os.ReadFile(f.AuthorityFile())
	if err := errors.Join(err, certificateErr); err != nil {
		return nil, cnm.E("cluster CA", cnm.Forbidden, err)
	}
	return ca.Load(certificate, key)
}

// AuthorityCertificate returns the certificate of the cluster's CA.
func (f Directory) AuthorityCertificate() (*x509.Certificate, error) {
	text, err := os.ReadFile(f.AuthorityFile())
	if err != nil {
		return nil, cnm.E("", cnm.Forbidden, err)
	}
	return ca.ParseCertificate(text)
}

// trusted returns the fingerprint of the cluster's authority.
func (f Directory) trusted() (ca.Fingerprint, error) {
	certificate, err := f.AuthorityCertificate()
	if err != nil {
		return ca.Fingerprint{}, err
	}
	return ca.FingerprintOf(certificate), nil
}

// TLS is for clients of the store.
func (f Directory) TLS() (*tls.Config, error) {
	var p Credentials
	var errs [3]error
	p.Authority, errs[0] = os.ReadFile(f.AuthorityFile())
	p.Certificate, errs[1] = os.ReadFile(f.CertificateFile())
	p.Key, errs[2] = os.ReadFile(f.KeyFile())
	if err := errors.Join(errs[:]...); err != nil {
		return nil, cnm.E("certificates of the cluster", cnm.Forbidden, err)
	}
	out, err := p.TLS()
	if err != nil {
		return nil, err
	}
	// Connections last longer than a certificate is valid, and new ones show the latest.
	out.Certificates, out.GetClientCertificate = nil, func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(f.CertificateFile(), f.KeyFile())
		return &pair, err
	}
	return out, nil
}

// Certificate returns the host's certificate.
func (f Directory) Certificate() (*x509.Certificate, error) {
	text, err := os.ReadFile(f.CertificateFile())
	if err != nil {
		return nil, cnm.E("certificate of this host", cnm.Forbidden, err)
	}
	return ca.ParseCertificate(text)
}

// ServerTLS is for a server that only hosts with a certificate of the cluster connect to.
func (f Directory) ServerTLS() (*tls.Config, error) {
	client, err := f.TLS()
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: client.RootCAs,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return client.GetClientCertificate(nil) },
	}, nil
}

// TLS is for clients of the store, and of other hosts' servers.
func (p Credentials) TLS() (*tls.Config, error) {
	pair, err := tls.X509KeyPair(p.Certificate, p.Key)
	if err != nil {
		return nil, cnm.E("certificate of this host", cnm.Invalid, err)
	}
	trusted, err := ca.ParseCertificate(p.Authority)
	if err != nil {
		return nil, err
	}
	out := &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
	out.RootCAs.AddCert(trusted)
	return out, nil
}
