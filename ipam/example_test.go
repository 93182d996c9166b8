package ipam_test

import (
	"fmt"

	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/ipam"
)

// A second allocator continues where the first one stopped. With the provider "boltdb" or "etcd", so does another process.
func Example() {
	store, err := datastore.NewDataStore(datastore.LocalScope, &datastore.ScopeCfg{Client: datastore.ScopeClientCfg{Provider: "memory"}})
	if err != nil {
		panic(err)
	}
	defer store.Close()
	first, err := ipam.NewAllocator(store, nil)
	if err != nil {
		panic(err)
	}
	pool, _, _, err := first.RequestPool("LocalDefault", "10.1.0.0/24", "", nil, false)
	if err != nil {
		panic(err)
	}
	fmt.Println(first.RequestAddress(pool, nil, nil))

	second, err := ipam.NewAllocator(store, nil)
	if err != nil {
		panic(err)
	}
	fmt.Println(second.RequestAddress(pool, nil, nil))
	fmt.Print(first.DumpDatabase())
	// Output:
	// 10.1.0.1/24 map[] <nil>
	// 10.1.0.2/24 map[] <nil>
	// LocalDefault/10.1.0.0/24: [10.1.0.1 10.1.0.2]
}
