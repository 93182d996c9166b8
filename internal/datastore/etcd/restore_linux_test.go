package etcd_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/etcd"
	"github.com/docker/libnetwork/internal/datastore/storetest"
	"github.com/docker/libnetwork/test/storeserver"
)

func TestRestoredServer(t *testing.T) {
	t.Parallel()
	for name, commits := range map[string]int{"revision goes back": 1, "revision has caught up": 20} {
		t.Run(name, func(t *testing.T) {
			server := storeserver.Etcd(t, nil)
			storetest.Restored(t, func() cnm.Store { return open(t, server.Address, etcd.Options{}) }, commits, server.Backup)
		})
	}
}

// Comparisons and nested writes share one limit of the server.
func TestManyReadsAndWrites(t *testing.T) {
	t.Parallel()
	s := open(t, storeserver.Etcd(t, nil).Address, etcd.Options{})
	storetest.Serves(t, s, "ready", "")
	for i, size := range []struct{ reads, writes int }{{70, 70}, {99, 126}, {99, 127}, {62, 200}, {99, 2700}} {
		prefix := fmt.Sprintf("%d/", i)
		update(t, s, func(tx cnm.Tx) error {
			for n := range size.reads {
				if _, err := tx.Get(fmt.Sprint(prefix, n)); !errors.Is(err, cnm.NotFound) {
					return fmt.Errorf("a key that is missing: %w", err)
				}
			}
			_, err := tx.List(prefix)
			for n := range size.writes - 1 {
				err = errors.Join(err, tx.Put(fmt.Sprint(prefix, n), nil))
			}
			return errors.Join(err, tx.Delete("ready"))
		})
		update(t, s, func(tx cnm.Tx) error {
			entries, err := tx.List(prefix)
			if err == nil && len(entries) != size.writes-1 {
				t.Errorf("%+v: %d keys were written", size, len(entries))
			}
			return err
		})
	}
}
