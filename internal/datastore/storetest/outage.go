package storetest

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// Disturbed checks that no commit fails, is lost or is applied twice while a store's servers or connections are
// disrupted. It runs several writers, which each commit once per round. At the same time it calls disturb, which must
// cause disruptions until its channel is closed. Each disruption must end within the store's timeout.
func Disturbed(t *testing.T, s cnm.Store, rounds int, disturb func(done <-chan struct{})) {
	t.Helper()
	const writers = 4
	done := make(chan struct{})
	var disturbing, writing sync.WaitGroup
	disturbing.Go(func() { disturb(done) })
	var mu sync.Mutex // guards slowest
	var slowest time.Duration
	for w := range writers {
		writing.Go(func() {
			for i := range rounds {
				start := time.Now()
				if err := s.Update(context.Background(), func(tx cnm.Tx) error { return note(tx, w, i) }); err != nil {
					t.Errorf("writer %d, commit %d, after %s: %v", w, i, time.Since(start), err)
					return
				}
				mu.Lock()
				slowest = max(slowest, time.Since(start))
				mu.Unlock()
			}
		})
	}
	writing.Wait()
	close(done)
	disturbing.Wait()
	t.Logf("the slowest commit took %s", slowest.Round(time.Millisecond))
	got := content(t, s)
	var want []string
	for i := range rounds {
		want = append(want, strconv.Itoa(i))
	}
	for w := range writers {
		if log := got[fmt.Sprint("log/", w)]; log != strings.Join(want, " ") {
			t.Errorf("the commits of writer %d are %q, want each of %d once", w, log, rounds)
		}
	}
	if got["count"] != strconv.Itoa(writers*rounds) {
		t.Errorf("%s commits were counted, want %d", got["count"], writers*rounds)
	}
}

// note appends round number i to the writer's log entry, and increments a shared counter. The test uses these entries
// to detect a commit that was lost or applied twice.
func note(tx cnm.Tx, writer, i int) error {
	key := fmt.Sprint("log/", writer)
	log, err := tx.Get(key)
	if err != nil && !errors.Is(err, cnm.NotFound) {
		return err
	}
	count, err := tx.Get("count")
	if err != nil && !errors.Is(err, cnm.NotFound) {
		return err
	}
	n, _ := strconv.Atoi(string(count)) // a missing key gives 0
	text := strings.TrimSpace(string(log) + " " + strconv.Itoa(i))
	return errors.Join(tx.Put(key, []byte(text)), tx.Put("count", []byte(strconv.Itoa(n+1))))
}

// Serves writes a key, and fails the test unless the write eventually succeeds. It retries Unavailable errors, since on
// a busy machine the first commit may exceed the store's timeout.
func Serves(t testing.TB, s cnm.Store, key, value string) {
	t.Helper()
	start := time.Now()
	for {
		err := s.Update(context.Background(), func(tx cnm.Tx) error { return tx.Put(key, []byte(value)) })
		if err == nil {
			return
		}
		if !errors.Is(err, cnm.Unavailable) || time.Since(start) > watchLimit {
			t.Fatalf("after %s with servers: %v", time.Since(start), err)
		}
	}
}

// Refused checks a store whose servers reject its requests. Every read must fail with Unavailable, and the error's text
// must eventually contain the string given in the why parameter.
func Refused(t testing.TB, s cnm.Store, why string) {
	t.Helper()
	for start := time.Now(); ; {
		err := s.View(context.Background(), func(cnm.Tx) error { return nil })
		if !errors.Is(err, cnm.Unavailable) {
			t.Fatalf("error %v, want %q", err, cnm.Unavailable)
		}
		if strings.Contains(err.Error(), why) {
			return
		}
		if time.Since(start) > watchLimit {
			t.Fatalf("error %q does not say %q", err, why)
		}
	}
}

// Outage checks how a store behaves while its servers refuse connections or hang. The gone callback must stop the
// servers, and the back callback must restart them. In between, operations must return Unavailable within the timeout.
// Afterwards the store must recover by itself, and a watch must yield the changes that it missed.
func Outage(t *testing.T, s cnm.Store, timeout time.Duration, gone, back func()) {
	t.Helper()
	Serves(t, s, "before", "1")
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	states := make(chan map[string]string, 1000)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	if w, ok := s.(cnm.Watcher); ok {
		watching.Go(func() {
			state := make(map[string]string)
			for changes, err := range w.Watch(ctx, "") {
				if err != nil {
					continue // expected while the servers are down
				}
				apply(t, state, changes)
				copied := make(map[string]string)
				for key, value := range state {
					copied[key] = value
				}
				states <- copied
			}
		})
		<-states
	} else {
		t.Error("the store cannot be watched")
	}
	gone()
	// Allow a margin beyond the store's timeout, for a busy machine.
	limit := timeout + 5*time.Second
	var calling sync.WaitGroup
	for name, call := range map[string]func() error{
		"view":   func() error { return s.View(context.Background(), func(cnm.Tx) error { return nil }) },
		"update": func() error { return s.Update(context.Background(), func(tx cnm.Tx) error { return note(tx, 0, 0) }) },
		"blind update": func() error {
			return s.Update(context.Background(), func(tx cnm.Tx) error { return tx.Put("lost", nil) })
		},
		"another update": func() error {
			return s.Update(context.Background(), func(tx cnm.Tx) error { return tx.Delete("before") })
		},
	} {
		calling.Go(func() {
			start := time.Now()
			err := call()
			if took := time.Since(start); !errors.Is(err, cnm.Unavailable) || took > limit {
				t.Errorf("%s without servers: error %v after %s, want %q within %s", name, err, took, cnm.Unavailable, timeout)
			}
		})
	}
	calling.Wait()
	short, cancelShort := context.WithTimeout(context.Background(), timeout/10)
	defer cancelShort()
	wantKind(t, s.View(short, func(cnm.Tx) error { return nil }), cnm.Timeout)
	back()
	start := time.Now()
	Serves(t, s, "after", "2")
	t.Logf("served %s after the servers were back", time.Since(start).Round(time.Millisecond))
	for deadline := time.After(watchLimit); ; {
		select {
		case state := <-states:
			if state["after"] == "2" {
				return
			}
		case <-deadline:
			t.Fatal("the watch does not yield what was written after the outage")
		}
	}
}
