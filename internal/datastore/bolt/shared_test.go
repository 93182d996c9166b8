package bolt_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
)

// TestSharedCommits lets callers write at once, every third of which fails after it has written.
func TestSharedCommits(t *testing.T) {
	s := open(t, filepath.Join(t.TempDir(), "kv.db"))
	refused := errors.New("refused")
	var group sync.WaitGroup
	for caller := range 12 {
		group.Go(func() {
			for i := range 50 {
				err := s.Update(t.Context(), func(tx cnm.Tx) error {
					if err := errors.Join(tx.Put(fmt.Sprintf("own/%d", caller), []byte{byte(i)}), tx.Put("last", []byte{byte(caller)})); err != nil {
						return err
					}
					if caller%3 == 0 {
						return errors.Join(tx.Delete("last"), tx.Put("never", nil), refused)
					}
					return nil
				})
				if errors.Is(err, refused) != (caller%3 == 0) || (err != nil && caller%3 != 0) {
					t.Errorf("caller %d: %v", caller, err)
				}
			}
		})
	}
	group.Wait()
	err := s.View(t.Context(), func(tx cnm.Tx) error {
		all, err := tx.List("")
		for _, entry := range all {
			var caller int
			if _, err := fmt.Sscanf(entry.Key, "own/%d", &caller); err == nil && (caller%3 == 0 || entry.Value[0] != 49) {
				t.Errorf("%s is %d", entry.Key, entry.Value)
			}
		}
		if len(all) != 9 {
			t.Errorf("%d entries, want those of 8 callers and the last", len(all))
		}
		return errors.Join(err, refused)
	})
	if !errors.Is(err, refused) {
		t.Errorf("the error of a view is %v", err)
	}
}

// TestPanicOfACaller: the others are not told that their commit succeeded.
func TestPanicOfACaller(t *testing.T) {
	s := open(t, filepath.Join(t.TempDir(), "kv.db"))
	entered, leave := make(chan struct{}), make(chan struct{})
	var group sync.WaitGroup
	group.Go(func() {
		_ = s.Update(t.Context(), func(cnm.Tx) error { close(entered); <-leave; return nil })
	})
	<-entered
	for i := range 8 {
		group.Go(func() {
			defer func() { _ = recover() }()
			key := fmt.Sprint("key", i)
			err := s.Update(t.Context(), func(tx cnm.Tx) error {
				if i == 0 {
					panic("a caller's mistake")
				}
				return tx.Put(key, []byte("x"))
			})
			there := s.View(t.Context(), func(tx cnm.Tx) error { _, err := tx.Get(key); return err }) == nil
			if there != (err == nil) {
				t.Errorf("%s is there: %t, and the error is %v", key, there, err)
			}
			if err != nil && !strings.Contains(err.Error(), "panicked") {
				t.Errorf("error %v", err)
			}
		})
	}
	close(leave)
	group.Wait()
}
