package diag

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// underlay describes how other hosts and WireGuard peers reach this host over the physical network.
type underlay struct {
	address netip.Addr
	// clear is true if any overlay network is unencrypted.
	clear bool
	// peerPorts are the UDP ports on which this host listens for WireGuard peers.
	peerPorts []uint16
}

func underlayOf(ctx context.Context, e *engine.Engine) underlay {
	out := underlay{address: cmp.Or(e.Inside().Address(ctx), netip.IPv4Unspecified())}
	out.clear = slices.ContainsFunc(e.View().Networks(), func(n *cnm.Network) bool { return n.TunnelID != 0 && !n.Dynamic && !e.Plan(n).Encrypted })
	peers, _ := e.Inside().Access.Peers(ctx) // ignore read errors: they are reported as failures of the engine's background work
	for _, p := range peers {
		out.peerPorts = append(out.peerPorts, p.Port)
	}
	return out
}

// checkClusterPorts reports firewall input chains that are certain to drop cluster traffic from other hosts. Outside a
// cluster, the finding is only informational.
func (x *examination) checkClusterPorts() (out []complaint) {
	link := cmp.Or(linkWith(x.machine.Host, x.underlay.address), otherLink)
	for _, c := range x.foreignChains("input") {
		out = append(out, x.closedToPeers(c, link)...)
		closed, first := x.closedIn(c, link)
		if len(closed) == 0 {
			continue
		}
		var names []string
		for _, o := range closed {
			if o.link == "" {
				names = append(names, fmt.Sprintf("%s/%s", o.portText("-"), o.protocol))
			} else {
				names = append(names, "VXLAN on interfaces "+o.link)
			}
		}
		fix := x.openInput(c, link, first, closed)
		const message = "chain %q of table \"%s %s\" drops %s: %s"
		if x.cluster.member {
			out = append(out, warn(fix, message, c.Name, c.Family, c.Table, "traffic from other hosts", strings.Join(names, ", ")).runnable())
		} else {
			out = append(out, inform(fix, message, c.Name, c.Family, c.Table, "traffic that a cluster would need", strings.Join(names, ", ")))
		}
	}
	return out
}

// closedToPeers reports the UDP ports for WireGuard peers that a firewall chain blocks.
func (x *examination) closedToPeers(c survey.Chain, uplink string) (out []complaint) {
	for _, port := range x.underlay.peerPorts {
		p := survey.Packet{In: uplink, IPv6: x.underlay.address.Is6(), Protocol: netstate.UDP, Port: port, Local: true}
		if !coversFamily(c.Family, x.underlay.address) || c.Verdict(p) != survey.Dropped {
			continue
		}
		closed := []opening{{protocol: netstate.UDP, ports: netstate.PortRange{First: port, Last: port}}}
		out = append(out, warn(x.openInput(c, uplink, c.Blocker(p), closed),
			"chain %q of table \"%s %s\" drops traffic from a WireGuard peer: %d/udp", c.Name, c.Family, c.Table, port).runnable())
	}
	return out
}

func (x *examination) openInput(c survey.Chain, uplink string, first int, closed []opening) string {
	if x.ofFirewalld(c) {
		return firewalldCommand(uplink, closed)
	}
	return x.openCommand(c, first, closed)
}

// closedIn returns the cluster ports whose traffic a chain drops. It also returns the index of the first rule that
// drops such traffic, or -1 if only the chain's default policy drops it.
func (x *examination) closedIn(c survey.Chain, uplink string) (closed []opening, first int) {
	first = -1
	try := func(o opening, p survey.Packet) {
		dropped := false
		for port := int(o.ports.First); port <= int(o.ports.Last); port++ {
			p.Protocol, p.Port, p.Local = o.protocol, uint16(port), true
			if c.Verdict(p) != survey.Dropped {
				continue
			}
			dropped = true
			if at := c.Blocker(p); at >= 0 && (first < 0 || at < first) {
				first = at
			}
		}
		if dropped {
			closed = append(closed, o)
		}
	}
	vxlan := opening{protocol: netstate.UDP, ports: netstate.PortRange{First: overlay.UDPPort, Last: overlay.UDPPort}}
	if outer := (survey.Packet{In: uplink, IPv6: x.underlay.address.Is6()}); coversFamily(c.Family, x.underlay.address) && !x.cluster.paths.behindNAT() {
		if x.etcd != nil || !x.cluster.member {
			try(opening{protocol: netstate.TCP, ports: netstate.PortRange{First: membership.JoinPort, Last: membership.PeerPort}}, outer)
		}
		try(opening{protocol: netstate.UDP, ports: netstate.PortRange{First: cluster.OtherPort, Last: cluster.EncryptedPort}}, outer)
		if x.cluster.paths.mayRelay() {
			for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP} {
				try(opening{protocol: protocol, ports: netstate.PortRange{First: relay.Port, Last: relay.Port}}, outer)
			}
		}
		if x.underlay.clear {
			try(vxlan, outer)
		}
	}
	if vxlan.link = netstate.WireGuardPrefix + "*"; c.Family != "ip" && !x.ofFirewalld(c) {
		try(vxlan, survey.Packet{In: vxlan.link, IPv6: true})
	}
	return closed, first
}
