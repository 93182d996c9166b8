package bolt

import (
	"io"
	"runtime/debug"

	"go.etcd.io/bbolt"
)

// This file tells which release has written a file last. Releases before 0.6.0 leave no mark, also after a rollback. So each
// commit stamps the bucket with its transaction ID, and a stamp that lags shows a commit of theirs. The stamp is the
// bucket's sequence number, which is on a page that every change rewrites anyway.

// writerKey names the bucket, and the key in it, that SetWriter writes.
const writerKey = "writer"

func stamp(t *bbolt.Tx) error { return t.Bucket(bucket).SetSequence(uint64(t.ID())) }

// stamped reports whether the last commit has left its stamp.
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

// Copy writes a consistent copy of the file, without its spare space.
func (s *Store) Copy(to io.Writer) error {
	return s.direct("copy store", (*bbolt.DB).View, func(t *bbolt.Tx) error {
		_, err := t.WriteTo(to)
		return err
	})
}

// direct runs a transaction that concerns the file rather than its entries.
func (s *Store) direct(op string, transaction func(*bbolt.DB, func(*bbolt.Tx) error) error, fn func(*bbolt.Tx) error) (err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	defer recoverDamage(op, s.path, &err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	return storeError(op, s.path, transaction(s.db, fn))
}
