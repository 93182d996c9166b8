package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// keysBelow returns what the store has below a prefix, by the rest of the keys.
func (m *member) keysBelow(t *testing.T, prefix string) map[string]string {
	t.Helper()
	entries, err := m.list(t.Context(), prefix)
	if err != nil {
		t.Fatal(err)
	}
	out := make(map[string]string)
	for _, entry := range entries {
		out[strings.TrimPrefix(entry.Key, prefix)] = string(entry.Value)
	}
	return out
}

// awaited returns how long Await takes for a container.
func (m *member) awaited(t *testing.T, id string) time.Duration {
	start := time.Now()
	m.Acks.Await(t.Context(), "app", id)
	return time.Since(start)
}

func write(t *testing.T, shared cnm.Store, pairs ...string) {
	t.Helper()
	err := shared.Update(t.Context(), func(tx cnm.Tx) (err error) {
		for pair := range slices.Chunk(pairs, 2) {
			err = errors.Join(err, tx.Put(pair[0], []byte(pair[1])))
		}
		return err
	})
	faketime.Wait()
	if err != nil {
		t.Fatal(err)
	}
}

// addHost writes the record and a container of a host that runs no table.
func addHost(t *testing.T, shared cnm.Store, node string) {
	t.Helper()
	write(t, shared, keyHost+node, fmt.Sprintf(`{"schema":3,"id":%q,"reads":8}`, node),
		endpointKey("app", node), fmt.Sprintf(`{"schema":3,"node":%q,"networkID":"app","name":%[1]q,"mac":"02:00:00:00:00:09","published":1}`, node))
}

func TestReceipts(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		shared := newShared(t)
		var all []*member
		for _, node := range []string{"a", "b", "c"} {
			m := newMember(t, shared, node)
			m.set(node, node)
			all = append(all, m)
		}
		a, b, c := all[0], all[1], all[2]
		before := a.keysBelow(t, keyReceipt)
		a.set("new", "new")
		changed := a.keysBelow(t, keyReceipt)
		maps.DeleteFunc(changed, func(key, value string) bool { return before[key] == value })
		if keys := slices.Sorted(maps.Keys(changed)); !slices.Equal(keys, []string{"app/a/b", "app/a/c"}) || a.awaited(t, "new") != 0 {
			t.Errorf("a container has changed the receipts %q", keys)
		}
		if lists := a.keysBelow(t, keyKnown); len(lists) > 0 {
			t.Errorf("without legacy hosts and policies there is %q", lists)
		}

		a.set("new", "")
		release, done, err := a.Acks.Released(t.Context(), "app", "new", netip.Addr{})
		for _, want := range [][]string{{"b", "c"}, nil} { // until the release is saved
			if unaware, readErr := a.Acks.Unaware(t.Context(), release, false); !done || err != nil || readErr != nil || !slices.Equal(unaware, want) {
				t.Errorf("%q are unaware, want %q: %v, %v, %v", unaware, want, done, err, readErr)
			}
			time.Sleep(2 * saveTime)
		}

		write(t, shared, keyReceipt+"app/a/b", `{"schema":99,"released":9}`)
		if unaware, err := a.Acks.Unaware(t.Context(), release, false); err != nil || !slices.Equal(unaware, []string{"b"}) {
			t.Errorf("with a receipt of a later version %q are unaware: %v", unaware, err)
		}
		b.resync() // as after an outage
		b.SyncAll()
		faketime.Wait()
		if unaware, err := a.Acks.Unaware(t.Context(), release, false); err != nil || len(unaware) > 0 {
			t.Errorf("after a resync %q are unaware: %v", unaware, err)
		}

		c.set("c", "")
		if left := a.keysBelow(t, keyReceipt); left["app/a/c"] != "" || left["app/a/b"] == "" {
			t.Errorf("a host has no containers any more, and the receipts are %q", left)
		}
		write(t, shared, keyReceipt+"app/gone/off", "{}", keyReceipt+"app/off/gone", "{}", keyReceipt+"gone/a/off", "{}")
		err = a.ForgetHost(t.Context(), "gone", func(context.Context, string) error { return nil })
		if left := a.keysBelow(t, keyReceipt); err != nil || left["app/gone/off"]+left["app/off/gone"] != "" || left["gone/a/off"] == "" {
			t.Errorf("a host was removed, and the receipts are %q: %v", left, err)
		}
	})
}

// Await ends with the last receipt, and gives up only on the hosts that have written none.
func TestAwaitMany(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		shared := newShared(t)
		here := newMember(t, shared, "here")
		const hosts, apart = 12, 50 * time.Millisecond
		for i := range hosts {
			addHost(t, shared, fmt.Sprint(i))
		}
		for id, answering := range []int{hosts, hosts - 1} {
			id, took := fmt.Sprint("c", id), make(chan time.Duration)
			here.set(id, id)
			go func() { took <- here.awaited(t, id) }()
			for i := range answering {
				time.Sleep(apart)
				write(t, shared, receiptsOf("app", "here")+fmt.Sprint(i), fmt.Sprintf(`{"schema":1,"published":%d}`, here.Acks.publishedAs("app", id)))
			}
			want := hosts * apart
			if answering < hosts {
				want = awaitTime
			}
			if got := <-took; got != want || len(here.Acks.silent) != hosts-answering {
				t.Errorf("%d hosts answer: it took %v, want %v; silent are %v", answering, got, want, here.Acks.silent)
			}
		}
	})
}
