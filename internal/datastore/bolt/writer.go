package bolt

import (
	"io"
	"runtime/debug"

	"go.etcd.io/bbolt"
)

// This file finds out which release last wrote a database file. Releases before 0.6.0 did not record their version, so each of
// our commits stamps a bucket with its transaction ID. If the stamp is lower than the file's transaction ID, such a release
// has committed last. The stamp is the bucket's sequence number, which is on a page that every commit rewrites anyway.

// writerKey is the name of both the bucket and the key that SetWriter writes.
const writerKey = "writer"

func stamp(t *bbolt.Tx) error { return t.Bucket(bucket).SetSequence(uint64(t.ID())) }

// stamped reports whether the file's last commit wrote a stamp, that is, whether it came from release 0.6.0 or later.
func stamped(t *bbolt.Tx) bool {
	last := t.ID()
	if t.Writable() {
		last--
	}
	return t.Bucket(bucket).Sequence() == uint64(last)
}

// Writer returns the name that SetWriter has stored, which is empty in a new file. Known is false if a release before 0.6.0
// has written to the file since then.
func (s *Store) Writer() (name string, known bool, err error) {
	err = s.direct("read store", (*bbolt.DB).View, func(t *bbolt.Tx) error {
		known = stamped(t)
		if b := t.Bucket([]byte(writerKey)); known && b != nil {
			name = string(b.Get([]byte(writerKey)))
		}
		return nil
	})
	return name, known, err
}

// SetWriter stores the name of the release that writes to the file from now on.
func (s *Store) SetWriter(name string) error {
	return s.direct("write store", (*bbolt.DB).Update, func(t *bbolt.Tx) error {
		b, err := t.CreateBucketIfNotExists([]byte(writerKey))
		if err != nil {
			return err
		}
		if err := b.Put([]byte(writerKey), []byte(name)); err != nil {
			return err
		}
		return stamp(t)
	})
}

// Copy writes a consistent copy of the file, without its unused space.
func (s *Store) Copy(to io.Writer) error {
	return s.direct("copy store", (*bbolt.DB).View, func(t *bbolt.Tx) error {
		_, err := t.WriteTo(to)
		return err
	})
}

// direct runs a bbolt transaction that works on the file itself, rather than on the store's entries.
func (s *Store) direct(op string, transaction func(*bbolt.DB, func(*bbolt.Tx) error) error, fn func(*bbolt.Tx) error) (err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	defer recoverDamage(op, s.path, &err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	return storeError(op, s.path, transaction(s.db, fn))
}
