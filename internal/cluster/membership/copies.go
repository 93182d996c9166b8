package membership

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/durable"
)

// MaxCopies is how many copies a host keeps. A copy is etcd data that the host no longer uses, as after a restore or a rejoin. It is set
// aside rather than deleted, because it may hold changes that the cluster lacks.
const MaxCopies = 3

// Files beside etcd's own, in a member's directory.
const (
	// unorderedFile marks a stored copy that gave way to an etcd member without a history, so that the histories cannot show
	// which data is newer.
	unorderedFile = "unordered"
	// lastWriteFile exists from a member's start until it has quorum. It preserves the modification time of the
	// write-ahead log, because etcd touches the log at each start.
	lastWriteFile = "last-write"
)

// Data is the path of an etcd member's directory or of a standby backup, in use or set aside.
type Data string

// Data returns the directory of this host's etcd member.
func (f Directory) Data() Data { return Data(f.Store()) }

func (d Data) file(name string) string { return filepath.Join(string(d), name) }

// Log returns the directory of the write-ahead log.
func (d Data) Log() string { return d.file("member/wal") }

// Database returns the path of etcd's database file.
func (d Data) Database() string { return d.file("member/snap/db") }

func (d Data) glob(pattern string) (paths []string) {
	names, _ := fs.Glob(os.DirFS(string(d)), pattern) // the patterns are valid
	for _, name := range names {
		paths = append(paths, d.file(name))
	}
	return paths
}

// HasLog reports whether the write-ahead log exists.
func (d Data) HasLog() bool { return len(d.glob("member/wal/*.wal")) > 0 }

// Written returns when the member last received a change, or the zero time if it has no data.
func (d Data) Written() (at time.Time) {
	if noted, err := os.Stat(d.file(lastWriteFile)); err == nil {
		return noted.ModTime()
	}
	paths := d.glob("member/wal/*.wal")
	if len(paths) == 0 {
		paths = []string{d.Database(), d.file(dumpFile)}
	}
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.ModTime().After(at) {
			at = info.ModTime()
		}
	}
	return at
}

// Starts freezes the result of Written until [Data.HasQuorum] is called. Call it before the etcd member starts, because etcd touches its
// log even if it receives no change. On a read-only or full disk this fails, and Written returns the time of the start.
func (d Data) Starts() {
	if at := d.Written(); !at.IsZero() && os.WriteFile(d.file(lastWriteFile), nil, 0o600) == nil {
		_ = os.Chtimes(d.file(lastWriteFile), at, at) // see above
	}
}

// HasQuorum undoes [Data.Starts] once the etcd member has quorum, so that Written tracks new changes again.
func (d Data) HasQuorum() {
	_ = os.Remove(d.file(lastWriteFile)) // a new member has none
}

// Ordered reports whether a copy's history can be compared with the cluster's.
func (d Data) Ordered() bool {
	_, err := os.Lstat(d.file(unorderedFile))
	return err != nil
}

// Discard deletes a copy.
func (d Data) Discard() error {
	if err := os.RemoveAll(string(d)); err != nil {
		return cnm.E("discard a copy of etcd data", cnm.Forbidden, err)
	}
	return nil
}

// copiesDir returns the directory for set-aside etcd data. It is outside the membership directory, which is deleted when the host leaves
// the cluster.
func (f Directory) copiesDir() string { return string(f) + "-copies" }

// Copies returns the etcd data that this host has set aside, beginning with the copy that was set aside first.
func (f Directory) Copies() (out []Data) {
	entries, _ := os.ReadDir(f.copiesDir()) // it is created with the first copy
	for _, entry := range entries {
		if entry.IsDir() {
			out = append(out, Data(filepath.Join(f.copiesDir(), entry.Name())))
		}
	}
	return out
}

// SameCluster reports whether d belongs to this host's cluster, judging by the CA certificate. If d has no readable certificate, it is
// assumed to belong.
func (f Directory) SameCluster(d Data) bool {
	own, err := f.trusted()
	its, itsErr := Directory(d).trusted()
	return err == nil && (itsErr != nil || own == its)
}

// SetAside moves the data of this host's etcd member, which must be stopped, to the copies directory. It returns the new path, or "" if
// the member has no data.
func (f Directory) SetAside() (Data, error) { return f.setAside(f.Data()) }

func (f Directory) setAside(d Data) (Data, error) {
	op := fmt.Sprintf("set the etcd data in %q aside", string(d))
	if d.Written().IsZero() {
		return "", d.Discard()
	}
	// Keep the CA's certificate and key with the data, so that it can be restored like a backup. Hard links work even on a full disk.
	for _, name := range []string{authorityFile, authorityKeyFile} {
		if err := os.Link(f.file(name), d.file(name)); err != nil && !errors.Is(err, fs.ErrExist) {
			if text, err := os.ReadFile(f.file(name)); err == nil {
				_ = Directory(d).write(name, text) // the data matters more
			}
		}
	}
	for _, path := range d.glob("member/wal/*.tmp") { // etcd's next segment, which is empty
		_ = os.Remove(path) // it only takes room
	}
	if err := durable.MkdirAll(f.copiesDir(), 0o700); err != nil {
		return "", cnm.E(op, cnm.Forbidden, err)
	}
	stamp, taken := filepath.Join(f.copiesDir(), time.Now().UTC().Format("20060102T150405Z")), f.Copies()
	kept := Data(stamp)
	for n := 2; slices.Contains(taken, kept); n++ {
		kept = Data(fmt.Sprint(stamp, "-", n))
	}
	if err := durable.Rename(string(d), string(kept)); err != nil {
		return "", cnm.E(op, cnm.Forbidden, err)
	}
	return kept, nil
}

// dropCAKey deletes the CA key from the membership, and from the copies of this cluster's data.
func (f Directory) dropCAKey() error {
	errs := []error{os.RemoveAll(f.file(authorityKeyFile)), os.RemoveAll(f.spare().file(authorityKeyFile))}
	for _, kept := range f.Copies() {
		if f.SameCluster(kept) {
			errs = append(errs, os.RemoveAll(kept.file(authorityKeyFile)))
		}
	}
	return errors.Join(errs...)
}
