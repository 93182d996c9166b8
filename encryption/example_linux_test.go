package encryption_test

import (
	"context"
	"log"
	"os"

	_ "github.com/docker/libnetwork/encryption"
	"github.com/docker/libnetwork/engine"
	_ "github.com/docker/libnetwork/stores/etcd"
)

// Run this program on two hosts, with the address of an etcd server and a different container name on each. Both
// containers are then backends of the service "web", and their traffic between the hosts is encrypted.
func Example() {
	ctx := context.Background()
	etcd, name := os.Args[1], os.Args[2]

	e, err := joinCluster(ctx, engine.Config{}, etcd)
	if err != nil {
		log.Fatal(err)
	}
	defer e.Close()

	backend, err := addBackend(ctx, e, name)
	if err != nil {
		log.Fatal(err)
	}

	// Keep the engine open: it serves DNS, and follows the other hosts.
	log.Print(backend.Command(ctx, "python3", "-m", "http.server", "-d", "/srv/www", "80").Run())
}

// joinCluster opens an engine that shares its overlay networks with all others that use the same etcd. The hosts exchange
// their public keys there, so set StoreOptions.TLS unless you trust the path to it.
func joinCluster(ctx context.Context, config engine.Config, etcd string) (*engine.Engine, error) {
	shared, err := engine.OpenStore("etcd", etcd, engine.StoreOptions{})
	if err != nil {
		return nil, err
	}
	config.Shared = shared
	return engine.Open(ctx, config)
}

// addBackend adds a container to the service "web". The first host creates the network, and the others find it.
func addBackend(ctx context.Context, e *engine.Engine, name string) (*engine.Container, error) {
	shop, err := e.EnsureNetwork(ctx, "shop", engine.WithDriver("overlay"), engine.WithEncryption())
	if err != nil {
		return nil, err
	}
	return e.AddContainer(ctx, name, engine.WithNetwork(shop, engine.WithService("web")), engine.Replace())
}
