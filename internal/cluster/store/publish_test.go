package store

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/netstate"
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
