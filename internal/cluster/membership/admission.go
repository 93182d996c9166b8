package membership

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// How long the store may take to answer the join server, and a host that is called back.
const (
	storeTime       = 5 * time.Second
	callbackTimeout = 3 * time.Second
)

// ErrRemoved is what a host is told that has a certificate, and is not in the cluster any more.
// It is not to be changed.
var ErrRemoved = errors.New(`this host was removed from the cluster; to join it again, run here "dnet cluster leave --force", ` +
	`and then the line that "dnet cluster token" prints on another host`)

// Admission is the record of a host in the store, with its role.
type Admission = record.Admission

// listedAdmission decodes the record of another host. A worker can write its own, so only an administrator's version is an error.
func listedAdmission(entry cnm.KeyValue) (Admission, error) {
	a, err := record.DecodeAdmission(entry.Value)
	if err != nil && !a.Worker {
		return a, cnm.E("", cnm.Internal, fmt.Errorf("record %q: %w", entry.Key, err))
	}
	return a, nil
}

// admissionOf is the record of a certificate's owner.
func admissionOf(certificate *x509.Certificate, name string) (*Admission, error) {
	owner, err := ca.Owner(certificate)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(certificate.RawSubjectPublicKeyInfo)
	return &Admission{Admission: cluster.Admission{Schema: cluster.RecordVersion, ID: owner.ID, Name: name, Address: owner.Address, KeySum: sum[:]}, Worker: owner.Worker}, nil
}

// Identify returns the owner of a certificate, if its record in the store is of the same key. The value is empty if there is none.
func Identify(certificate *x509.Certificate, value []byte) (owner ca.Host, admitted bool) {
	own, err := admissionOf(certificate, "")
	there, decodeErr := record.DecodeAdmission(value)
	if err != nil || decodeErr != nil || there.ID != own.ID || !slices.Equal(there.KeySum, own.KeySum) {
		return owner, false
	}
	return ca.Host{ID: own.ID, Address: own.Address, Worker: own.Worker || there.Worker}, true
}

// Admissions returns the records of all hosts, by ID.
func Admissions(ctx context.Context, store cnm.Store) (map[string]Admission, error) {
	out := make(map[string]Admission)
	err := store.View(ctx, func(tx cnm.Tx) error {
		all, err := tx.List(cluster.Admissions)
		for _, entry := range all {
			one, err := listedAdmission(entry)
			if err != nil {
				return err
			}
			out[one.ID] = one
		}
		return err
	})
	return out, err
}

// Admit lets the owner of a certificate use the store, under the name that people call it. A host that would take the place of
// another one is refused, unless it begins the store: then the other one is what a backup has of it.
func Admit(ctx context.Context, store cnm.Store, certificate []byte, name string, begins bool) error {
	return admitAmong(ctx, store, certificate, name, begins, 0)
}

// admitAmong is Admit for a cluster with at most so many hosts; zero is no limit.
func admitAmong(ctx context.Context, store cnm.Store, certificate []byte, name string, begins bool, most int) error {
	parsed, err := ca.ParseCertificate(certificate)
	if err != nil {
		return err
	}
	return enter(ctx, store, parsed, name, most, func(own, other *Admission) (replaced bool, err error) {
		if err = collision(own, other); begins {
			return err != nil, nil
		}
		return false, err
	})
}

// Move notes the address that the owner of a certificate has now. An address of another host is refused.
func Move(ctx context.Context, store cnm.Store, certificate *x509.Certificate, name string) error {
	return enter(ctx, store, certificate, name, 0, func(own, other *Admission) (replaced bool, err error) {
		if own.ID != other.ID {
			err = collision(own, other)
		} else if other.Worker {
			own.Worker = true
		}
		return false, err
	})
}

// enter writes the record of a certificate's owner. It asks of each host that is there whether the new record replaces it.
// The limit of most hosts is only for one that has no record yet.
func enter(ctx context.Context, store cnm.Store, certificate *x509.Certificate, name string, most int, meet func(own, other *Admission) (replaced bool, err error)) error {
	own, err := admissionOf(certificate, name)
	if err != nil {
		return err
	}
	return store.Update(ctx, func(tx cnm.Tx) error {
		all, err := tx.List(cluster.Admissions)
		if err != nil {
			return err
		}
		for _, entry := range all {
			other, err := listedAdmission(entry)
			if err != nil {
				return err
			}
			replaced, err := meet(own, &other)
			if replaced {
				err = tx.Delete(entry.Key)
			}
			if err != nil {
				return err
			}
		}
		if !slices.ContainsFunc(all, func(entry cnm.KeyValue) bool { return entry.Key == cluster.Admissions+own.ID }) {
			if err := cluster.CheckRoom(len(all), most); err != nil {
				return err
			}
		}
		value, err := json.Marshal(own)
		if err != nil {
			return cnm.E("", cnm.Internal, err)
		}
		return tx.Put(cluster.Admissions+own.ID, value)
	})
}

// collision refuses hosts of one identity, which would take each other's names and addresses away, and hosts of one address,
// which would get each other's packets.
func collision(own, other *Admission) error {
	free := shellcmd.Line("dnet cluster rm", other.ID[:min(12, len(other.ID))])
	switch {
	case own.ID == other.ID && own.Address != other.Address:
		return cnm.E("", cnm.Exists, fmt.Errorf("host %q at %s has the same identity as this one, as cloned machines do: stop the daemon here, and start it with an empty data dir; "+
			"or if that is this host at an earlier address, remove it there with: %s", other.Name, other.Address, free))
	case own.ID != other.ID && own.Address == other.Address:
		return cnm.E("", cnm.Exists, fmt.Errorf("host %q has the address %s in this cluster; if that host is gone, or was this one before a reinstall, remove it there with: %s",
			other.Name, other.Address, free))
	}
	return nil
}

// admitted returns the owner of a certificate, with its role, and its address as the cluster has it. The error is Forbidden if it
// is not in the cluster any more. After any other, the owner is what the certificate says.
func (d *JoinServer) admitted(ctx context.Context, certificate *x509.Certificate) (owner ca.Host, at netip.Addr, err error) {
	if owner, err = ca.Owner(certificate); err != nil {
		return owner, at, cnm.E("", cnm.Forbidden, err)
	}
	stored := Admission{Admission: cluster.Admission{Address: owner.Address}}
	err = d.withStore(ctx, func(ctx context.Context, store cnm.Store) error {
		return store.View(ctx, func(tx cnm.Tx) error {
			value, err := tx.Get(cluster.Admissions + owner.ID)
			if err != nil && !errors.Is(err, cnm.NotFound) {
				return err
			}
			known, ok := Identify(certificate, value)
			if !ok {
				return cnm.E("", cnm.Forbidden, ErrRemoved)
			}
			owner = known
			return json.Unmarshal(value, &stored)
		})
	})
	return owner, stored.Address, err
}

func (d *JoinServer) withStore(ctx context.Context, do func(context.Context, cnm.Store) error) error {
	store, err := d.store()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, storeTime)
	defer cancel()
	return errors.Join(do(ctx, store), store.Close())
}

// serveProof has this host say a text to those who connect to its address, until the returned function is called: so it proves
// that the address is its own, although it sends from another one.
func serveProof(n Network, address netip.Addr) (proof string, stop func(), err error) {
	if !IsLocal(n, address) { // behind 1:1 NAT
		address = netip.IPv4Unspecified()
	}
	at := netip.AddrPortFrom(address, JoinPort).String()
	listener, err := n.Listen("tcp", at)
	if err != nil {
		return "", nil, cnm.E("listen at "+at, cnm.Invalid, fmt.Errorf("%w: the port must be free", err))
	}
	proof = rand.Text()
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_ = conn.SetDeadline(time.Now().Add(callbackTimeout))
			_, _ = io.WriteString(conn, proof)
			_ = conn.Close()
		}
	}()
	return proof, func() { _ = listener.Close() }, nil
}

// verifyAddress checks that a host has the address that it names: it sends from there, or says its proof there.
func (d *JoinServer) verifyAddress(ctx context.Context, from string, k *joinRequest) error {
	if source, err := netip.ParseAddrPort(from); err == nil && source.Addr().Unmap() == k.Address {
		return nil
	}
	op := fmt.Sprintf("address %s of the host", k.Address)
	ctx, cancel := context.WithTimeout(ctx, callbackTimeout)
	defer cancel()
	conn, err := d.client.Network.Dial(ctx, netip.AddrPortFrom(k.Address, JoinPort).String())
	if err != nil {
		return cnm.E(op, cnm.Invalid, fmt.Errorf("it sends from %s, and cannot be reached at the address that it names: %w; "+
			"open TCP port %d there, or join without --address if the host is behind NAT", from, err, JoinPort))
	}
	defer conn.Close() //nolint:errcheck // read only
	_ = conn.SetDeadline(time.Now().Add(callbackTimeout))
	said, err := io.ReadAll(io.LimitReader(conn, int64(len(k.Proof)+1)))
	if k.Proof == "" || string(said) != k.Proof {
		return cnm.E(op, cnm.Forbidden, errors.Join(fmt.Errorf("it sends from %s, and another host answers there; name the host's own address", from), err))
	}
	return nil
}
