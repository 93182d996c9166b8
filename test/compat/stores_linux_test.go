//nolint:staticcheck // tests of deprecated packages
package compat

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/cnm"
	"github.com/docker/libnetwork/datastore/consul"
	"github.com/docker/libnetwork/datastore/etcd"
	"github.com/docker/libnetwork/datastore/memory"
	"github.com/docker/libnetwork/datastore/storetest"
	"github.com/docker/libnetwork/datastore/zookeeper"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/storeserver"
)

func putKey(ctx context.Context, s cnm.Store, key string) error {
	return s.Update(ctx, func(tx cnm.Tx) error { return tx.Put(key, []byte("1")) })
}

func hasKey(ctx context.Context, s cnm.Store, key string) bool {
	return s.View(ctx, func(tx cnm.Tx) error { _, err := tx.Get(key); return err }) == nil
}

// closeAtEnd takes the results of an Open.
func closeAtEnd(s cnm.Store, err error) func(testing.TB) cnm.Store {
	return func(t testing.TB) cnm.Store {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		})
		return s
	}
}

func TestStoreWrappers(t *testing.T) {
	failing := storetest.Failing(memory.New())
	counting := storetest.Counting(failing)
	failing.FailAt(2)
	for i, want := range []bool{true, false, true} {
		key := fmt.Sprint(i)
		if err := putKey(t.Context(), counting, key); (err == nil) != want || hasKey(t.Context(), counting, key) != want {
			t.Errorf("update %d: error %v, want success %t", i+1, err, want)
		}
	}
	if got := counting.Updates(); got != 3 {
		t.Errorf("counted %d updates, want 3", got)
	}
}

func TestStoreSuiteOnMemory(t *testing.T) {
	opened := 0
	open := func() cnm.Store { opened++; return memory.New() }
	storetest.Run(t, storetest.Factory{Open: func(testing.TB) cnm.Store { return open() }})
	if opened == 0 {
		t.Error("the suite opened no store")
	}
}

// The suite must be usable through the public packages alone. The internal etcd package runs it in the short form.
func TestStoreSuiteOnEtcd(t *testing.T) {
	kerneltest.NeedLong(t)
	kerneltest.RequireRoot(t)
	server := storeserver.Etcd(t, nil)
	options := etcd.Options{Timeout: kerneltest.Limit}
	storetest.NoLeaks(t, func() cnm.Store { return must(etcd.Open(server.Address+"/leaks", options)) })

	var count atomic.Int64
	addresses := map[cnm.Store]string{}
	storetest.RunShared(t, storetest.Factory{
		Open: func(t testing.TB) cnm.Store {
			address := fmt.Sprintf("%s/shared/%d", server.Address, count.Add(1))
			s := closeAtEnd(etcd.Open(address, options))(t)
			addresses[s] = address
			return s
		},
		Again: func(t testing.TB, s cnm.Store) cnm.Store { return closeAtEnd(etcd.Open(addresses[s], options))(t) },
	})

	proxy := storeserver.NewProxy(t, server.Address)
	storetest.Disturbed(t, closeAtEnd(etcd.Open(proxy.Address+"/disturbed", options))(t), 5, proxy.Trouble)
	const timeout = 2 * time.Second
	storetest.Outage(t, closeAtEnd(etcd.Open(server.Address+"/outage", etcd.Options{Timeout: timeout}))(t), timeout, server.Pause, server.Resume)
}

func TestOpenConsul(t *testing.T) {
	kerneltest.NeedLong(t)
	kerneltest.RequireRoot(t)
	address := storeserver.Consul(t).Address
	testPrefixes(t, func(prefix string) cnm.Store {
		return closeAtEnd(consul.Open(address+prefix, consul.Options{Timeout: kerneltest.Limit}))(t)
	})
}

func TestOpenZooKeeper(t *testing.T) {
	kerneltest.NeedLong(t)
	kerneltest.RequireRoot(t)
	address := storeserver.ZooKeeper(t).Address
	testPrefixes(t, func(prefix string) cnm.Store {
		return closeAtEnd(zookeeper.Open(address+prefix, zookeeper.Options{Timeout: kerneltest.Limit}))(t)
	})
}

// testPrefixes checks that stores share their keys if, and only if, they have the same prefix.
func testPrefixes(t *testing.T, open func(prefix string) cnm.Store) {
	check(t, putKey(t.Context(), open("/one"), "key"))
	if same, other := hasKey(t.Context(), open("/one"), "key"), hasKey(t.Context(), open("/two"), "key"); !same || other {
		t.Errorf("the key is found under its prefix: %t, and under another: %t", same, other)
	}
}

func TestStoreOptions(t *testing.T) {
	complete := must(etcd.Options{}.Complete())
	if complete.Timeout != 10*time.Second || complete.Log == nil || complete.Share() <= 0 || complete.Share() >= complete.Timeout {
		t.Errorf("the defaults are %+v, with %s for one request", complete, complete.Share())
	}
	_, consulErr := consul.Open("127.0.0.1", consul.Options{Timeout: time.Hour})
	_, zookeeperErr := zookeeper.Open("127.0.0.1", zookeeper.Options{Password: "secret"})
	for what, err := range map[string]error{
		"Consul with a timeout of an hour": consulErr, "ZooKeeper with a password alone": zookeeperErr, "a password alone": etcd.Options{Password: "secret"}.CheckLogin(),
	} {
		if !errors.Is(err, cnm.Invalid) {
			t.Errorf("%s: got %v, want a refusal", what, err)
		}
	}
}

func TestStoreOptionsRetry(t *testing.T) {
	for kind, retry := range map[cnm.Kind]func(context.Context, string, func(context.Context) error) error{
		cnm.Unavailable: etcd.Options{}.Ask, cnm.Conflict: etcd.Options{}.Race,
	} {
		answers := []cnm.Kind{kind, kind, cnm.Forbidden, kind}
		calls := 0
		err := retry(t.Context(), "store", func(context.Context) error {
			calls++
			return cnm.E("request", answers[calls-1], nil)
		})
		if calls != 3 || !errors.Is(err, cnm.Forbidden) {
			t.Errorf("%s twice: %v after %d calls, want the error of the third", kind, err, calls)
		}
	}
}
