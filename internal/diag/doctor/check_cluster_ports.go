package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// checkClusterPorts reports firewall input chains that drop traffic from other hosts or from WireGuard peers.
func (x *examination) checkClusterPorts() (out []complaint) {
	for _, c := range x.foreignChains("input") {
		out = append(out, x.checkWireGuardPeerPorts(c)...)
	}
	return append(out, x.closedClusterPorts()...)
}

// closedClusterPorts reports firewall input chains that are certain to drop cluster traffic from other hosts. A chain
// that only might drop it gets a note. If no such traffic is expected, the finding is only informational.
func (x *examination) closedClusterPorts() (out []complaint) {
	// Outside a cluster, the senders are the addresses of "dnet doctor --from".
	listensOnLoopback := x.etcd != nil && x.etcd.Loopback
	expected := (x.cluster.Member && !listensOnLoopback) || len(x.underlay.senders) > 0
	for _, c := range x.foreignChains("input") {
		chain := fmt.Sprintf("chain %q of table \"%s %s\"", c.Name, c.Family, c.Table)
		needed := x.neededTraffic(c)
		closed, firstBlocker := filterByVerdict(c, needed, survey.Dropped)
		unsure, _ := filterByVerdict(c, needed, survey.Undecided) // gets no fix, and so needs no rule's index

		switch {
		case len(closed) > 0 && expected:
			fix := x.commandToAdmit(c, firstBlocker, closed)
			out = append(out, warn(fix, "%s drops traffic from other hosts: %s", chain, describeBlocked(closed)).runnable())
		case len(closed) > 0:
			fix := x.commandToAdmit(c, firstBlocker, closed)
			out = append(out, inform(fix, "%s drops traffic that a cluster would need: %s", chain, describeBlocked(closed)))
		case len(unsure) > 0 && expected:
			out = append(out, unchecked("%s has rules that cannot be evaluated, and may drop: %s", chain, describeBlocked(unsure)))
		}
	}
	return out
}

// tunnelLinks matches the WireGuard links between hosts.
const tunnelLinks = netstate.WireGuardPrefix + "*"

// inbound is traffic that a firewall must admit.
type inbound struct {
	diag.Opening
	// packet is a sample of the traffic, without a port.
	packet survey.Packet
	// selective is true if the firewall treats senders differently, so that messages must name the sender.
	selective bool
}

// neededTraffic returns the cluster traffic that a chain must admit: from other hosts to the cluster ports, and the
// VXLAN packets that come out of the WireGuard links.
func (x *examination) neededTraffic(c survey.Chain) (needed []inbound) {
	// A host behind NAT accepts no inbound connections, and so needs no open port.
	if diag.CoversFamily(c.Family, x.underlay.address) && !x.cluster.Paths.BehindNAT() {
		for _, ports := range x.neededPorts() {
			needed = append(needed, x.trafficTo(c, ports)...)
		}
	}

	// The tunnels carry IPv6, which a chain of the family "ip" never sees. With firewalld, dnet's own zone admits them.
	if c.Family != "ip" && !x.OfFirewalld(c) {
		decrypted := portOpening(netstate.UDP, overlay.UDPPort, overlay.UDPPort)
		decrypted.Link = tunnelLinks
		packet := survey.Packet{In: tunnelLinks, IPv6: true, Protocol: netstate.UDP, Local: true}
		needed = append(needed, inbound{Opening: decrypted, packet: packet})
	}
	return needed
}

// trafficTo returns the traffic that a chain must admit to some ports. It normally returns one flow for each known
// host, so that a fix keeps the ports closed to strangers. If hosts at unknown addresses need the ports too, it returns
// a single flow from anyone, unless the chain has an allowlist or a ban, which such a fix would defeat.
func (x *examination) trafficTo(c survey.Chain, ports diag.Opening) (needed []inbound) {
	anyone := sender{link: x.linkWith(x.linkAddress())}
	senders := x.underlay.senders
	selective := len(senders) > 0 && dependsOnSender(c, ports.Ports, x.packetFrom(anyone, ports.Protocol), senders)

	// Only known hosts need the port of unencrypted VXLAN, because hosts behind NAT take no part in such networks.
	forKnownOnly := ports.Ports.First == overlay.UDPPort && len(senders) > 0
	neededByUnknownHosts := x.underlay.unknownSenders && !forKnownOnly
	if neededByUnknownHosts && !selective {
		senders = []sender{anyone}
	}

	for _, from := range senders {
		flow := inbound{Opening: ports, packet: x.packetFrom(from, ports.Protocol), selective: selective}
		flow.Source = from.address

		// Admit a host of a private network only on that network's link, because its address can be forged from outside.
		onPrivateLink := from.link != x.defaultSourceLink() && from.link != diag.OtherLink
		if onPrivateLink {
			flow.Link = from.link
		}
		needed = append(needed, flow)
	}
	return needed
}

// filterByVerdict returns the flows for which a chain has the given verdict on at least one port. In each, it sets
// Blocked to the span of those ports, and By to the deciding chain if that is not c. firstBlocker is the index of the
// first rule that may drop any of them, or -1 if only the chain's default policy does.
func filterByVerdict(c survey.Chain, traffic []inbound, verdict survey.Verdict) (found []inbound, firstBlocker int) {
	firstBlocker = -1
	for _, flow := range traffic {
		packet := flow.packet
		for port := int(flow.Ports.First); port <= int(flow.Ports.Last); port++ {
			packet.Port = uint16(port)
			if c.Verdict(packet) != verdict {
				continue
			}

			// Extend the span to this port. Blocked.First is zero until a port has had the verdict.
			flow.Blocked = netstate.PortRange{First: cmp.Or(flow.Blocked.First, packet.Port), Last: packet.Port}
			if _, decidingChain := c.Trace(packet); decidingChain != c.Name {
				flow.By = decidingChain
			}
			if rule := c.Blocker(packet); rule >= 0 && (firstBlocker < 0 || rule < firstBlocker) {
				firstBlocker = rule
			}
		}
		if flow.Blocked.First != 0 {
			found = append(found, flow)
		}
	}
	return found, firstBlocker
}

// describeBlocked lists, for a message, the blocked ports of the flows that filterByVerdict has returned.
func describeBlocked(traffic []inbound) string {
	var names []string
	for _, flow := range traffic {
		flow.Ports = flow.Blocked // PortText formats Ports; flow is a copy
		name := fmt.Sprintf("%s/%s", flow.PortText("-"), flow.Protocol)
		if flow.Link == tunnelLinks {
			name = fmt.Sprintf("VXLAN on interfaces %s (%s)", flow.Link, name)
		} else if flow.selective {
			name += " from " + flow.Source.String()
		}
		if flow.By != "" && flow.selective {
			name += fmt.Sprintf(" in chain %q", flow.By)
		}
		names = append(names, name)
	}
	return strings.Join(slices.Compact(names), ", ") // flows that differ only in an unnamed sender read the same
}

// checkWireGuardPeerPorts reports the UDP ports for WireGuard peers that a firewall chain blocks.
func (x *examination) checkWireGuardPeerPorts(c survey.Chain) (out []complaint) {
	address := x.underlay.defaultSource
	for _, port := range x.underlay.peerPorts {
		p := survey.Packet{In: x.defaultSourceLink(), IPv6: address.Is6(), Protocol: netstate.UDP, Port: port, Local: true}
		if !diag.CoversFamily(c.Family, address) || c.Verdict(p) != survey.Dropped {
			continue
		}
		closed := []inbound{{Opening: portOpening(netstate.UDP, port, port), packet: p}}
		out = append(out, warn(x.commandToAdmit(c, c.Blocker(p), closed),
			"chain %q of table \"%s %s\" drops traffic from a WireGuard peer: %d/udp", c.Name, c.Family, c.Table, port).runnable())
	}
	return out
}

// commandToAdmit returns the shell command that makes a chain admit the closed flows. The new rules go before the rule
// with the index firstBlocker, or at the end if that is -1.
func (x *examination) commandToAdmit(c survey.Chain, firstBlocker int, closed []inbound) string {
	if x.OfFirewalld(c) {
		return firewalldCommand(closed)
	}

	var openings, replies []diag.Opening
	for _, flow := range closed {
		openings = append(openings, flow.Opening)

		// A ban of the sender also drops its replies to this host's own connections, which then need a rule too.
		reply := flow.packet
		reply.Port = diag.ClientPort
		reply.Reply = true
		if flow.Source.IsValid() && flow.Protocol == netstate.TCP && c.Verdict(reply) == survey.Dropped {
			flow.Replies = true
			replies = append(replies, flow.Opening)
		}
	}
	return x.OpenCommand(c, firstBlocker, append(openings, replies...))
}

func portOpening(protocol netstate.Protocol, first, last uint16) diag.Opening {
	return diag.Opening{Protocol: protocol, Ports: netstate.PortRange{First: first, Last: last}}
}

// neededPorts returns the cluster ports that other hosts must reach at this host's address.
func (x *examination) neededPorts() (out []diag.Opening) {
	// x.etcd is nil with an external store, and also on a host that has yet to create or join a cluster.
	mayUseBuiltInEtcd := x.etcd != nil || !x.cluster.Member
	if mayUseBuiltInEtcd {
		out = append(out, portOpening(netstate.TCP, membership.JoinPort, membership.PeerPort))
	}
	out = append(out, portOpening(netstate.UDP, cluster.OtherPort, cluster.EncryptedPort))
	if x.cluster.NeedsRelayPort() {
		out = append(out, portOpening(netstate.TCP, relay.Port, relay.Port), portOpening(netstate.UDP, relay.Port, relay.Port))
	}
	if x.underlay.hasUnencryptedOverlay {
		out = append(out, portOpening(netstate.UDP, overlay.UDPPort, overlay.UDPPort))
	}
	return out
}

// dependsOnSender reports whether a chain's verdict on one of the ports may depend on the sender, as with an allowlist
// or a ban. It compares each sender's verdict with the verdict on p, a packet from an arbitrary address.
func dependsOnSender(c survey.Chain, ports netstate.PortRange, p survey.Packet, senders []sender) bool {
	for port := int(ports.First); port <= int(ports.Last); port++ {
		p.Port = uint16(port)
		typical := c.Verdict(p)
		if typical == survey.Undecided {
			return true
		}

		for _, from := range senders {
			fromSender := p
			fromSender.Source = from.address
			fromSender.In = from.link
			if c.Verdict(fromSender) != typical {
				return true
			}
		}
	}
	return false
}

// firewalldCommand returns a shell command that admits traffic in the firewalld zones of its links, both now and
// permanently. It needs no reload, which would drop runtime rules.
func firewalldCommand(closed []inbound) string {
	const findZone = "zone=$(firewall-cmd --get-zone-of-interface=%s 2>/dev/null) || zone=$(firewall-cmd --get-default-zone)"

	var commands []string
	link := ""
	for _, flow := range closed {
		if flow.packet.In != link {
			link = flow.packet.In
			commands = append(commands, fmt.Sprintf(findZone, shellcmd.Word(link)))
		}
		command := `firewall-cmd --zone="$zone" ` + firewalldOption(flow.Opening)
		commands = append(commands, command, command+" --permanent")
	}
	return strings.Join(commands, "; ")
}

func firewalldOption(o diag.Opening) string {
	if !o.Source.IsValid() {
		return fmt.Sprintf("--add-port=%s/%s", o.PortText("-"), o.Protocol)
	}

	family := "ipv4"
	if o.Source.Is6() {
		family = "ipv6"
	}
	rule := fmt.Sprintf(`rule family="%s" source address="%s" port port="%s" protocol="%s" accept`,
		family, o.Source, o.PortText("-"), o.Protocol)
	return "--add-rich-rule=" + shellcmd.Word(rule)
}
