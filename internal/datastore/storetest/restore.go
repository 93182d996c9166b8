package storetest

import (
	"context"
	"errors"
	"iter"
	"maps"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/internal/cnm"
)

// Restored checks that watches and reads return the restored contents after a store's servers are restored from a
// backup. The backup function takes a backup and returns a function that restores it. The open function returns a new
// client of the store. The commits parameter is the number of commits that a second client makes after the restore,
// before the test resumes reading from the watch.
func Restored(t *testing.T, open func() cnm.Store, commits int, backup func() (restore func())) {
	t.Helper()
	s := open()
	Serves(t, s, "changed", "old")
	Serves(t, s, "deleted", "old")
	restore := backup()
	ctx, cancel := context.WithTimeout(context.Background(), 3*watchLimit)
	defer cancel()
	next, stop := iter.Pull2(s.(cnm.Watcher).Watch(ctx, ""))
	defer stop()
	state := make(map[string]string)
	await := func(want map[string]string) {
		t.Helper()
		for !maps.Equal(state, want) {
			changes, _, ok := next()
			if !ok {
				t.Fatalf("the watch ends up with (-want +got):\n%s", cmp.Diff(want, state))
			}
			apply(t, state, changes)
		}
		if diff := cmp.Diff(want, content(t, s)); diff != "" {
			t.Errorf("a read returns (-want +got):\n%s", diff)
		}
	}
	for i := range 3 {
		Serves(t, s, "changed", strconv.Itoa(i))
	}
	update(t, s, func(tx cnm.Tx) error { return errors.Join(tx.Delete("deleted"), tx.Put("added", []byte("lost"))) })
	await(map[string]string{"changed": "2", "added": "lost"})

	restore()
	other := open()
	for range commits {
		Serves(t, other, "after", "1")
	}
	await(map[string]string{"changed": "old", "deleted": "old", "after": "1"})
	Serves(t, s, "after", "2")
	await(map[string]string{"changed": "old", "deleted": "old", "after": "2"})
}
