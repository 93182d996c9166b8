package server

import (
	"net/http"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// The daemon dies during a request, and Docker repeats it to the next daemon without its body.
func TestInterruptedRequestLeavesNoEndpoint(t *testing.T) {
	const interrupted, running, starting, joining, successor = 1, 2, 3, 4, 5

	for _, method := range []string{protocol.CreateEndpoint, protocol.DeleteEndpoint} {
		t.Run(method, func(t *testing.T) {
			s := newSite(t)
			s.call(protocol.CreateNetwork, bridgeRequest(1, nil), &protocol.Empty{})
			s.call(protocol.CreateEndpoint, endpointRequest(1, running, "10.1.0.12/24"), &protocol.CreateEndpointReply{})
			s.call(protocol.Join, joinRequest(1, running, "/run/running"), &protocol.JoinReply{})
			foreign, err := s.controller.CreateEndpoint(t.Context(), cnm.Endpoint{Name: "foreign", NetworkID: networkID(1)})
			ok(t, err)

			s.call(protocol.CreateEndpoint, endpointRequest(1, interrupted, "10.1.0.11/24"), &protocol.CreateEndpointReply{})
			if method == protocol.DeleteEndpoint {
				s.call(protocol.Join, joinRequest(1, interrupted, "/run/interrupted"), &protocol.JoinReply{})
				s.call(protocol.Leave, name(1, interrupted), &protocol.Empty{})
			}

			s.call(protocol.CreateEndpoint, endpointRequest(1, joining, "10.1.0.14/24"), &protocol.CreateEndpointReply{})
			s.restart()
			s.call(protocol.Join, joinRequest(1, joining, "/run/joining"), &protocol.JoinReply{})
			s.call(protocol.CreateEndpoint, endpointRequest(1, starting, "10.1.0.13/24"), &protocol.CreateEndpointReply{})
			if got := ask(t, s.server, http.MethodPost, method, ""); !strings.Contains(got.Err, "the request is empty") {
				t.Errorf("the repeated request got %q", got.text)
			}

			s.call(protocol.CreateEndpoint, endpointRequest(1, successor, "10.1.0.11/24"), &protocol.CreateEndpointReply{})
			s.call(protocol.Join, joinRequest(1, starting, "/run/starting"), &protocol.JoinReply{})
			s.call(protocol.EndpointInfo, name(1, running), &protocol.EndpointInfoReply{})
			s.call(protocol.EndpointInfo, name(1, joining), &protocol.EndpointInfoReply{})
			if s.controller.View().Endpoint(foreign.ID) == nil {
				t.Error("an endpoint that is not Docker's was removed")
			}

			ok(t, s.controller.DeleteEndpoint(t.Context(), foreign, true))
			s.call(protocol.DeleteNetwork, &protocol.DeleteNetworkRequest{NetworkID: networkID(1)}, &protocol.Empty{})
			s.wantNothing()
		})
	}
}
