package overlay_test

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

// peers returns where a host sends what it encrypts, sorted.
func peers(t *testing.T, host string) (endpoints []string) {
	t.Helper()
	var client *wgctrl.Client
	fixture.OK(t, kerneltest.Do(host, func() (err error) { client, err = wgctrl.New(); return err }))
	defer client.Close() //nolint:errcheck // read only
	for _, p := range fixture.Must[*wgtypes.Device](t)(client.Device(encryptingLinks(t, host)[0])).Peers {
		endpoints = append(endpoints, p.Endpoint.String())
	}
	slices.Sort(endpoints)
	return endpoints
}

// TestEncryptedHostsChange: a host gets another address, one with a new key takes its place, and the old one is removed.
func TestEncryptedHostsChange(t *testing.T) {
	kerneltest.NeedWireGuard(t)
	h := fixture.NewHosts(t, 3)
	h.Etcd = storeserver.Etcd(t, nil)
	addresses := h.Underlay()
	open := func(i int, address string) libnetwork.NetworkController {
		return h.Open(i, config.OptionDiscoveryAddress(address))
	}
	near, far := open(0, addresses[0]), open(1, addresses[1])
	web := fixture.Must[libnetwork.Network](t)(near.NewNetwork("overlay", "web", "", encrypted()))
	one, first := fixture.Place(t, near, web, "one")
	two, second := fixture.Place(t, far, h.Network(far, "web"), "two")
	talk := func(when string, from libnetwork.Sandbox, to libnetwork.Endpoint) {
		t.Helper()
		fixture.Eventually(t, fmt.Sprintf("%s reaches %s %s", from.ContainerID(), to.Name(), when), func() bool { return reaches(from, fixture.Address(to)) })
	}
	wantPeers := func(want ...string) {
		t.Helper()
		var got []string
		for end := time.Now().Add(kerneltest.Limit); !slices.Equal(got, want); got = peers(t, h.Each[0].Host) {
			if time.Now().After(end) {
				t.Errorf("the first host encrypts for %q, want %q", got, want)
				return
			}
		}
	}
	talk("at first", one, second)
	wantPeers("192.0.2.2:4787")

	const moved = "192.0.2.77"
	far.Stop()
	fixture.Run(t, h.Each[1].Host, "ip", "address", "del", addresses[1]+"/24", "dev", "phys0")
	fixture.Run(t, h.Each[1].Host, "ip", "address", "add", moved+"/24", "dev", "phys0")
	far = open(1, moved)
	talk("after it has moved", one, second)
	wantPeers(moved + ":4787")

	far.Stop()
	fixture.Run(t, h.Each[1].Host, "ip", "link", "set", "phys0", "down")
	fixture.Run(t, h.Each[2].Host, "ip", "address", "del", addresses[2]+"/24", "dev", "phys0")
	fixture.Run(t, h.Each[2].Host, "ip", "address", "add", moved+"/24", "dev", "phys0")
	fixture.Run(t, h.Each[0].Host, "ip", "neighbor", "flush", "dev", "phys0") // which would take some seconds to notice
	heir := open(2, moved)
	three, third := fixture.Place(t, heir, h.Network(heir, "web"), "three")
	talk("in the place of another host", one, third)
	talk("from the place of another host", three, first)
	wantPeers(moved+":4787", moved+":4787")

	cluster := near.(interface{ Cluster() engine.Cluster }).Cluster()
	for _, host := range fixture.Must[[]engine.ClusterHost](t)(cluster.Hosts(t.Context())) {
		if host.ID == far.ID() {
			fixture.OK(t, cluster.RemoveHost(t.Context(), host, true))
		}
	}
	wantPeers(moved + ":4787")
	talk("without the old host", one, third)
	far = open(1, moved)
	for _, sb := range []libnetwork.Sandbox{one, fixture.Must[libnetwork.Sandbox](t)(far.SandboxByID(two.ID())), three} {
		fixture.OK(t, sb.Delete())
	}
	fixture.Eventually(t, "the network can be deleted", func() bool { return web.Delete() == nil })
}

// TestEncryptedBesideOthers: networks of both kinds are on the same hosts, are made at the same time, and do not need each other.
func TestEncryptedBesideOthers(t *testing.T) {
	kerneltest.NeedWireGuard(t)
	h := fixture.NewHosts(t, 2)
	h.Etcd = storeserver.Etcd(t, nil)
	addresses := h.Underlay()
	near, far := h.Open(0, config.OptionDiscoveryAddress(addresses[0])), h.Open(1, config.OptionDiscoveryAddress(addresses[1]))
	options := map[string][]libnetwork.NetworkOption{"one": {encrypted()}, "two": {encrypted()}, "three": {encrypted()}, "clear": nil}
	var creators sync.WaitGroup
	for name, more := range options {
		creators.Go(func() {
			if _, err := near.NewNetwork("overlay", name, "", more...); err != nil {
				t.Error(err)
			}
		})
	}
	creators.Wait()
	left := slices.Sorted(maps.Keys(options))
	from, to := make(map[string]libnetwork.Sandbox), make(map[string]libnetwork.Sandbox)
	targets := make(map[string]libnetwork.Endpoint)
	for _, name := range left {
		from[name], _ = fixture.Place(t, near, h.Network(near, name), name)
		to[name], targets[name] = fixture.Place(t, far, h.Network(far, name), name+"2")
	}
	for len(left) > 0 {
		for _, name := range left {
			fixture.Eventually(t, fmt.Sprintf("containers in network %s reach each other, of %q", name, left), func() bool { return reaches(from[name], fixture.Address(targets[name])) })
		}
		fixture.OK(t, from[left[0]].Delete())
		fixture.OK(t, to[left[0]].Delete())
		fixture.OK(t, h.Network(near, left[0]).Delete())
		fixture.Eventually(t, "the other host has no network "+left[0], func() bool { _, err := far.NetworkByName(left[0]); return err != nil })
		left = left[1:]
	}
	for _, c := range []libnetwork.NetworkController{near, far} {
		fixture.OK(t, h.Network(c, "docker_gwbridge").Delete())
	}
	h.WantEmpty()
}

// TestHostsFollow: a host gets another address while its daemon runs, and one with a smaller MTU comes and goes. Containers
// go on reaching each other, also with the longest packets.
func TestHostsFollow(t *testing.T) {
	t.Run("encrypted", func(t *testing.T) {
		kerneltest.NeedWireGuard(t)
		hostsFollow(t, 64, encrypted())
	})
	t.Run("in clear", func(t *testing.T) { hostsFollow(t, 300) })
}

func hostsFollow(t *testing.T, less int, options ...libnetwork.NetworkOption) {
	t.Helper()
	h := fixture.NewHosts(t, 3)
	h.Etcd = storeserver.Etcd(t, nil)
	h.Underlay()
	route := func(i int) { fixture.Run(t, h.Each[i].Host, "ip", "route", "add", "default", "via", "192.0.2.254") }
	for i := range h.Each {
		route(i)
	}
	near, far := h.Open(0), h.Open(1)
	web := fixture.Must[libnetwork.Network](t)(near.NewNetwork("overlay", "web", "", options...))
	one, first := fixture.Place(t, near, web, "one")
	two, second := fixture.Place(t, far, h.Network(far, "web"), "two")
	fixture.Eventually(t, "the containers reach each other", func() bool { return reaches(one, fixture.Address(second)) && reaches(two, fixture.Address(first)) })
	mtu := func(sb libnetwork.Sandbox) (n int) {
		fixture.OK(t, kerneltest.Do(sb.Key(), func() error {
			link, err := net.InterfaceByName("eth0")
			if err == nil {
				n = link.MTU
			}
			return err
		}))
		return n
	}
	whole := mtu(one)

	fixture.Run(t, h.Each[1].Host, "ip", "address", "del", "192.0.2.2/24", "dev", "phys0")
	fixture.Run(t, h.Each[1].Host, "ip", "address", "add", "192.0.2.77/24", "dev", "phys0")
	route(1)
	fixture.Eventually(t, "the containers reach each other after a host has moved", func() bool { return reaches(one, fixture.Address(second)) && reaches(two, fixture.Address(first)) })
	fixture.Eventually(t, "the host is listed at its new address", func() bool {
		return slices.ContainsFunc(fixture.Must[[]engine.ClusterHost](t)(clusterOf(near).Hosts(t.Context())), func(h engine.ClusterHost) bool {
			return h.ID == far.ID() && h.Address.String() == "192.0.2.77"
		})
	})

	fixture.Run(t, h.Each[2].Host, "ip", "link", "set", "phys0", "mtu", fmt.Sprint(netstate.DefaultMTU-less))
	narrow := h.Open(2)
	three, third := fixture.Place(t, narrow, h.Network(narrow, "web"), "three")
	fixture.Eventually(t, "all containers have the least MTU", func() bool { return mtu(one) == whole-less && mtu(two) == whole-less && mtu(three) == whole-less })
	fixture.Eventually(t, "the containers reach the new host", func() bool { return reaches(one, fixture.Address(third)) && reaches(two, fixture.Address(third)) })
	sendLargest(t, one, three, fixture.Address(third))
	sendLargest(t, three, two, fixture.Address(second))
	far.Stop()
	far = h.Open(1)
	if got := mtu(two); got != whole-less {
		t.Errorf("after a restart a container has MTU %d, want %d", got, whole-less)
	}
	fixture.Run(t, h.Each[2].Host, "ip", "link", "set", "phys0", "mtu", fmt.Sprint(netstate.DefaultMTU))
	fixture.Eventually(t, "all containers have the whole MTU again", func() bool { return mtu(one) == whole && mtu(two) == whole && mtu(three) == whole })
	sendLargest(t, three, one, fixture.Address(first))
	for _, sb := range []libnetwork.Sandbox{one, fixture.Must[libnetwork.Sandbox](t)(far.SandboxByID(two.ID())), three} {
		fixture.OK(t, sb.Delete())
	}
	fixture.OK(t, web.Delete())
}
