package server

import (
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/protocol"
	"github.com/docker/libnetwork/internal/runtimes/docker/manage"
)

// TestJoinedNetwork: containers of an engine are in a network that the engine has not made, by an id of its own,
// with addresses of that network.
func TestJoinedNetwork(t *testing.T) {
	s := newSite(t)
	n, err := s.controller.CreateNetwork(t.Context(), engine.Network{Name: "app", Driver: "bridge", EnableIPv4: true, EnableIPv6: true})
	ok(t, err)
	request := func(i int, name string, options ...string) *protocol.CreateNetworkRequest {
		generic := map[string]any{"network": name}
		for _, option := range options {
			generic[option] = "1"
		}
		return &protocol.CreateNetworkRequest{
			NetworkID: networkID(i), Options: map[string]any{"com.docker.network.enable_ipv6": false, "com.docker.network.generic": generic},
			IPv4Data: []protocol.IPAMData{{AddressSpace: "null", Pool: "0.0.0.0/0"}},
		}
	}
	s.refuse(protocol.CreateNetwork, request(1, "none"), `network "none": not found; create it`)
	s.refuse(protocol.CreateNetwork, request(1, ""), "is empty")
	s.refuse(protocol.CreateNetwork, request(1, "app", "com.docker.network.driver.mtu"), "omit the option")
	s.refuse(protocol.CreateNetwork, request(1, "app", "com.docker.network.internal"), "is not internal")
	inner, err := s.controller.CreateNetwork(t.Context(), engine.Network{Name: "inner", Driver: "bridge", EnableIPv4: true, Internal: true})
	ok(t, err)
	s.call(protocol.CreateNetwork, request(2, "inner", "com.docker.network.internal"), new(protocol.Empty))
	s.call(protocol.DeleteNetwork, &protocol.DeleteNetworkRequest{NetworkID: networkID(2)}, new(protocol.Empty))
	ok(t, s.controller.DeleteNetwork(t.Context(), inner))
	own := request(1, "app")
	own.IPv4Data[0].Pool = "172.18.0.0/16"
	s.refuse(protocol.CreateNetwork, own, "--ipam-driver null")
	var none protocol.Empty
	// The list may be older than the engine's network, whatever the age of the one that it stands for.
	listed := n.Created.Add(2 * time.Millisecond) // records have milliseconds
	time.Sleep(time.Until(listed.Add(2 * time.Millisecond)))
	s.call(protocol.CreateNetwork, request(1, "app"), &none)
	pruned, err := s.server.pruneAt(t.Context(), &manage.PruneRequest{Age: 1}, listed.Add(time.Second))
	ok(t, err)
	if len(pruned.Removed) > 0 {
		t.Errorf("removed are %q", pruned.Removed)
	}
	s.call(protocol.CreateNetwork, request(1, "app"), &none) // an engine that got no answer asks again
	s.restart()

	create := &protocol.CreateEndpointRequest{NetworkID: networkID(1), EndpointID: endpointID(1), Options: map[string]any{"alias": "db"}}
	var created protocol.CreateEndpointReply
	s.call(protocol.CreateEndpoint, create, &created)
	if created.Interface == nil || created.Interface.Address == "" || created.Interface.AddressIPv6 == "" || created.Interface.MacAddress == "" {
		t.Fatalf("the engine is given %+v", created.Interface)
	}
	container := kerneltest.NewNamespace(t)
	var joined protocol.JoinReply
	s.call(protocol.Join, joinRequest(1, 1, container), &joined)
	s.take(container, joined, created.Interface.Address)
	s.run(s.Host, "busybox", "ping", "-c", "1", "-W", "5", netip.MustParsePrefix(created.Interface.Address).Addr().String())
	ep := s.controller.View().EndpointsOf(n.ID)[0]
	if len(ep.MyAliases) != 1 || ep.MyAliases[0] != "db" {
		t.Errorf("it is called %q", ep.MyAliases)
	}
	var listing manage.Listing
	s.call(manage.List, none, &listing)
	if len(listing.Networks) != 1 || listing.Networks[0].ID != networkID(1) || len(listing.Networks[0].Endpoints) != 1 {
		t.Errorf("the list is %+v", listing.Networks)
	}

	// What the engine has in the network goes, and the network stays.
	s.call(protocol.DeleteNetwork, &protocol.DeleteNetworkRequest{NetworkID: networkID(1)}, &none)
	s.refuse(protocol.CreateEndpoint, create, "not found")
	if v := s.controller.View(); v.NetworkByName("app") == nil || len(v.Endpoints()) > 0 {
		t.Errorf("left are %d networks and %d endpoints", len(v.Networks()), len(v.Endpoints()))
	}
	ok(t, s.controller.DeleteNetwork(t.Context(), n))
}

// A container's endpoints on joined networks share a sandbox. Its ports enter by the endpoint that the engine chooses, and
// outlast the other one.
func TestJoinedNetworksShareSandbox(t *testing.T) {
	s, container := newSite(t), kerneltest.NewNamespace(t)
	var none protocol.Empty
	for i, name := range []string{"a", "b"} {
		n, err := s.controller.CreateNetwork(t.Context(), engine.Network{Name: name, Driver: "bridge", EnableIPv4: true})
		ok(t, err)
		defer func() { ok(t, s.controller.DeleteNetwork(t.Context(), n)) }()
		s.call(protocol.CreateNetwork, &protocol.CreateNetworkRequest{
			NetworkID: networkID(i), Options: map[string]any{"com.docker.network.generic": map[string]any{"network": name}},
		}, &none)
		var created protocol.CreateEndpointReply
		var joined protocol.JoinReply
		s.call(protocol.CreateEndpoint, &protocol.CreateEndpointRequest{NetworkID: networkID(i), EndpointID: endpointID(i)}, &created)
		s.call(protocol.Join, joinRequest(i, i, container), &joined)
		if name == "b" {
			s.take(container, joined, created.Interface.Address)
		}
	}
	if sandboxes := s.controller.View().Sandboxes(); len(sandboxes) != 1 {
		t.Errorf("there are %d sandboxes", len(sandboxes))
	}
	kerneltest.Serve(t, container, "web", 80)
	s.call(protocol.ProgramConnectivity, publish(1, 1, protocol.PortBinding{Proto: 6, Port: 80, HostPort: 8080}), &none)
	s.wantAnswer(s.Neighbor, kerneltest.HostIPv4+":8080", true)
	for _, method := range []string{protocol.RevokeConnectivity, protocol.Leave, protocol.DeleteEndpoint} {
		s.call(method, name(0, 0), &none)
	}
	s.wantAnswer(s.Neighbor, kerneltest.HostIPv4+":8080", true)
	s.call(protocol.DeleteEndpoint, name(1, 1), &none)
	if sandboxes := s.controller.View().Sandboxes(); len(sandboxes) != 0 {
		t.Errorf("%d sandboxes are left", len(sandboxes))
	}
}
