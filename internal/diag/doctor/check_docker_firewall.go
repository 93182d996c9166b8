package doctor

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file finds the rules of a host's firewall that work for Docker's bridges, but not for dnet's networks.

// bypassedFirewalls names the published ports that a host firewall seems to close.
func (x *examination) bypassedFirewalls(ctx context.Context, e *engine.Engine) []complaint {
	return append(x.bypassedUFW(ctx, e), x.bypassedInputRules(x.portsOfServicesAndDocker(e))...)
}

// bypassedInputRules names the ports that dnet publishes with DNAT although dockerd's own firewall rules are off. The
// operator then expects the host's input rules to decide, as they do for docker-proxy.
func (x *examination) bypassedInputRules(published []cnm.PortBinding) (out []complaint) {
	if x.options.DockerPortSettings == nil || !x.Filtered || len(published) == 0 {
		return nil
	}
	settings, err := x.options.DockerPortSettings()
	if err != nil {
		return []complaint{unchecked("dockerd's settings iptables and ip6tables: %v", err)}
	}

	for _, ipv6 := range []bool{false, true} {
		setting := settings.FirewallOff(ipv6)
		var ports []string
		report := inform
		for _, b := range published {
			isInFamily := !b.HostIP.IsValid() || b.HostIP.Is6() == ipv6
			if setting == "" || !isInFamily || b.HostIP.IsLoopback() {
				continue
			}
			ports = append(ports, cnm.PolicyPorts{Protocol: b.Protocol, Port: b.HostPorts().First, PortEnd: b.HostPorts().Last}.String())
			if x.inputMayDrop(b, ipv6) {
				report = warn
			}
		}

		if slices.Sort(ports); len(ports) > 0 {
			out = append(out, report("to limit the clients, create a policy: dnet policy create; or leave the port to Docker, with mode: host in a Compose file",
				"dockerd has %s off, so that the host's firewall decides about its ports; but dnet's DNAT rules for %s bypass the firewall's input rules",
				setting, strings.Join(slices.Compact(ports), ", ")))
		}
	}
	return out
}

// portsOfServicesAndDocker returns the host ports that dnet publishes for services and for Docker's containers.
func (x *examination) portsOfServicesAndDocker(e *engine.Engine) (ports []cnm.PortBinding) {
	for _, n := range x.Records.Networks {
		for _, bindings := range e.DeclaredPorts(n.ID) {
			ports = append(ports, bindings...)
		}
	}
	for _, sb := range x.Records.Sandboxes {
		for _, ep := range x.Members[sb.ID] {
			if sb.Namespace.Kind == cnm.Handover {
				ports = append(ports, ep.Published...)
			}
		}
	}
	return ports
}

// inputMayDrop reports whether another program's input chain would drop some outside clients of a host port.
func (x *examination) inputMayDrop(b cnm.PortBinding, ipv6 bool) bool {
	family := netip.IPv4Unspecified()
	if ipv6 {
		family = netip.IPv6Unspecified()
	}

	p := survey.Packet{In: cmp.Or(x.DefaultLink(ipv6), diag.OtherLink), IPv6: ipv6, Protocol: netstate.Protocol(b.Protocol), Port: b.HostPort, Local: true}
	return slices.ContainsFunc(x.foreignChains("input"), func(c survey.Chain) bool {
		return diag.CoversFamily(c.Family, family) && c.Verdict(p)&survey.Dropped != 0
	})
}

// checkDockerRange reports the host's ports that a firewall opens for the addresses of Docker's bridges, 172.16.0.0/12, but
// not for a network with one_interface. Its containers call the host from their overlay addresses.
func (x *examination) checkDockerRange() (out []complaint) {
	for _, n := range x.Records.Networks {
		bridge := diag.BridgeOf(x.Records, n).Name
		if !n.OneInterface() || n.Internal || bridge == "" || len(n.Subnets4) == 0 {
			continue
		}

		for _, c := range x.foreignChains("input") {
			closed, first := x.closedToNetwork(c, bridge, n.Subnets4[0])
			if len(closed) == 0 || x.OfFirewalld(c) {
				continue
			}
			var ports []uint16
			for _, o := range closed {
				ports = append(ports, o.Ports.First)
			}
			out = append(out, warn("open the ports that its containers need: "+x.OpenCommand(c, first, closed),
				"%s opens the host's ports %s to the addresses of Docker's bridges, but not to network %q, whose containers call from %s because of %s",
				diag.ChainName(c), diag.PortList(ports), n.Name, n.Subnets4[0].Pool.Prefix, cnm.OptOneInterface))
		}
	}
	return out
}

// closedToNetwork returns the host's listening ports that a chain drops for a subnet on a bridge, but accepts for the same
// packet from an address of Docker's. It also returns the index of the first rule that drops one, or -1 for the policy.
func (x *examination) closedToNetwork(c survey.Chain, bridge string, subnet cnm.Subnet) (closed []diag.Opening, first int) {
	dockerClient := netip.AddrFrom4([4]byte{172, 18, 0, 2}) // a container on Docker's first user-defined network
	first = -1
	for _, socket := range x.Machine.Sockets {
		address := socket.Address.Addr().Unmap()
		if address.IsUnspecified() {
			// host.docker.internal is the address of docker0.
			address = cmp.Or(x.HostAddress(dockerBridge, false), subnet.Gateway.Addr())
		}
		if !address.Is4() || address.IsLoopback() || !diag.CoversFamily(c.Family, address) {
			continue
		}

		port := socket.Address.Port()
		ours := survey.Packet{In: bridge, Protocol: socket.Protocol, Port: port, Local: true, Source: subnet.Gateway.Addr().Next(), Destination: address}
		dockers := ours
		dockers.Source = dockerClient
		opening := diag.Opening{Link: bridge, Protocol: socket.Protocol, Ports: netstate.PortRange{First: port, Last: port}}
		if c.Verdict(ours) != survey.Dropped || c.Verdict(dockers) != survey.Accepted || slices.Contains(closed, opening) {
			continue
		}

		closed = append(closed, opening)
		if at := c.Blocker(ours); at >= 0 && (first < 0 || at < first) {
			first = at
		}
	}
	return closed, first
}
