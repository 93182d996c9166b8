package remote

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// maxPorts is the maximum number of published ports for an endpoint on a plugin's network. The plugin protocol has no
// port ranges, so each port is sent as a separate entry.
const maxPorts = 10_000

// ProgramExternalConnectivity tells the plugin that the endpoint provides its sandbox's default route, and passes the
// ports to publish. A plugin that publishes no ports need not implement this call.
func (d *Driver) ProgramExternalConnectivity(ctx context.Context, n *cnm.Network, ep *cnm.Endpoint, sandbox *cnm.Sandbox) error {
	options, err := endpointOptions(ep, sandbox)
	if err != nil {
		return err
	}
	request := protocol.ConnectivityRequest{NetworkID: n.ID, EndpointID: ep.ID, Options: options}
	err = ignoreNotImplemented(d.call(ctx, "ProgramExternalConnectivity", request, nil))
	return d.rollBack(ctx, err, "RevokeExternalConnectivity", protocol.EndpointRequest{NetworkID: n.ID, EndpointID: ep.ID})
}

// RevokeExternalConnectivity tells the plugin that the endpoint is no longer its sandbox's default gateway, so that the
// plugin removes the published ports.
func (d *Driver) RevokeExternalConnectivity(ctx context.Context, n *cnm.Network, ep *cnm.Endpoint) error {
	return ignoreNotImplemented(d.repeat(ctx, "RevokeExternalConnectivity", protocol.EndpointRequest{NetworkID: n.ID, EndpointID: ep.ID}, nil))
}

// portMap converts bindings to the plugin protocol, with one entry per port of a range.
func portMap(bindings []cnm.PortBinding) ([]protocol.PortBinding, error) {
	count := 0
	for _, b := range bindings {
		if count += b.Count(); count > maxPorts {
			return nil, cnm.E("", cnm.Invalid, fmt.Errorf("published ports: an endpoint of a plugin can have %d at most; publish fewer", maxPorts))
		}
	}
	out := make([]protocol.PortBinding, 0, count)
	for _, b := range bindings {
		for i := range b.Count() {
			p := protocol.PortBinding{
				Proto: b.Protocol, IP: text(b.IP), Port: b.Port + uint16(i),
				HostIP: text(b.HostIP), HostPort: b.HostPort, HostPortEnd: max(b.HostPort, b.HostPortEnd),
			}
			if b.PortEnd != 0 && b.HostPort != 0 {
				if int(b.HostPort)+i > 65535 {
					return nil, cnm.E("", cnm.Invalid, fmt.Errorf("published port %s/%d: the range of the host's ports from %d on ends beyond 65535",
						netstate.Protocol(b.Protocol), b.Port, b.HostPort))
				}
				p.HostPort += uint16(i)
				p.HostPortEnd = p.HostPort
			}
			out = append(out, p)
		}
	}
	return out, nil
}

func exposedPorts(ports []cnm.Port) []protocol.TransportPort {
	out := make([]protocol.TransportPort, len(ports))
	for i, p := range ports {
		out[i] = protocol.TransportPort{Proto: p.Protocol, Port: p.Port}
	}
	return out
}

// text formats an address, or returns "" for the zero Addr.
func text(address netip.Addr) string {
	if !address.IsValid() {
		return ""
	}
	return address.String()
}
