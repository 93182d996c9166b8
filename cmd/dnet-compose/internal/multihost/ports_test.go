package multihost

import (
	"context"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/httpapi"
)

func TestPortsOfOneInterfaceAreListed(t *testing.T) {
	docker := &fakeDocker{name: "one"}
	docker.add("a1", "web-1", `,"Ports":[],"NetworkSettings":{"Networks":{"app":{"EndpointID":"e1","Gateway":"172.16.0.1"}}}`)
	endpoints := []httpapi.Endpoint{
		{EndpointSummary: httpapi.EndpointSummary{Name: "e0"}, Ports: []httpapi.PortMapping{{ContainerPort: 22, HostPort: 2222}}},
		{EndpointSummary: httpapi.EndpointSummary{Name: "e1"}, ExposedPorts: []string{"80/tcp", "53/udp"}, Ports: []httpapi.PortMapping{
			{ContainerPort: 80, HostPort: 32768, HostIP: netip.IPv6Unspecified()},
			{ContainerPort: 80, HostPort: 32768, HostIP: netip.IPv4Unspecified()},
		}},
	}
	d := New(Config{Hosts: []Host{{Name: "one", Transport: docker, ListEndpoints: func(context.Context) []httpapi.Endpoint { return endpoints }}}})

	expect(t, d, "GET /containers/json", `"Ports":[{"IP":"0.0.0.0","PrivatePort":80,"PublicPort":32768,"Type":"tcp"},`+
		`{"IP":"::","PrivatePort":80,"PublicPort":32768,"Type":"tcp"},{"PrivatePort":53,"Type":"udp"}]`)
}
