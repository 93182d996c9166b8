package store

import (
	"fmt"
	"log/slog"
	"sync"
	"testing"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/faketime"
	"github.com/docker/libnetwork/internal/netstate"
)

// member is a host with a running table, whose records are containers in the network app.
type member struct {
	*Table
	guard sync.Mutex
	// names are those of the containers, by id.
	names map[string]string
	// derived counts the endpoints that the table has asked for, and notified its calls of Changed.
	derived, notified int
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
	m := &member{names: make(map[string]string)}
	place := func(id string) *cluster.Place {
		if m.derived++; m.names[id] == "" {
			return nil
		}
		return &cluster.Place{Node: node, NetworkID: "app", Name: m.names[id], MAC: netstate.MAC{2}}
	}
	m.Table = New(shared, cluster.Options{
		Node: node, Self: func() cluster.Host { return cluster.Host{} }, HostsChanged: func() { m.Applying("app")(0) },
		Changed: func(string) {
			m.locked(func() { m.notified++ })
			m.Applying("app")(0)
		},
		OwnPlace: func(_, id string) (p *cluster.Place) {
			m.locked(func() { p = place(id) })
			return p
		},
		Own: func() cluster.Places {
			all := make(map[string]*cluster.Place)
			m.locked(func() {
				for id := range m.names {
					all[id] = place(id)
				}
			})
			return cluster.Places{"app": all}
		},
	}, slog.New(slog.DiscardHandler))
	m.Use(Local{Tunneled: func(string) bool { return true }})
	var group sync.WaitGroup
	group.Go(func() { m.Run(t.Context()) })
	t.Cleanup(group.Wait)
	return m
}

func (m *member) locked(do func()) {
	m.guard.Lock()
	defer m.guard.Unlock()
	do()
}

// set names a container, or without a name deletes it, and waits until all hosts are idle.
func (m *member) set(id, name string) {
	m.locked(func() {
		if m.names[id] = name; name == "" {
			delete(m.names, id)
		}
	})
	m.LookAt([]*cnm.Endpoint{{ID: id, NetworkID: "app"}})
	faketime.Wait()
}

func (m *member) nameAt(id string) string {
	if p := m.Places("app")[id]; p != nil {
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
		here.locked(func() { here.derived, here.notified = 0, 0 })
		for _, name := range []string{"renamed", ""} {
			if here.set("7", name); there.nameAt("7") != name {
				t.Errorf("the other host knows %q, want %q", there.nameAt("7"), name)
			}
		}
		here.locked(func() {
			if here.derived >= many || here.notified > 0 {
				t.Errorf("%d endpoints were derived, and features notified %d times", here.derived, here.notified)
			}
		})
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
			key := placeKey("app", c.id)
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
