package doctor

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
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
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

// checkClusterPorts reports firewall input chains that drop traffic from other hosts or from WireGuard peers.
func (x *examination) checkClusterPorts() (out []complaint) {
	for _, c := range x.foreignChains("input") {
		out = append(out, x.closedToPeers(c, x.clusterLink())...)
	}
	return append(out, x.closedClusterPorts()...)
}

func (x *examination) clusterLink() string {
	return cmp.Or(diag.LinkWith(x.Machine.Host, x.underlay.address), diag.OtherLink)
}

// closedClusterPorts reports firewall input chains that are certain to drop cluster traffic from other hosts. A chain that only
// might drop it gets a note. Outside a cluster, the finding is only informational.
func (x *examination) closedClusterPorts() (out []complaint) {
	const message = "chain %q of table \"%s %s\" %s: %s"
	link := x.clusterLink()
	for _, c := range x.foreignChains("input") {
		closed, first := x.closedIn(c, link, survey.Dropped)
		unsure, _ := x.closedIn(c, link, survey.Undecided)
		switch {
		case len(closed) > 0 && x.cluster.Member:
			out = append(out, warn(x.openInput(c, link, first, closed), message, c.Name, c.Family, c.Table, "drops traffic from other hosts", describe(closed)).runnable())
		case len(closed) > 0:
			out = append(out, inform(x.openInput(c, link, first, closed), message, c.Name, c.Family, c.Table, "drops traffic that a cluster would need", describe(closed)))
		case len(unsure) > 0 && x.cluster.Member:
			out = append(out, unchecked(message, c.Name, c.Family, c.Table, "has rules that cannot be evaluated, and may drop", describe(unsure)))
		}
	}
	return out
}

func describe(openings []diag.Opening) string {
	var names []string
	for _, o := range openings {
		o.Ports = o.Blocked
		name := fmt.Sprintf("%s/%s", o.PortText("-"), o.Protocol)
		if o.Link != "" {
			name = fmt.Sprintf("VXLAN on interfaces %s (%s)", o.Link, name)
		} else if o.Source.IsValid() {
			name += " from " + o.Source.String()
		}
		if o.By != "" && o.Source.IsValid() {
			name += fmt.Sprintf(" in chain %q", o.By)
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// closedToPeers reports the UDP ports for WireGuard peers that a firewall chain blocks.
func (x *examination) closedToPeers(c survey.Chain, uplink string) (out []complaint) {
	for _, port := range x.underlay.peerPorts {
		p := survey.Packet{In: uplink, IPv6: x.underlay.address.Is6(), Protocol: netstate.UDP, Port: port, Local: true}
		if !diag.CoversFamily(c.Family, x.underlay.address) || c.Verdict(p) != survey.Dropped {
			continue
		}
		closed := []diag.Opening{{Protocol: netstate.UDP, Ports: netstate.PortRange{First: port, Last: port}}}
		out = append(out, warn(x.openInput(c, uplink, c.Blocker(p), closed),
			"chain %q of table \"%s %s\" drops traffic from a WireGuard peer: %d/udp", c.Name, c.Family, c.Table, port).runnable())
	}
	return out
}

func (x *examination) openInput(c survey.Chain, uplink string, first int, closed []diag.Opening) string {
	if x.OfFirewalld(c) {
		return firewalldCommand(uplink, closed)
	}
	for _, o := range closed { // a ban drops the replies too
		reply := survey.Packet{In: uplink, IPv6: o.Source.Is6(), Protocol: o.Protocol, Port: diag.ClientPort, Local: true, Source: o.Source, Reply: true}
		o.Replies = true
		if o.Source.IsValid() && o.Protocol == netstate.TCP && c.Verdict(reply) == survey.Dropped {
			closed = append(slices.Clip(closed), o)
		}
	}
	return x.OpenCommand(c, first, closed)
}

// clusterSources returns the addresses from which other hosts send cluster traffic to this one, as far as they are known.
func (x *examination) clusterSources() (out []netip.Addr) {
	for _, p := range x.cluster.Peers {
		if p.Address.IsValid() && p.Address.Is6() == x.underlay.address.Is6() {
			out = append(out, p.Address)
		}
	}
	return out
}

// closedIn returns the cluster ports for whose traffic a chain has the given verdict. If the verdict depends on the sender, there is
// one opening for each host, so that a fix keeps the port closed to strangers. closedIn also returns the index of the first rule that
// drops such traffic, or -1 if only the chain's default policy drops it.
func (x *examination) closedIn(c survey.Chain, uplink string, verdict survey.Verdict) (closed []diag.Opening, first int) {
	first = -1
	add := func(o diag.Opening, p survey.Packet) {
		for port := int(o.Ports.First); port <= int(o.Ports.Last); port++ {
			p.Port = uint16(port)
			if c.Verdict(p) != verdict {
				continue
			}
			o.Blocked = netstate.PortRange{First: cmp.Or(o.Blocked.First, p.Port), Last: p.Port}
			if _, by := c.Trace(p); by != c.Name {
				o.By = by
			}
			if at := c.Blocker(p); at >= 0 && (first < 0 || at < first) {
				first = at
			}
		}
		if o.Blocked.First != 0 {
			closed = append(closed, o)
		}
	}
	sources := x.clusterSources()
	try := func(o diag.Opening, p survey.Packet) {
		p.Protocol, p.Local = o.Protocol, true
		if o.Link != "" || len(sources) == 0 || x.OfFirewalld(c) || !bySource(c, o.Ports, p, sources) {
			add(o, p)
			return
		}
		for _, source := range sources {
			o.Source, p.Source = source, source
			add(o, p)
		}
	}
	vxlan := diag.Opening{Protocol: netstate.UDP, Ports: netstate.PortRange{First: overlay.UDPPort, Last: overlay.UDPPort}}
	outer := survey.Packet{In: uplink, IPv6: x.underlay.address.Is6()}
	if diag.CoversFamily(c.Family, x.underlay.address) && !x.cluster.Paths.BehindNAT() {
		if uplink != diag.OtherLink { // behind 1:1 NAT, packets arrive for another address
			outer.Destination = x.underlay.address
		}
		for _, o := range x.uplinkPorts() {
			try(o, outer)
		}
		if x.underlay.clear {
			try(vxlan, outer)
		}
	}
	vxlan.Link = netstate.WireGuardPrefix + "*"
	if c.Family != "ip" && !x.OfFirewalld(c) {
		try(vxlan, survey.Packet{In: vxlan.Link, IPv6: true})
	}
	return closed, first
}

// uplinkPorts returns the cluster ports, apart from VXLAN's, that other hosts must reach at this host's address.
func (x *examination) uplinkPorts() (out []diag.Opening) {
	if x.etcd != nil || !x.cluster.Member {
		out = append(out, diag.Opening{Protocol: netstate.TCP, Ports: netstate.PortRange{First: membership.JoinPort, Last: membership.PeerPort}})
	}
	out = append(out, diag.Opening{Protocol: netstate.UDP, Ports: netstate.PortRange{First: cluster.OtherPort, Last: cluster.EncryptedPort}})
	if x.cluster.Paths.MayRelay() {
		for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP} {
			out = append(out, diag.Opening{Protocol: protocol, Ports: netstate.PortRange{First: relay.Port, Last: relay.Port}})
		}
	}
	return out
}

// bySource reports whether a chain's verdict on one of the ports may depend on the sender, as with an allowlist or a ban.
func bySource(c survey.Chain, ports netstate.PortRange, p survey.Packet, sources []netip.Addr) bool {
	for port := int(ports.First); port <= int(ports.Last); port++ {
		p.Port = uint16(port)
		typical := c.Verdict(p)
		if typical == survey.Undecided || slices.ContainsFunc(sources, func(source netip.Addr) bool {
			one := p
			one.Source = source
			return c.Verdict(one) != typical
		}) {
			return true
		}
	}
	return false
}

// firewalldCommand returns a shell command that opens ports in a link's firewalld zone, both now and permanently. It
// needs no reload, which would drop runtime rules.
func firewalldCommand(link string, openings []diag.Opening) string {
	command := `firewall-cmd --zone="$zone"`
	for _, o := range openings {
		command += fmt.Sprintf(" --add-port=%s/%s", o.PortText("-"), o.Protocol)
	}
	return fmt.Sprintf("zone=$(firewall-cmd --get-zone-of-interface=%s 2>/dev/null) || zone=$(firewall-cmd --get-default-zone); %s; %[2]s --permanent",
		shellcmd.Word(link), command)
}
