package server

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// TestInterfaceNames plays a Docker that ignores DstName.
func TestInterfaceNames(t *testing.T) {
	s := newSite(t)
	s.call(protocol.CreateNetwork, bridgeRequest(1, nil), &protocol.Empty{})
	kerneltest.Serve(t, s.Host, "host", 80)
	renamesLive := strings.Contains(s.run(kerneltest.NewNamespace(t), "sh", "-c", "ip link add name try0 up type veth; ip link set try0 name renamed; ip link"), "renamed")
	for asked, want := range map[string]string{"lan0": "lan0", "backend": "backend", "net1": "net1", "eth1": "eth0"} {
		create, container := endpointRequest(1, 1, "10.1.0.7/24"), kerneltest.NewNamespace(t)
		create.Options = map[string]any{protocol.LabelInterfaceName: asked}
		s.call(protocol.CreateEndpoint, create, &protocol.CreateEndpointReply{})
		var joined protocol.JoinReply
		s.call(protocol.Join, joinRequest(1, 1, container), &joined)
		s.take(container, joined, "10.1.0.7/24")
		s.call(protocol.EndpointInfo, name(1, 1), &protocol.EndpointInfoReply{})
		dockers := joined.InterfaceName.DstPrefix + "0"
		if !renamesLive {
			want = dockers
		}
		if link := s.run(container, "ip", "link", "show", dockers); !strings.Contains(link, ": "+want+"@") {
			t.Errorf("asked for %s, want %s, got:\n%s", asked, want, link)
		}
		s.wantAnswer(container, kerneltest.HostIPv4+":80", true)
		s.call(protocol.DeleteEndpoint, name(1, 1), &protocol.Empty{})
	}
	s.call(protocol.DeleteNetwork, &protocol.DeleteNetworkRequest{NetworkID: networkID(1)}, &protocol.Empty{})
}
