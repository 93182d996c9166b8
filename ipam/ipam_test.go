package ipam_test

import (
	"errors"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/ipam"
	"github.com/docker/libnetwork/ipamapi"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// faultyStore can fail writes, and return another value than the stored one.
type faultyStore struct {
	datastore.DataStore
	failure error
	value   string
}

func newStore(t *testing.T) *faultyStore {
	store := must(datastore.NewDataStore(datastore.GlobalScope, &datastore.ScopeCfg{Client: datastore.ScopeClientCfg{Provider: "memory"}}))
	t.Cleanup(store.Close)
	return &faultyStore{DataStore: store}
}

func (s *faultyStore) PutObjectAtomic(o datastore.KVObject) error {
	if s.failure != nil {
		return s.failure
	}
	return s.DataStore.PutObjectAtomic(o)
}

func (s *faultyStore) GetObject(key string, o datastore.KVObject) error {
	if s.value != "" {
		o.SetIndex(1)
		return o.SetValue([]byte(s.value))
	}
	return s.DataStore.GetObject(key, o)
}

func TestSharedStore(t *testing.T) {
	store := newStore(t)
	a, b := must(ipam.NewAllocator(nil, store)), must(ipam.NewAllocator(nil, store))
	pool, _, _, err := a.RequestPool("GlobalDefault", "fd00::/64", "fd00::100/122", nil, true)
	var key ipam.SubnetKey
	if err = errors.Join(err, key.FromString(pool)); err != nil || key.ChildSubnet != "fd00::100/122" || key.String() != pool {
		t.Fatal(key, err)
	}
	var seen sync.Map
	var group sync.WaitGroup
	for i := range 64 {
		group.Go(func() {
			address, _, err := []*ipam.Allocator{a, b}[i%2].RequestAddress(pool, nil, nil)
			if _, twice := seen.LoadOrStore(address.String(), true); err != nil || twice {
				t.Errorf("address %s, allocated twice: %t, %v", address, twice, err)
			}
		})
	}
	group.Wait()
	if _, _, err := a.RequestAddress(pool, nil, nil); !errors.Is(err, ipamapi.ErrNoAvailableIPs) {
		t.Errorf("full range: %v", err)
	}
	released := b.ReleaseAddress(pool, net.ParseIP("fd00::107"))
	if address, _, err := a.RequestAddress(pool, nil, nil); address.String() != "fd00::107/64" {
		t.Errorf("after a release: %s, %v, %v", address, released, err)
	}
	if err := b.ReleasePool(pool); err != nil || a.DumpDatabase() != "" {
		t.Errorf("after releasing the pool: %q, %v", a.DumpDatabase(), err)
	}
}

func TestFailedWriteAllocatesNothing(t *testing.T) {
	store := newStore(t)
	a := must(ipam.NewAllocator(store, nil))
	store.failure = errors.New("disk full")
	if _, _, _, err := a.RequestPool("LocalDefault", "10.0.0.0/16", "10.0.1.0/24", nil, false); err == nil || !strings.Contains(err.Error(), "disk full") {
		t.Errorf("got %v", err)
	}
	if left := a.DumpDatabase(); left != "" {
		t.Errorf("allocated: %s", left)
	}
}

func TestUnreadableRecordIsRefused(t *testing.T) {
	store := newStore(t)
	for _, store.value = range []string{`{"version":2,"pools":{}}`, `{"Scope":"local","Subnets":{}}`, `{"version":1}`, `{"version":1,"pools":{"x":{}}}`, `[`} {
		if _, err := ipam.NewAllocator(store, nil); err == nil {
			t.Errorf("accepted %s", store.value)
		}
	}
}
