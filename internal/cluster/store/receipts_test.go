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
func addHost(t *testing.T, shared cnm.Store, node string, reads int, receipts bool) {
	t.Helper()
	write(t, shared, keyHost+node, fmt.Sprintf(`{"schema":3,"id":%q,"reads":%d,"receipts":%t}`, node, reads, receipts),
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
			addHost(t, shared, fmt.Sprint(i), 4, true)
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

// A legacy host reads and writes one record for all others.
func TestAcknowledgementsOfLegacyHost(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		shared := newShared(t)
		here := newMember(t, shared, "here")
		here.set("web", "web")
		addHost(t, shared, "old", 0, false)
		if got := here.keysBelow(t, keyKnown)["app/here"]; got != `{"old":1}` {
			t.Errorf("the legacy host reads %q", got)
		}
		for _, want := range []bool{true, false} {
			if behind := here.Acks.Behind(netip.IPv6Loopback()); behind["old"] != want {
				t.Errorf("behind are %v", behind)
			}
			write(t, shared, knownKey("app", "old"), fmt.Sprintf(`{"here":%d}`, here.Acks.publishedAs("app", "web")))
		}
		if took := here.awaited(t, "web"); took != 0 {
			t.Errorf("it is waited for %v", took)
		}
	})
}

// While one host lacks receipts, all acknowledge releases in lists and read only these. An address is not free before that.
func TestHostWithoutReceipts(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		shared := newShared(t)
		addHost(t, shared, "old", 4, false)
		here, there := newMember(t, shared, "here"), newMember(t, shared, "there")
		here.set("web", "web")
		there.set("db", "db")
		write(t, shared, releasedKey("app", "old"), `{"schema":1,"count":7}`)
		release := func(id string) Release {
			here.set(id, id)
			here.set(id, "")
			r, done, err := here.Acks.Released(t.Context(), "app", id, netip.Addr{})
			time.Sleep(2 * saveTime)
			if !done || err != nil {
				t.Fatal(done, err)
			}
			return r
		}
		wantUnaware := func(when string, r Release, want ...string) {
			t.Helper()
			if got, err := here.Acks.Unaware(t.Context(), r, true); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s, %q are unaware, want %q: %v", when, got, want, err)
			}
		}
		listOfThere := func() known { return decodeKnown([]byte(here.keysBelow(t, keyKnown)["app/there"])) }

		first := release("a")
		wantUnaware("at first", first, "old")
		write(t, shared, knownKey("app", "old"), `{"released/here":1}`)
		wantUnaware("with its list", first)
		if list, receipts := listOfThere(), here.keysBelow(t, keyReceipt); list["old"] != 1 || list["released/old"] != 7 || len(receipts) > 0 {
			t.Errorf("the list is %v, and the receipts are %q", list, receipts)
		}

		addHost(t, shared, "old", 4, true)
		second := release("b")
		wantUnaware("after its upgrade", second, "old")
		write(t, shared, receiptsOf("app", "here")+"old", `{"schema":1,"released":2}`)
		wantUnaware("with its receipt", second)
		if len(listOfThere()) > 0 {
			t.Errorf("the list %v is left", listOfThere())
		}

		addHost(t, shared, "old", 4, false)
		wantUnaware("after its downgrade", release("c"), "old")
		if listOfThere()["released/old"] != 7 {
			t.Errorf("the list is %v", listOfThere())
		}
	})
}
