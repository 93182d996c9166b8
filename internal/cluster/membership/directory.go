// Package membership stores a host's cluster credentials, and implements both sides of the join protocol. Only clusters
// with the built-in etcd use this package. The subpackage manager calls it to create, join and leave a cluster.
package membership

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/atomicfile"
	"github.com/docker/libnetwork/internal/util/durable"
)

// TCP ports on which a cluster host listens. They avoid etcd's default ports, which Kubernetes may use on the same
// host.
const (
	// JoinPort is the port of the join server.
	JoinPort = 2386
	// StorePort is an etcd member's client port, and PeerPort its port for the other members.
	StorePort = 2387
	PeerPort  = 2388
)

// Flags of dnet-store, which come after the directory argument.
const (
	// RecoverFlag restarts an etcd member as the only member of its cluster.
	RecoverFlag = "--recover"
	// DumpFlag prints the data in a member's directory as a lineage.Dump, in JSON.
	DumpFlag = "--dump"
)

// ErrDismissed is the error with which an etcd member exits on learning that the cluster has quorum without it, as after a recovery on
// another host. Do not modify it.
var ErrDismissed = errors.New("the cluster has quorum without this etcd member, and has gone on from other data")

// DismissedStatus is dnet-store's exit status for ErrDismissed.
const DismissedStatus = 3

// Directory is the path of the directory that holds a host's cluster membership and credentials. The directory is
// created and removed atomically.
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

// Suffixes that are added to the membership directory's name while the directory is being created or removed.
const (
	suffixNew = ".new"
	suffixOld = ".old"
)

// Host is a host's stored membership: its identity, role and the addresses of the etcd members.
type Host struct {
	// Version is the format version of the membership directory. Version 0 is omitted from the JSON.
	Version int `json:"version,omitempty"`
	// ID is the host's engine ID.
	ID string `json:"id"`
	// Name is the host name.
	Name string `json:"name"`
	// Address is where the other hosts reach this one.
	Address netip.Addr `json:"address"`
	// Named is true if the user set Address explicitly. If it is false, Address is detected automatically, and is
	// updated whenever the source address of the route to the other hosts changes.
	Named bool `json:"named,omitempty"`
	// Local is the IP address of this host's own network interface. It is set only if the other hosts see a different
	// address because of NAT.
	Local netip.Addr `json:"local,omitzero"`
	// NAT is true if this host is behind NAT and accepts no inbound connections. The Address field then holds a
	// placeholder, which is used only in certificates.
	NAT bool `json:"nat,omitempty"`
	// Detour is true if the host could not connect directly to any etcd member when it joined. It then also tries to
	// reach etcd through a join server.
	Detour bool `json:"detour,omitempty"`
	// Worker is true if the host joined as a worker. The etcd members enforce the role regardless of this field.
	Worker bool `json:"worker,omitempty"`
	// JoinServer is the join server that this host tries first.
	JoinServer netip.AddrPort `json:"door"`
	// Stores are the client endpoints of the voting etcd members.
	Stores []netip.AddrPort `json:"stores"`
	// StoreToken is a unique token for an etcd cluster that this host created. It distinguishes that cluster from
	// earlier ones at the same addresses.
	StoreToken string `json:"store_token,omitempty"`
	// Member is true if the daemon runs an etcd member.
	Member bool `json:"member"`
	// MemberID is the ID of this host's etcd member. It is 0 while a newly started member's ID is still unknown.
	MemberID uint64 `json:"member_id,omitempty"`
	// Peers are the addresses of all etcd members, including this host, at the time this host became a member. The list
	// is empty on the host that created the cluster.
	Peers []netip.Addr `json:"peers,omitempty"`
	// Learners are the addresses of the etcd members that do not vote yet.
	Learners []netip.Addr `json:"learners,omitempty"`
	// Alone is true if the cluster had no other host when this one last read the store.
	Alone bool `json:"alone,omitempty"`
	// Loopback is true if the host's servers listen only on loopback, because it is alone and has no valid join token.
	Loopback bool `json:"loopback,omitempty"`
	// Former is the address that the only host lacked at a boot, when it took Address in its place. The host returns to it if
	// it appears, until a join token is issued for Address.
	Former netip.Addr `json:"former,omitzero"`
	// Known is the newest etcd membership that this host has seen. An etcd member with an older or diverged membership refuses this
	// host's requests.
	Known lineage.Known `json:"known,omitzero"`
}

// Credentials are a host's certificate and private key and the cluster's CA certificate, in PEM form.
type Credentials struct {
	Authority, Certificate, Key []byte
	// AuthorityKey is the private key of the cluster's CA. It is nil on hosts that run no join server.
	AuthorityKey []byte
}

// In returns the membership directory inside a daemon's data directory.
func In(dataDir string) Directory { return Directory(filepath.Join(dataDir, "cluster")) }

func (f Directory) file(name string) string { return filepath.Join(string(f), name) }

// AuthorityFile returns the path of the cluster's CA certificate. Like the other files it is PEM, for programs that
// read it directly.
func (f Directory) AuthorityFile() string { return f.file(authorityFile) }

// CertificateFile returns the path of the host's certificate.
func (f Directory) CertificateFile() string { return f.file(certificateFile) }

// KeyFile returns the path of the host's private key.
func (f Directory) KeyFile() string { return f.file(keyFile) }

// Store returns the path of the etcd member's data directory.
func (f Directory) Store() string { return f.file("store") }

// Create creates the membership directory with the given host record and credentials. The creation is atomic: if the
// process is killed, the directory is either complete or absent.
func (f Directory) Create(h Host, p Credentials) error { return f.create(h, p, nil) }

// BeginCluster is Create for the first host of a cluster, whose store is still empty. Until [Directory.Commit], Tidy
// removes the directory again.
func (f Directory) BeginCluster(h Host, p Credentials) error { return f.create(h, p, []byte{}) }

// create writes the marker to incompleteFile, unless it is nil.
func (f Directory) create(h Host, p Credentials, marker []byte) error {
	const op = "save the membership"
	if _, err := os.Stat(string(f)); !errors.Is(err, fs.ErrNotExist) {
		return cnm.E(op, cnm.Exists, fmt.Errorf("directory %q already exists", string(f)))
	}
	text, err := encodeHost(h)
	if err != nil {
		return cnm.E(op, cnm.Internal, err)
	}
	hidden := f + suffixNew
	if err := os.RemoveAll(string(hidden)); err != nil {
		return cnm.E(op, cnm.Forbidden, err)
	}
	if err := durable.MkdirAll(string(hidden), 0o700); err != nil {
		return cnm.E(op, cnm.Forbidden, err)
	}
	for name, content := range map[string][]byte{
		hostFile: text, authorityFile: p.Authority, certificateFile: p.Certificate, keyFile: p.Key, authorityKeyFile: p.AuthorityKey, incompleteFile: marker,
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

// Update overwrites the Host record in the directory.
func (f Directory) Update(h Host) error {
	text, err := encodeHost(h)
	if err != nil {
		return cnm.E("save the membership", cnm.Internal, err)
	}
	return cnm.Wrap("save the membership", f.write(hostFile, text))
}

// replace renames a directory and syncs the rename to disk.
func (f Directory) replace(from, to Directory) error {
	if err := durable.Rename(string(from), string(to)); err != nil {
		return cnm.E("", cnm.Forbidden, err)
	}
	return nil
}

// write atomically writes a file with mode 0600, and syncs it to disk.
func (f Directory) write(name string, content []byte) error {
	return atomicfile.Wrap(fmt.Sprintf("write file %q", f.file(name)), durable.WriteFile(f.file(name), content, 0o600))
}

// Remove deletes the directory, including etcd data that has not been set aside.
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

// Tidy cleans up after a process that was killed during an init, join, leave or restore.
func (f Directory) Tidy() error {
	for _, left := range []Directory{f + suffixNew, f + suffixOld} {
		// Skip a path that does not exist, because on a read-only file system RemoveAll fails even for a missing path.
		if _, err := os.Lstat(string(left)); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := os.RemoveAll(string(left)); err != nil {
			return cnm.E("remove the leftovers of a membership", cnm.Forbidden, err)
		}
	}
	if err := f.rollBack(); err != nil {
		return err
	}
	return f.settleData()
}

// Load returns the stored Host. It returns a NotFound error if the directory does not exist.
func (f Directory) Load() (*Host, error) {
	op := fmt.Sprintf("membership in %q", string(f))
	text, err := os.ReadFile(f.file(hostFile))
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(string(f)); errors.Is(err, fs.ErrNotExist) {
			return nil, cnm.E(op, cnm.NotFound, errors.New("this host is in no cluster"))
		}
		return nil, cnm.E(op, cnm.Invalid, errors.New(hostFile+" is missing"))
	}
	if err != nil {
		return nil, cnm.E(op, cnm.Forbidden, err)
	}
	h, _, err := decodeHost(text)
	if err != nil {
		return nil, cnm.E(op, cnm.Invalid, fmt.Errorf("%s: %w", hostFile, err))
	}
	if err := cnm.CheckVersion(h.Version, 0); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	return h, nil
}

// Authority returns the cluster's CA. The error is NotFound on a host without a usable CA key.
func (f Directory) Authority() (*ca.Authority, error) {
	key, err := os.ReadFile(f.file(authorityKeyFile))
	if err != nil {
		return nil, cnm.E("cluster CA key", cnm.NotFound, errors.New("another host has it"))
	}
	certificate, err := os.ReadFile(f.AuthorityFile())
	if err != nil {
		return nil, cnm.E("cluster CA", cnm.Forbidden, err)
	}
	authority, err := ca.Load(certificate, key)
	if err != nil {
		return nil, cnm.E("cluster CA key", cnm.NotFound, fmt.Errorf("file %q is damaged", f.file(authorityKeyFile)))
	}
	return authority, nil
}

// AuthorityCertificate returns the certificate of the cluster's CA.
func (f Directory) AuthorityCertificate() (*x509.Certificate, error) {
	text, err := os.ReadFile(f.AuthorityFile())
	if err != nil {
		return nil, cnm.E("", cnm.Forbidden, err)
	}
	return ca.ParseCertificate(text)
}

// trusted returns the fingerprint of the cluster's CA.
func (f Directory) trusted() (ca.Fingerprint, error) {
	certificate, err := f.AuthorityCertificate()
	if err != nil {
		return ca.Fingerprint{}, err
	}
	return ca.FingerprintOf(certificate), nil
}

// TLS returns the client TLS configuration for connections to etcd.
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
	// The certificate may be renewed while this tls.Config is in use, so reload it from disk for each new connection.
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

// ServerTLS returns a server TLS configuration that accepts only clients with a certificate of this cluster.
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

// TLS returns the client TLS configuration for connections to etcd and to other hosts' servers.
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
