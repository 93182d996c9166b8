package store

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/backoff"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// member is a host with a running table, whose records are containers in the network app. It acknowledges changes at once.
type member struct {
	*Table
	cnm.Driver
	// derived counts the shared records that were derived from endpoints, and notified the changes of app that were queued.
	derived, notified atomic.Int64
}

// Plan implements cnm.Driver. It is called once for each shared record.
func (m *member) Plan(*cnm.Network) (cnm.Plan, error) {
	m.derived.Add(1)
	return cnm.Plan{}, nil
}

// newShared returns a store that has the network app.
func newShared(t *testing.T) cnm.Store {
	t.Helper()
	shared := watchable(memory.New())
	if err := shared.Update(t.Context(), func(tx cnm.Tx) error { return tx.Put(keyNetwork+"app", []byte(`{"schema":3,"id":"app"}`)) }); err != nil {
		t.Fatal(err)
	}
	return shared
}

func newMember(t *testing.T, shared cnm.Store, node string) *member {
	t.Helper()
	m := &member{Table: NewBare(shared, nil, node)}
	c := m.local.Core
	m.local.Drivers.Drivers = map[string]cnm.Driver{"overlay": m}
	c.Learn(&cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: networkWith("10.0.0.0/16")}}})
	c.Queue.HandleTogether(local.KindLearn, func(_ context.Context, ids []string) map[string]error { // one at a time, as in the agent
		if slices.Contains(ids, "app") {
			m.notified.Add(1)
		}
		m.Acks.Applied("app", m.Acks.Cursor("app"), 0)
		return nil
	})
	var group sync.WaitGroup
	group.Go(c.Queue.Start(t.Context()))
	group.Go(func() { m.Run(t.Context()) })
	t.Cleanup(group.Wait)
	return m
}

// set names a container, or without a name deletes it, and waits until all hosts are idle.
func (m *member) set(id, name string) {
	c := m.local.Core
	change := &cnm.Change{
		Endpoints: []cnm.Pair[cnm.Endpoint]{{Was: c.View().Endpoint(id)}},
		Sandboxes: []cnm.Pair[cnm.Sandbox]{{Is: &cnm.Sandbox{ID: id, ContainerID: id}}},
	}
	if name != "" {
		change.Endpoints[0].Is = &cnm.Endpoint{ID: id, Name: name, NetworkID: "app", SandboxID: id, MAC: netstate.MAC{2}}
	}
	c.Learn(change)
	m.SyncEndpoints([]*cnm.Endpoint{{ID: id, NetworkID: "app"}})
	faketime.Wait()
}

func (m *member) nameAt(id string) string {
	if p := m.RemoteEndpoints("app")[id]; p != nil {
		return p.Name
	}
	return ""
}

// A change of one endpoint is published without a look at the others, and is news only to other hosts.
func TestOneChangeAmongMany(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		shared := newShared(t)
		here, there := newMember(t, shared, "here"), newMember(t, shared, "there")
		const many = 30
		for i := range many {
			here.set(fmt.Sprint(i), fmt.Sprint("c", i))
		}
		write(t, shared, record.NameKey("app", "renamed"), `"7"`) // a lost claim would have all compared
		here.derived.Store(0)
		here.notified.Store(0)
		for _, name := range []string{"renamed", ""} {
			here.set("7", name)
			if there.nameAt("7") != name {
				t.Errorf("the other host knows %q, want %q", there.nameAt("7"), name)
			}
		}
		if derived, notified := here.derived.Load(), here.notified.Load(); derived == 0 || derived >= many || notified > 0 {
			t.Errorf("%d endpoints were derived, and features notified %d times", derived, notified)
		}
	})
}

// What the store has wrong of this host is corrected at once.
func TestOwnRecordsAreCorrected(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		shared := newShared(t)
		here, there := newMember(t, shared, "here"), newMember(t, shared, "there")
		here.set("a", "web")
		for _, c := range []struct{ id, value, want string }{
			{"a", "", "web"},
			{"a", `{"sch`, "web"},
			{"a", `{"schema":3,"node":"here","networkID":"app","name":"other"}`, "web"},
			{"b", `{"schema":3,"node":"here","networkID":"app","name":"left"}`, ""},
		} {
			key := endpointKey("app", c.id)
			err := shared.Update(t.Context(), func(tx cnm.Tx) error {
				if c.value == "" {
					return tx.Delete(key)
				}
				return tx.Put(key, []byte(c.value))
			})
			faketime.Wait()
			if err != nil || there.nameAt(c.id) != c.want || len(here.OwnPlaces("app")) != 1 {
				t.Errorf("after %q the other host knows %q, and this one %v: %v", c.value, there.nameAt(c.id), here.OwnPlaces("app"), err)
			}
		}
	})
}

// laggingStore delays each batch of the endpoints' watch, and counts the writes of one key.
type laggingStore struct {
	cnm.Store
	lag    time.Duration
	key    string
	writes atomic.Int64
}

func (s *laggingStore) Watch(ctx context.Context, prefix string) iter.Seq2[[]cnm.StoreChange, error] {
	return func(yield func([]cnm.StoreChange, error) bool) {
		for changes, err := range s.Store.(cnm.Watcher).Watch(ctx, prefix) {
			if prefix == keyEndpoints && backoff.Sleep(ctx, s.lag) != nil {
				return
			}
			if !yield(changes, err) {
				return
			}
		}
	}
}

func (s *laggingStore) Update(ctx context.Context, update func(cnm.Tx) error) error {
	return s.Store.Update(ctx, func(tx cnm.Tx) error { return update(countingTx{tx, s}) })
}

type countingTx struct {
	cnm.Tx
	store *laggingStore
}

func (tx countingTx) Put(key string, value []byte) error {
	if key == tx.store.key {
		tx.store.writes.Add(1)
	}
	return tx.Tx.Put(key, value)
}

// newLaggingMember returns a host whose watch lags. Its store has the names "one" and "two" of the endpoint "a".
func newLaggingMember(t *testing.T) (*member, *laggingStore) {
	shared := &laggingStore{Store: newShared(t), lag: time.Second, key: endpointKey("app", "a")}
	write(t, shared, record.NameKey("app", "one"), `"a"`, record.NameKey("app", "two"), `"a"`)

	m := newMember(t, shared, "here")
	time.Sleep(3 * shared.lag)

	return m, shared
}

func TestRecordIsWrittenOnceForEachChange(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		here, shared := newLaggingMember(t)

		changes := []string{"one", "two", "one"}
		for _, name := range changes {
			here.set("a", name)
			for i := range 10 {
				write(t, shared, fmt.Sprint(keyHost, i), fmt.Sprintf(`{"schema":3,"id":"%d","reads":8,"name":"beside-%s"}`, i, name))
				time.Sleep(shared.lag / 20)
			}
		}
		time.Sleep(2 * compareInterval)

		if got := shared.writes.Load(); got != int64(len(changes)) || here.OwnPlaces("app")["a"].Name != "one" {
			t.Errorf("%d changes took %d writes, and left %+v", len(changes), got, here.OwnPlaces("app")["a"])
		}
	})
}

func TestRecordThatTheWatchNeverShowsIsWrittenAgain(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		here, shared := newLaggingMember(t)

		// While the watch waits with another record, this host's is written and lost.
		write(t, shared, endpointKey("app", "b"), `{"schema":3,"node":"there","networkID":"app","name":"other"}`)
		faketime.Wait()
		here.set("a", "one")
		if err := shared.Update(t.Context(), func(tx cnm.Tx) error { return tx.Delete(shared.key) }); err != nil {
			t.Fatal(err)
		}
		time.Sleep(compareInterval + 2*shared.lag)

		if here.OwnPlaces("app")["a"] == nil {
			t.Error("the store still lacks the record")
		}
	})
}
