package server

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// Docker gets the multicast route once for each container: it fails on a route that exists.
func TestMulticastRoute(t *testing.T) {
	s, container := newSite(t), kerneltest.NewNamespace(t)
	s.shared, s.address = memory.New(), netip.MustParseAddr(kerneltest.HostIPv4)
	s.restart()
	var none protocol.Empty
	for i, test := range []struct {
		network, multicast string
		want               bool
	}{{"plain", "false", false}, {"grid", "true", true}, {"cache", "true", false}} {
		n, err := s.controller.CreateNetwork(t.Context(), engine.Network{
			Name: test.network, Driver: "overlay", EnableIPv4: true, Options: map[string]string{"multicast": test.multicast},
		})
		ok(t, err)
		s.call(protocol.CreateNetwork, &protocol.CreateNetworkRequest{
			NetworkID: networkID(i), Options: map[string]any{"com.docker.network.generic": map[string]any{"network": test.network}},
		}, &none)
		defer func() {
			s.call(protocol.DeleteNetwork, &protocol.DeleteNetworkRequest{NetworkID: networkID(i)}, &none)
			ok(t, s.controller.DeleteNetwork(t.Context(), n))
		}()
		s.call(protocol.CreateEndpoint, &protocol.CreateEndpointRequest{NetworkID: networkID(i), EndpointID: endpointID(i)}, new(protocol.CreateEndpointReply))
		var joined protocol.JoinReply
		s.call(protocol.Join, joinRequest(i, i, container), &joined)
		if got := slices.Contains(joined.StaticRoutes, protocol.StaticRoute{Destination: "224.0.0.0/4", RouteType: protocol.RouteConnected}); got != test.want {
			t.Errorf("network %s gives the routes %v", test.network, joined.StaticRoutes)
		}
	}
}
