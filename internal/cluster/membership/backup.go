package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
)

// The backup format's version, the maximum file size in bytes, and the number of records restored per transaction.
const (
	backupVersion  = 1
	largestBackup  = 1 << 30
	restoredAtOnce = 500
)

// Backup holds a cluster's CA and all records of its store. Because it includes the CA, existing hosts trust a store
// that is restored from it.
type Backup struct {
	Version      int            `json:"version"`
	Authority    []byte         `json:"authority"`
	AuthorityKey []byte         `json:"authority_key"`
	Records      []cnm.KeyValue `json:"records"`
	// History is the store's history just before the records were read. The oldest backups lack it.
	History lineage.History `json:"history,omitzero"`
	// Taken is when the records were read. The oldest backups lack it.
	Taken time.Time `json:"taken,omitzero"`
}

// Backup writes the CA's certificate and key, and all store records, as JSON.
func (d *JoinServer) Backup(ctx context.Context, store cnm.Store, history lineage.History, to io.Writer) (err error) {
	const op = "back up the cluster"
	b := Backup{Version: backupVersion, History: history, Taken: time.Now().UTC()}
	if b.Authority, b.AuthorityKey, err = d.authority.PEM(); err != nil {
		return cnm.Wrap(op, err)
	}
	err = store.View(ctx, func(tx cnm.Tx) (err error) {
		b.Records, err = tx.List("")
		return err
	})
	if err != nil {
		return cnm.Wrap(op, err)
	}
	if err := json.NewEncoder(to).Encode(b); err != nil {
		return cnm.E(op, cnm.Unavailable, err)
	}
	return nil
}

// ReadBackup reads a backup file written by JoinServer.Backup, and checks its version.
func ReadBackup(path string) (*Backup, error) {
	op := fmt.Sprintf("backup %q", path)
	file, err := os.Open(path)
	if err != nil {
		return nil, cnm.E(op, cnm.NotFound, err)
	}
	defer file.Close() //nolint:errcheck // read only
	b := new(Backup)
	if err := json.NewDecoder(io.LimitReader(file, largestBackup)).Decode(b); err != nil {
		return nil, cnm.E(op, cnm.Invalid, fmt.Errorf("is not a backup, or is incomplete: %w", err))
	}
	if b.Version != backupVersion || len(b.Authority) == 0 {
		return nil, cnm.E(op, cnm.Invalid, errors.New(`is not a backup of this version; want a file written by "dnet cluster backup"`))
	}
	return b, nil
}

// Backup builds a backup from d, which is set-aside etcd data or a standby backup. dump must hold the records read from d.
func (d Data) Backup(dump *lineage.Dump) (*Backup, error) {
	return newBackup(dump, d.Written(), string(d))
}

// Backup builds a backup from the data of this host's etcd member. dump must hold the records read from that data.
func (f Directory) Backup(dump *lineage.Dump) (*Backup, error) {
	return newBackup(dump, f.Data().Written(), string(f))
}

// newBackup builds a backup from a dump, and from the CA's certificate and key in caDir.
func newBackup(dump *lineage.Dump, taken time.Time, caDir string) (*Backup, error) {
	b := &Backup{Version: backupVersion, History: dump.History, Taken: taken}
	var errs [2]error
	b.Authority, errs[0] = os.ReadFile(filepath.Join(caDir, authorityFile))
	b.AuthorityKey, errs[1] = os.ReadFile(filepath.Join(caDir, authorityKeyFile))
	if err := errors.Join(errs[:]...); err != nil {
		return nil, cnm.E(fmt.Sprintf("copy %q", caDir), cnm.Invalid, fmt.Errorf("%w; copy that file there from the directory \"cluster\" of an etcd member", err))
	}
	for _, entry := range dump.Entries {
		b.Records = append(b.Records, cnm.KeyValue{Key: entry.Key, Value: entry.Value})
	}
	return b, nil
}

// Succession returns the request that starts a new generation when b is restored. The parameter above is the highest generation number
// that any host knows.
func (b *Backup) Succession(above uint64) lineage.Succession {
	var dump lineage.Dump
	for _, entry := range b.Records {
		dump.Entries = append(dump.Entries, lineage.Entry{Key: entry.Key, Value: entry.Value})
	}
	return lineage.Succession{Above: above, Backup: &b.History, Newest: dump.Content().Newest()}
}

// Hosts returns the admission records of the backup's hosts. Fields that this release cannot read are left empty.
func (b *Backup) Hosts() (out []Admission) {
	for _, entry := range b.Records {
		if strings.HasPrefix(entry.Key, cluster.Admissions) {
			a, _ := record.DecodeAdmission(entry.Value)
			out = append(out, a)
		}
	}
	return out
}

// Administrators returns the addresses of the backup's administrator hosts. Its etcd members were among them.
func (b *Backup) Administrators() (out []netip.Addr) {
	for _, a := range b.Hosts() {
		if !a.Worker && a.Address.IsValid() {
			out = append(out, a.Address)
		}
	}
	return out
}

// OverridePolicies marks the backup's networks so that hosts drop the policy changes that were made since the backup.
// Otherwise they would publish those again.
func (b *Backup) OverridePolicies() {
	for i, entry := range b.Records {
		if !strings.HasPrefix(entry.Key, record.Networks) {
			continue
		}
		var fields map[string]json.RawMessage // this keeps the fields of later releases
		n, err := record.Decode[cnm.Network](entry.Value)
		if err != nil || json.Unmarshal(entry.Value, &fields) != nil {
			continue // hosts of this release ignore the record too
		}

		// A host drops its own changes if the store's Reset is higher, so raise it even if the clock is behind.
		n.PolicyHistory.Reset = max(time.Now().UnixMilli(), n.PolicyHistory.Reset+1)
		fields["policyHistory"], _ = json.Marshal(n.PolicyHistory) // both were decoded from JSON
		b.Records[i].Value, _ = json.Marshal(fields)
	}
}

// Restore writes the backup's records into an empty store. It writes the admission records last, because they give
// other hosts access, and no host should read a partly restored store.
func (b *Backup) Restore(ctx context.Context, store cnm.Store) error {
	var records, admissions []cnm.KeyValue
	for _, record := range b.Records {
		if strings.HasPrefix(record.Key, cluster.Admissions) {
			admissions = append(admissions, record)
		} else if record.Key != keyRestored {
			records = append(records, record)
		}
	}
	for some := range slices.Chunk(slices.Concat(records, admissions, []cnm.KeyValue{b.restoredHosts()}), restoredAtOnce) {
		err := store.Update(ctx, func(tx cnm.Tx) error {
			for _, record := range some {
				if err := tx.Put(record.Key, record.Value); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return cnm.Wrap("restore the records of the cluster", err)
		}
	}
	return nil
}
