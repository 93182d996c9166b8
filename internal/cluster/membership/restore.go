package membership

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"net/netip"
	"os"

	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/durable"
)

// One of these files exists while the store of a new or restored cluster is being filled.
const (
	// beforeFile is a copy of the earlier hostFile.
	beforeFile = "host.before-restore.json"
	// incompleteFile is empty, and says that the host was in no cluster before.
	incompleteFile = "incomplete"
)

// Owns returns an error unless backup b belongs to this host's cluster.
func (f Directory) Owns(b *Backup) error {
	a, err := ca.Load(b.Authority, b.AuthorityKey)
	if err != nil {
		return err
	}
	own, err := f.trusted()
	if err == nil && own != a.Fingerprint() {
		err = cnm.E("", cnm.Invalid, errors.New("the backup is of another cluster; to restore it here, first run: dnet cluster leave"))
	}
	return err
}

// BeginRestore starts restoring a backup on a host that has no usable etcd data. It makes the host the only member of a new,
// empty store. If the restore is interrupted before Commit, [Directory.Tidy] rolls it back. Without that rollback,
// the host would see the empty store and conclude that all networks had been deleted.
func (f Directory) BeginRestore(host Host, b *Backup) error {
	before, err := os.ReadFile(f.file(hostFile))
	if err != nil {
		return cnm.E("", cnm.Forbidden, err)
	}
	if err := f.setStoreAside(); err != nil {
		return err
	}
	if err := f.write(beforeFile, before); err != nil {
		return err
	}
	host.Member, host.MemberID, host.Peers, host.StoreToken = true, 0, nil, rand.Text()
	host.JoinServer, host.Stores = netip.AddrPortFrom(host.Address, JoinPort), []netip.AddrPort{netip.AddrPortFrom(host.Address, StorePort)}
	if err := f.Update(host); err != nil {
		return err
	}
	return f.write(authorityKeyFile, b.AuthorityKey)
}

// Commit ends what BeginCluster or BeginRestore has begun, so that Tidy no longer rolls it back.
func (f Directory) Commit() error {
	for _, marker := range []string{beforeFile, incompleteFile} {
		if err := durable.Remove(f.file(marker)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return cnm.E("save the membership", cnm.Forbidden, err)
		}
	}
	return nil
}

// rollBack undoes an init or a restore that is not complete.
func (f Directory) rollBack() error {
	if _, err := os.Lstat(f.file(incompleteFile)); err == nil {
		return f.Remove()
	}
	if _, err := os.Lstat(f.file(beforeFile)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	err := errors.Join(os.RemoveAll(f.Store()), os.RemoveAll(f.file(authorityKeyFile)))
	if err == nil {
		err = durable.Rename(f.file(beforeFile), f.file(hostFile))
	}
	if err != nil {
		return cnm.E("roll back an interrupted restore", cnm.Forbidden, err)
	}
	return nil
}
