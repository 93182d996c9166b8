package upgrade

import (
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/bolt"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// dataDir is a test data directory whose store has one record.
type dataDir struct {
	*testing.T
	dir string
}

func (d dataDir) path() string { return filepath.Join(d.dir, "store.db") }

// runUnnamed writes the record as releases before 0.6.0 do.
func (d dataDir) runUnnamed(value string) {
	db, err := bbolt.Open(d.path(), 0o600, nil)
	check(d.T, err)
	check(d.T, db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists([]byte("libnetwork"))
		check(d.T, err)
		return b.Put([]byte("record"), []byte(value))
	}))
	check(d.T, db.Close())
}

func (d dataDir) write(value string) {
	store, err := bolt.Open(d.path(), bolt.Options{})
	check(d.T, err)
	check(d.T, store.Update(d.Context(), func(tx cnm.Tx) error { return tx.Put("record", []byte(value)) }))
	check(d.T, store.Close())
}

// run simulates a daemon of the given version that starts and writes the record.
func (d dataDir) run(version, value string) {
	check(d.T, KeepRecords(d.path(), d.dir, version, slog.New(slog.DiscardHandler)))
	d.write(value)
}

// wantCopies checks the name and the record of each copy. It then makes the copies an hour older.
func (d dataDir) wantCopies(want ...string) {
	d.Helper()
	var got []string
	files, _ := filepath.Glob(filepath.Join(d.dir, copiesDir, "*"))
	for _, file := range files {
		info, err := os.Stat(file)
		check(d.T, err)
		if runtime.GOOS != "windows" && info.Mode() != 0o600 {
			d.Errorf("%s has the mode %v", file, info.Mode())
		}
		store, err := bolt.Open(file, bolt.Options{})
		check(d.T, err)
		check(d.T, store.View(d.Context(), func(tx cnm.Tx) error {
			value, err := tx.Get("record")
			got = append(got, info.Name()+": "+string(value))
			return err
		}))
		check(d.T, store.Close())
		check(d.T, os.Chtimes(file, time.Time{}, info.ModTime().Add(-time.Hour)))
	}
	if !slices.Equal(got, want) {
		d.Fatalf("the copies are %q, want %q", got, want)
	}
}

func TestCopiesFollowTheReleases(t *testing.T) {
	d := dataDir{t, t.TempDir()}
	d.runUnnamed("a")
	d.run("0.6.0~rc1", "b")
	d.run("0.6.0", "c")
	d.wantCopies("0.5.0-or-earlier.db: a")

	d.runUnnamed("after the rollback")
	d.write("d") // as dnet-cni does without a daemon
	d.run("0.6.0", "e")
	d.wantCopies("0.5.0-or-earlier.db: d")

	check(t, os.WriteFile(filepath.Join(d.dir, copiesDir, ".0.6.0.db-123"), []byte("interrupted"), 0o600))
	d.run("0.7.0", "f")
	d.wantCopies("0.5.0-or-earlier.db: d", "0.6.0.db: e")
	d.run("0.6.0", "g")
	d.run("0.7.0", "h")
	d.wantCopies("0.5.0-or-earlier.db: d", "0.6.0.db: g", "0.7.0.db: f")
	d.run("0.7.1", "i")
	d.run("0.8.0", "j")
	d.wantCopies("0.6.0.db: g", "0.7.0.db: h", "0.7.1.db: i")
}

func TestNewHostHasNoCopy(t *testing.T) {
	d := dataDir{t, t.TempDir()}
	d.run("0.6.0", "a")
	d.wantCopies()
	d.run("0.7.0", "b")
	d.wantCopies("0.6.0.db: a")
}

func TestFailedCopyIsNotMadeUpFor(t *testing.T) {
	d := dataDir{t, t.TempDir()}
	d.runUnnamed("a")
	check(t, os.WriteFile(filepath.Join(d.dir, copiesDir), nil, 0o600))
	d.run("0.6.0", "b")
	check(t, os.Remove(filepath.Join(d.dir, copiesDir)))
	d.run("0.6.0", "c")
	d.wantCopies()
}
