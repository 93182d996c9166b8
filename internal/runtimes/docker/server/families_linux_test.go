package server

import (
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// Docker publishes a port by two endpoints if a container has an IPv4-only and an IPv6-only network.
func TestPortsByTwoFamilies(t *testing.T) {
	s, container := newSite(t), kerneltest.NewNamespace(t)
	var none protocol.Empty
	var joined protocol.JoinReply
	four, six := bridgeRequest(1, nil), bridgeRequest(2, map[string]any{"com.docker.network.container_iface_prefix": "six"})
	four.IPv6Data, six.IPv4Data = nil, nil
	for i, request := range []*protocol.CreateNetworkRequest{four, six} {
		s.call(protocol.CreateNetwork, request, &none)
		defer s.call(protocol.DeleteNetwork, &protocol.DeleteNetworkRequest{NetworkID: request.NetworkID}, &none)
		var created protocol.CreateEndpointReply
		s.call(protocol.CreateEndpoint, &protocol.CreateEndpointRequest{NetworkID: request.NetworkID, EndpointID: endpointID(i + 1)}, &created)
		joined = protocol.JoinReply{}
		s.call(protocol.Join, joinRequest(i+1, i+1, container), &joined)
		s.run(container, "sysctl", "-qw", "net.ipv6.conf.default.accept_dad=0")
		s.take(container, joined, created.Interface.Address+created.Interface.AddressIPv6)
	}
	s.run(container, "ip", "route", "add", "default", "via", joined.GatewayIPv6)
	if sandboxes := s.controller.View().Sandboxes(); len(sandboxes) != 1 {
		t.Errorf("the container has %d sandboxes", len(sandboxes))
	}
	kerneltest.Serve(t, container, "web", 80)
	port := protocol.PortBinding{Proto: 6, Port: 80, HostPort: 8080}
	onlyFour := publish(1, 1, port)
	onlyFour.Options[protocol.LabelNoProxy6To4] = true
	s.call(protocol.ProgramConnectivity, onlyFour, &none)
	s.call(protocol.ProgramConnectivity, publish(2, 2, port), &none)
	s.wantAnswer(s.Neighbor, kerneltest.HostIPv4+":8080", true)
	s.wantAnswer(s.Neighbor, "["+kerneltest.HostIPv6+"]:8080", true)
	s.call(protocol.RevokeConnectivity, name(2, 2), &none)
	s.wantAnswer(s.Neighbor, kerneltest.HostIPv4+":8080", true)
	s.wantAnswer(s.Neighbor, "["+kerneltest.HostIPv6+"]:8080", false)
}
