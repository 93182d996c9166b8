package engine_test

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	_ "github.com/docker/libnetwork/stores/etcd"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

// twoHosts is two engines on one LAN that share a store and the overlay network "shop".
type twoHosts struct {
	client    string // the namespace of a third machine on that LAN
	etcd      *storeserver.Server
	near, far *engine.Engine
	shop      *engine.Network
}

func newTwoHosts(t *testing.T) *twoHosts {
	lan := fixture.NewHosts(t, 3)
	addresses := lan.Underlay()
	h := &twoHosts{client: lan.Each[2].Host, etcd: storeserver.Etcd(t, nil)}

	join := func(namespace, address string) *engine.Engine {
		e := open(t, engine.Config{
			DataDir: t.TempDir(), ExecRoot: t.TempDir(), HostNamespace: namespace, Address: netip.MustParseAddr(address), Shared: h.openStore(t),
		})
		fixture.OK(t, e.Cluster().Matched(t.Context()))
		h.shop = ensureNetwork(t, e, "shop", engine.WithDriver("overlay"), engine.WithOption("encrypted", "false"))
		return e
	}
	h.near, h.far = join(lan.Each[0].Host, addresses[0]), join(lan.Each[1].Host, addresses[1])

	return h
}

func (h *twoHosts) openStore(t *testing.T) engine.Store {
	return fixture.Must[engine.Store](t)(engine.OpenStore("etcd", h.etcd.Address, engine.StoreOptions{}))
}

// findFar returns the far host as the near one lists it, or the zero value.
func (h *twoHosts) findFar(t *testing.T) engine.ClusterHost {
	hosts := fixture.Must[[]engine.ClusterHost](t)(h.near.Cluster().Hosts(t.Context()))
	if i := slices.IndexFunc(hosts, func(host engine.ClusterHost) bool { return host.ID == h.far.ID() }); i >= 0 {
		return hosts[i]
	}

	return engine.ClusterHost{}
}

// addFarContainer adds a container to the far host, waits until the near host knows of it, and returns its address.
func (h *twoHosts) addFarContainer(t *testing.T) netip.Addr {
	db := addContainer(t, h.far, "db", engine.WithNamespace(kerneltest.NewNamespace(t)), engine.WithNetwork(h.shop))
	fixture.Eventually(t, "the near host counts the far one's endpoint", func() bool { return h.findFar(t).Endpoints == 1 })

	return db.Addresses()[0]
}

// wantFarGone checks that the far host is not listed, and that the near host can take its container's name and address.
func (h *twoHosts) wantFarGone(t *testing.T, address netip.Addr) {
	t.Helper()

	if far := h.findFar(t); far.ID != "" {
		t.Errorf("the cluster still lists %+v", far)
	}
	kerneltest.Eventually(t, func() error {
		db, err := h.near.AddContainer(t.Context(), "db", engine.WithNetwork(h.shop, engine.WithAddress(address.String())))
		if err != nil {
			return err
		}
		return db.Delete(t.Context())
	})
}

func TestRemoveHost(t *testing.T) {
	ctx, h := t.Context(), newTwoHosts(t)
	address := h.addFarContainer(t)

	far := h.findFar(t)
	if far.Address.String() != "192.0.2.2" || !slices.Equal(far.Networks, []string{h.shop.ID}) || !h.near.Plan(h.shop).Tunnel {
		t.Errorf("the far host is %+v, and the network's plan %+v", far, h.near.Plan(h.shop))
	}
	if err := h.near.Cluster().RemoveHost(ctx, far, false); !errors.Is(err, engine.Forbidden) {
		t.Errorf("removing a host that is alive: got %v, want Forbidden", err)
	}

	h.far.Close()
	fixture.OK(t, h.near.Cluster().RemoveHost(ctx, far, true))
	h.wantFarGone(t, address)
}

func TestLeaveCluster(t *testing.T) {
	ctx, h := t.Context(), newTwoHosts(t)
	address := h.addFarContainer(t)

	fixture.OK(t, h.far.Cluster().Leave(ctx))
	if left := h.far.View().Endpoints(); len(left) > 0 {
		t.Errorf("the host has left with the endpoints %+v", left)
	}
	h.far.Close()

	store := h.openStore(t)
	fixture.OK(t, errors.Join(engine.ForgetHost(ctx, store, h.far.ID()), store.Close()))
	h.wantFarGone(t, address)
}

func TestRotationsAreNumbered(t *testing.T) {
	h := newTwoHosts(t)

	first := fixture.Must[int](t)(h.near.Cluster().RotateKeys(t.Context()))
	if second := fixture.Must[int](t)(h.near.Cluster().RotateKeys(t.Context())); first < 1 || second <= first {
		t.Errorf("two rotations have the numbers %d and %d", first, second)
	}
}

func TestReleaseFloatingAddresses(t *testing.T) {
	const floating = "192.0.2.100"
	h := newTwoHosts(t)
	web := addContainer(t, h.near, "web", engine.WithNetwork(h.shop, engine.WithService("site"), engine.PublishFloating(floating+":8080:80")))
	kerneltest.Serve(t, web.Namespace(), "web", 80)

	awaitHolder := func(candidates ...*engine.Engine) (holder *engine.Engine) {
		kerneltest.Eventually(t, func() error {
			all := h.near.FloatingAddresses()
			i := slices.IndexFunc(candidates, func(e *engine.Engine) bool { return len(all) == 1 && all[0].HostID == e.ID() })
			if i < 0 {
				return fmt.Errorf("the floating addresses are %+v", all)
			}
			holder = candidates[i]

			answer, err := kerneltest.Ask(h.client, "tcp", floating+":8080", time.Second)
			if !strings.HasPrefix(answer, "web ") {
				return fmt.Errorf("the floating address answers %q: %w", answer, err)
			}
			return nil
		})
		return holder
	}

	hosts := []*engine.Engine{h.near, h.far}
	holder := awaitHolder(hosts...)
	fixture.OK(t, holder.ReleaseFloatingAddresses(t.Context()))
	awaitHolder(hosts[1-slices.Index(hosts, holder)])
}
