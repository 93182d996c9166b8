package crash_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/bolt"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func TestRecordsAreDeletedOnAFullDisk(t *testing.T) {
	const size = 1 << 20
	folder := kerneltest.SmallFolder(t, size)
	open := func() *bolt.Store {
		return fixture.Must[*bolt.Store](t)(bolt.Open(filepath.Join(folder, "kv.db"), bolt.Options{}))
	}
	s := open()
	defer func() { fixture.OK(t, s.Close()) }()
	const records = 40
	each := func(i int, do func(tx cnm.Tx, key string) error) error {
		return s.Update(t.Context(), func(tx cnm.Tx) (err error) {
			for _, kind := range []string{"endpoint", "sandbox", "view"} {
				err = errors.Join(err, do(tx, fmt.Sprint(kind, "/", i)))
			}
			return err
		})
	}
	put := func(tx cnm.Tx, key string) error { return tx.Put(key, make([]byte, 900)) }
	for i := range records {
		fixture.OK(t, each(i, put))
	}
	ballast := filepath.Join(folder, "ballast")
	if os.WriteFile(ballast, bytes.Repeat([]byte("x"), size), 0o600) == nil {
		t.Fatal("the disk is not full")
	}
	var full error
	made := records
	for ; full == nil && made < size/900; made++ {
		full = each(made, put)
	}
	if !errors.Is(full, cnm.Exhausted) || !strings.Contains(full.Error(), "no space left") {
		t.Fatalf("error %v after %d records, want exhausted", full, made)
	}
	fixture.OK(t, s.Close())
	s = open()
	// One transaction that changes many pages, and then many small ones.
	fixture.OK(t, s.Update(t.Context(), func(tx cnm.Tx) (err error) {
		for i := 0; i < records; i += 8 {
			err = errors.Join(err, tx.Delete(fmt.Sprint("endpoint/", i)), tx.Delete(fmt.Sprint("view/", i)))
		}
		return err
	}))
	for i := range made {
		fixture.OK(t, each(i, cnm.Tx.Delete))
	}
	fixture.OK(t, os.Remove(ballast))
	fixture.OK(t, each(0, put))
}
