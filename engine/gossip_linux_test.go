package engine_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/engine"
	_ "github.com/docker/libnetwork/gossip"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/plugintest"
	"github.com/docker/libnetwork/test/fixture"
)

func clusterKeys() (keys []engine.ClusterKey) {
	for time := range uint64(3) {
		keys = append(keys, engine.ClusterKey{Time: time, Secret: bytes.Repeat([]byte{byte(time + 1)}, 16)})
	}
	return keys
}

// firstManager describes the host at an address, which starts a cluster.
type firstManager string

func (firstManager) IsManager() bool                { return true }
func (firstManager) IsAgent() bool                  { return true }
func (m firstManager) GetListenAddress() string     { return string(m) }
func (m firstManager) GetAdvertiseAddress() string  { return string(m) }
func (firstManager) GetDataPathAddress() string     { return "" }
func (firstManager) GetRemoteAddressList() []string { return nil }
func (firstManager) Watch(context.Context, func())  {}

// openManagedHost opens an engine with a plugin "manager", which knows the network "shop" and gives out one address in it.
func openManagedHost(t *testing.T, namespace, containerAddress string) *engine.Engine {
	manager := plugintest.Start(t, "manager", "ClusterManager", "IpamDriver")
	manager.Answer("ClusterManager.FindNetwork",
		`{"ID":"shop0123456789","Name":"shop","Subnets":["10.99.0.0/24"],"Options":{"com.docker.network.driver.overlay.vxlanid_list":"4097"}}`)
	manager.Answer("IpamDriver.GetDefaultAddressSpaces", `{"LocalDefaultAddressSpace":"manager","GlobalDefaultAddressSpace":"manager"}`)
	manager.Answer("IpamDriver.RequestPool", `{"PoolID":"p","Pool":"10.99.0.0/24","Data":{"com.docker.network.gateway":"10.99.0.1/24"}}`)
	manager.Answer("IpamDriver.RequestAddress", fmt.Sprintf(`{"Address":"%s/24"}`, containerAddress))
	manager.Answer("IpamDriver.ReleaseAddress", `{}`)
	manager.Answer("IpamDriver.ReleasePool", `{}`)

	folders := []string{manager.Folder}
	return open(t, engine.Config{
		DataDir: t.TempDir(), ExecRoot: t.TempDir(), HostNamespace: namespace, Plugins: engine.PluginOptions{SocketFolders: folders, SpecFolders: folders},
	})
}

// TestGossipingHosts lets two managed hosts find each other through a third, which a ClusterProvider describes.
func TestGossipingHosts(t *testing.T) {
	ctx, lan := t.Context(), fixture.NewHosts(t, 3)
	addresses := lan.Underlay()

	manager := open(t, engine.Config{DataDir: t.TempDir(), ExecRoot: t.TempDir(), HostNamespace: lan.Each[0].Host}).Cluster()
	fixture.OK(t, manager.SetKeys(clusterKeys()))
	manager.SetProvider(firstManager(addresses[0]))
	manager.Wait()

	join := func(host int, id, address string) (engine.Cluster, *engine.Network, *engine.Container) {
		e := openManagedHost(t, lan.Each[host].Host, address)
		fixture.OK(t, e.Cluster().SetManaged(ctx, engine.Managed{
			Plugin: "manager", Address: netip.MustParseAddr(addresses[host]), Managers: []netip.Addr{netip.MustParseAddr(addresses[0])},
			Keys: clusterKeys(), NetworkKeys: clusterKeys(),
		}))
		shop := fixture.Must[*engine.Network](t)(e.Cluster().ManagedNetwork(ctx, "shop"))
		return e.Cluster(), shop, addContainer(t, e, id, engine.WithNetwork(shop))
	}
	near, shop, web := join(1, "web", "10.99.0.7")
	far, _, db := join(2, "db", "10.99.0.8")

	fixture.Eventually(t, "the hosts find each other", func() bool { return len(near.Peers(shop)) == 2 })
	fixture.OK(t, kerneltest.Ping(web.Namespace(), db.Addresses()[0]))

	if err := far.EndManaged(ctx, false); !errors.Is(err, engine.Forbidden) {
		t.Errorf("leaving with a container: got %v, want Forbidden", err)
	}
	fixture.OK(t, far.EndManaged(ctx, true))
	fixture.Eventually(t, "the near host is alone", func() bool { return len(near.Peers(shop)) == 1 })
}

func TestChannelKeysAreChecked(t *testing.T) {
	cluster, keys := open(t, newConfig(t)).Cluster(), clusterKeys()
	fixture.OK(t, cluster.SetChannelKeys(keys))

	keys[1].Secret = []byte("short")
	if err := cluster.SetChannelKeys(keys); !errors.Is(err, engine.Invalid) {
		t.Errorf("a short key: got %v, want Invalid", err)
	}
}
