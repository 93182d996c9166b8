package overlay_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/cluster"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

// manager is the cluster manager of a node.
type manager struct {
	cluster.Provider
	address, remote string
	agent           bool
	changes         chan cluster.ConfigEventType
}

func (m *manager) IsManager() bool                                     { return false }
func (m *manager) IsAgent() bool                                       { return m.agent }
func (m *manager) GetListenAddress() string                            { return m.address + ":2377" }
func (m *manager) GetAdvertiseAddress() string                         { return m.address }
func (m *manager) GetDataPathAddress() string                          { return "" }
func (m *manager) GetRemoteAddressList() []string                      { return []string{m.remote} }
func (m *manager) ListenClusterEvents() <-chan cluster.ConfigEventType { return m.changes }

// clusterKeys are keys of gossip, the oldest first.
func clusterKeys(numbers ...byte) (keys []*types.EncryptionKey) {
	for _, number := range numbers {
		keys = append(keys, &types.EncryptionKey{
			Subsystem: "networking:gossip", LamportTime: uint64(number), Key: bytes.Repeat([]byte{number}, 16),
		})
	}
	return keys
}

// nodes are hosts with addresses on their wire, which take part in one cluster.
type nodes struct {
	*fixture.Hosts
	managers    []*manager
	controllers []libnetwork.NetworkController
}

func newNodes(t *testing.T, count int) *nodes {
	t.Helper()
	return newNodesOn(fixture.NewHosts(t, count))
}

func newNodesOn(hosts *fixture.Hosts, options ...config.Option) *nodes {
	t, n := hosts.T, &nodes{Hosts: hosts}
	t.Helper()
	for i, s := range n.Each {
		own := netip.AddrFrom4([4]byte{198, 51, 100, byte(i + 1)})
		host := fixture.Must[kernel.Host](t)(kernel.Open(kernel.Options{HostNamespace: s.Host, Instance: "address"}))
		fixture.OK(t, host.Apply(context.Background(), netstate.Diff(nil, []netstate.Part{{
			Owner: "lan/address", Links: []netstate.Link{{Name: "phys0", Kind: netstate.Existing}, {Name: "lo", Kind: netstate.Existing}},
			Addrs: []netstate.Addr{{Link: "phys0", Prefix: netip.PrefixFrom(own, 24)}},
		}})))
		fixture.OK(t, host.Close())
		m := &manager{address: own.String(), agent: true, changes: make(chan cluster.ConfigEventType, 1)}
		if i > 0 {
			m.remote = "198.51.100.1:2377"
		}
		c := s.Open(t, options...)
		fixture.OK(t, c.SetKeys(clusterKeys(1, 2)))
		c.SetClusterProvider(m)
		n.managers, n.controllers = append(n.managers, m), append(n.controllers, c)
	}
	return n
}

func (n *nodes) resolves(i int, sb libnetwork.Sandbox, name string, want ...netip.Addr) {
	n.T.Helper()
	var last libnetwork.Resolution
	fixture.Eventually(n.T, fmt.Sprintf("node %d: %s resolves to %s", i, name, want), func() bool {
		var err error
		last, err = n.controllers[i].(libnetwork.Inspector).Resolve(sb.ID(), name)
		return err == nil && slices.Equal(last.Addresses, want)
	})
}

// Names of containers resolve on all nodes of a cluster that have the network, while keys
// are rotated, and go with their nodes.
func TestClusterNames(t *testing.T) {
	n := newNodes(t, 3)
	var networks []libnetwork.Network
	var sandboxes []libnetwork.Sandbox
	var endpoints []libnetwork.Endpoint
	for i, c := range n.controllers {
		// The cluster's manager hands out ids and addresses.
		networks = append(networks, fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", "web", "web1", fixture.GlobalOption("192.0.2.0/24")...)))
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(fmt.Sprint("container", i)))
		ep := fixture.Must[libnetwork.Endpoint](t)(networks[i].CreateEndpoint(fmt.Sprint("c", i),
			libnetwork.CreateOptionIpam([]byte{192, 0, 2, byte(10 + i)}, nil, nil, nil), libnetwork.CreateOptionMyAlias(fmt.Sprint("alias", i))))
		fixture.OK(t, ep.Join(sb))
		sandboxes, endpoints = append(sandboxes, sb), append(endpoints, ep)
	}
	for _, c := range n.controllers {
		c.AgentInitWait()
	}
	everywhere := func() {
		t.Helper()
		for i := range n.controllers {
			for j, ep := range endpoints {
				n.resolves(i, sandboxes[i], fmt.Sprint("c", j), fixture.Address(ep))
				n.resolves(i, sandboxes[i], fmt.Sprint("alias", j, ".web"), fixture.Address(ep))
			}
		}
	}
	everywhere()
	fixture.Ping(t, sandboxes[0], fixture.Address(endpoints[2]))
	fixture.Eventually(t, "the network has three peers", func() bool { return len(networks[1].Info().Peers()) == 3 })

	// Keys are rotated on one node after the other: 3 comes, is used, and 1 and 2 go.
	for _, keys := range [][]*types.EncryptionKey{clusterKeys(1, 2, 3), clusterKeys(2, 3), clusterKeys(2, 3, 4), clusterKeys(3, 4)} {
		for _, c := range n.controllers {
			fixture.OK(t, c.SetKeys(keys))
		}
	}
	fixture.OK(t, endpoints[0].Leave(sandboxes[0]))
	n.resolves(1, sandboxes[1], "c0")
	fixture.OK(t, endpoints[0].Join(sandboxes[0]))
	everywhere()

	n.managers[2].agent = false
	n.managers[2].changes <- cluster.EventNodeLeave
	n.controllers[2].AgentStopWait()
	n.resolves(0, sandboxes[0], "c2")
	n.resolves(2, sandboxes[2], "c0")
	n.controllers[1].Stop()
	n.resolves(0, sandboxes[0], "c1")
	n.resolves(0, sandboxes[0], "c0", fixture.Address(endpoints[0]))
	n.controllers[1] = n.Each[1].Open(t)
	for _, c := range n.controllers {
		for _, sb := range c.Sandboxes() {
			fixture.OK(t, sb.Delete())
		}
		for _, network := range c.Networks() {
			fixture.OK(t, network.Delete())
		}
	}
	if err := n.controllers[0].SetKeys([]*types.EncryptionKey{{Subsystem: "other"}}); err == nil {
		t.Error("a key for something else was taken")
	}
}

// An engine that leaves a swarm waits until the controller has. New keys may start the node's part anew meanwhile.
func TestAgentStops(t *testing.T) {
	n := newNodes(t, 1)
	c, m := n.controllers[0], n.managers[0]
	for i := range byte(20) {
		c.SetClusterProvider(m)
		c.AgentInitWait()
		if i%2 == 0 {
			fixture.OK(t, c.SetKeys(nil)) // from encrypted to clear, which another agent does
		} else {
			fixture.OK(t, c.SetKeys(clusterKeys(i)))
		}
		c.SetClusterProvider(nil)
		c.AgentStopWait()
		c.AgentInitWait() // returns at once without a provider
	}
}

// clusterOverlay has what a cluster's manager says of an overlay network.
func clusterOverlay(more map[string]string) []libnetwork.NetworkOption {
	options := map[string]string{"com.docker.network.driver.overlay.vxlanid_list": "4097"}
	maps.Copy(options, more)
	pool := []*libnetwork.IpamConf{{PreferredPool: "10.91.0.0/24", Gateway: "10.91.0.1"}}
	return []libnetwork.NetworkOption{
		libnetwork.NetworkOptionDynamic(), libnetwork.NetworkOptionScope("swarm"), libnetwork.NetworkOptionPersist(false),
		libnetwork.NetworkOptionIpam("", "", pool, nil, nil), libnetwork.NetworkOptionLBEndpoint([]byte{10, 91, 0, 2}), libnetwork.NetworkOptionDriverOpts(options),
	}
}

// TestClusterOverlay: containers of two hosts are in an overlay network that the manager of their cluster has made, without a
// store. An address that moves from one host to the other is found there.
func TestClusterOverlay(t *testing.T) {
	n := newNodes(t, 2)
	var networks []libnetwork.Network
	for _, c := range n.controllers {
		networks = append(networks, fixture.Must[libnetwork.Network](t)(c.NewNetwork("overlay", "web", "web1", clusterOverlay(nil)...)))
	}
	start := func(i int, name string, last byte) (libnetwork.Sandbox, libnetwork.Endpoint) {
		t.Helper()
		sb := fixture.Must[libnetwork.Sandbox](t)(n.controllers[i].NewSandbox(name))
		ep := fixture.Must[libnetwork.Endpoint](t)(networks[i].CreateEndpoint(name, libnetwork.CreateOptionIpam([]byte{10, 91, 0, last}, nil, nil, nil)))
		fixture.OK(t, ep.Join(sb))
		return sb, ep
	}
	one, first := start(0, "one", 3)
	two, second := start(1, "two", 4)
	n.resolves(0, one, "two", fixture.Address(second))
	n.resolves(1, two, "one", fixture.Address(first))
	fixture.Ping(t, one, fixture.Address(second))
	fixture.Ping(t, two, fixture.Address(first))

	// The new endpoint with the address comes before the old one has gone.
	three, third := start(1, "three", 9)
	fixture.OK(t, third.Leave(three))
	fixture.OK(t, third.Delete(false))
	_, moved := start(0, "moved", 9)
	n.resolves(1, two, "moved", fixture.Address(moved))
	fixture.Ping(t, two, fixture.Address(moved))

	if _, err := n.controllers[0].NewNetwork("overlay", "own", ""); err == nil {
		t.Error("a network of all hosts was made beside the cluster's manager")
	}
	// The next controller has nothing of a network that was for this one.
	for _, c := range n.controllers {
		for _, sb := range c.Sandboxes() {
			fixture.OK(t, sb.Delete())
		}
	}
	n.controllers[0].Stop()
	n.controllers[0] = n.Each[0].Open(t)
	if _, err := n.controllers[0].NetworkByName("web"); err == nil {
		t.Error("the network outlived its controller")
	}
	// Its subnet is free for the manager to make it again.
	fixture.OK(t, n.controllers[0].SetKeys(clusterKeys(1, 2)))
	n.controllers[0].SetClusterProvider(n.managers[0])
	fixture.Must[libnetwork.Network](t)(n.controllers[0].NewNetwork("overlay", "web", "web1", clusterOverlay(nil)...))
}
