package diag

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

const (
	icmpv6 = netstate.Protocol(58)
	// clientPort stands for the sender's ephemeral port, to which replies go.
	clientPort = 49999
	// dnatPriority is the netfilter priority at which the kernel does DNAT (NF_IP_PRI_NAT_DST).
	dnatPriority = -100
)

// packet describes the traced packet in the form needed to evaluate other programs' firewall chains. The in and out
// parameters name its input and output links; an empty name means the host itself.
func (w *walk) packet(in, out string) survey.Packet {
	if in == otherLink {
		in = w.uplink()
	}
	managed := func(link string) bool { return w.bridges[link] != nil || strings.HasPrefix(link, netstate.IngressLink) }
	p := survey.Packet{
		In: in, Out: out, IPv6: w.destination.Is6(), Protocol: w.protocol, Port: w.port, Source: w.source, Destination: w.destination,
		Local: out == "", Translated: w.translated, Service: w.translated && w.mesh != nil, Managed: managed(in) || managed(out),
	}
	if p.IPv6 && p.Protocol == anyICMP {
		p.Protocol = icmpv6
	}
	return p
}

func replyTo(p survey.Packet) survey.Packet {
	p.In, p.Out, p.Source, p.Destination, p.Local, p.Reply = p.Out, p.In, p.Destination, p.Source, p.In == "", true
	if p.Port != 0 {
		p.Port = clientPort
	}
	return p
}

// hooksOf returns the hooks that a packet passes, in order.
func hooksOf(p survey.Packet) []string {
	switch {
	case p.In == "" && p.Out == "":
		return []string{"output", "postrouting", "input"}
	case p.In == "":
		return []string{"output", "postrouting"}
	case p.Out == "":
		return []string{"prerouting", "input"}
	}
	return []string{"prerouting", "forward", "postrouting"}
}

// atHook returns p with the input and output links that chains at the given hook see.
func (w *walk) atHook(p survey.Packet, hook string) survey.Packet {
	switch hook {
	case "prerouting", "input":
		p.In, p.Out = cmp.Or(p.In, "lo"), ""
	case "output":
		if p.Translated && !p.Reply { // all output chains see the output link that was chosen before DNAT
			p.Out = w.firstOut
		}
		p.Out = cmp.Or(p.Out, "lo")
	case "postrouting":
		p.Out = cmp.Or(p.Out, "lo")
	}
	return p
}

// beforeDNAT reports whether a chain sees packets before their destination is translated.
func beforeDNAT(c survey.Chain) bool {
	return (c.Hook == "prerouting" || c.Hook == "output") && (c.NAT || c.Priority < dnatPriority)
}

// filter holds the firewall chains of one network namespace.
type filter struct {
	where  string
	chains []survey.Chain
	// container is the name of the container that has the namespace, or empty for the host.
	container string
}

func (w *walk) hostFilter() filter { return filter{where: placeHost, chains: w.machine.Chains} }

// enters runs the packet through the host's firewall chains that come before DNAT, and reports whether it passes.
func (w *walk) enters() bool {
	w.firstOut, w.routedFrom = "", w.source
	way, _ := w.machine.Host.Way(w.destination)
	if !w.machine.Host.Local(w.destination) {
		w.firstOut = cmp.Or(way.Link, otherLink)
	}
	return w.passesEarly(w.hostFilter(), w.packet(w.in, w.firstOut))
}

// foreign reports whether other programs' firewall chains on the host accept both the traced packet and its reply. The
// parameters name the packet's input and output links.
func (w *walk) foreign(in, out string) bool { return w.passesLate(w.hostFilter(), w.packet(in, out)) }

func (w *walk) passesEarly(f filter, p survey.Packet) bool {
	return w.passes(f, p, beforeDNAT)
}

// passesLate reports whether packet p and its reply packet pass the filter chains that run after DNAT. Chains that run
// before DNAT are skipped, because conntrack has not yet classified the reply packet there. NAT chains are skipped too,
// because they see only a connection's first packet.
func (w *walk) passesLate(f filter, p survey.Packet) bool {
	late := func(c survey.Chain) bool { return !c.NAT && !beforeDNAT(c) }
	return w.passes(f, p, late) && w.passes(f, replyTo(p), late)
}

// passes runs packet p through other programs' firewall chains, and reports whether the trace continues. It considers
// only the chains that the callback "selected" accepts.
func (w *walk) passes(f filter, p survey.Packet, selected func(survey.Chain) bool) bool {
	for _, hook := range hooksOf(p) {
		for _, c := range f.chains {
			if c.Hook == hook && selected(c) && !ours(c) && coversFamily(c.Family, w.destination) && !w.passesChain(f, c, w.atHook(p, hook)) {
				return false
			}
		}
	}
	return true
}

func chainName(c survey.Chain) string {
	return fmt.Sprintf("another program's chain %q of table \"%s %s\"", c.Name, c.Family, c.Table)
}

func (w *walk) passesChain(f filter, c survey.Chain, p survey.Packet) bool {
	verdict, by := c.Trace(p)
	what, why := "it", whyDropped(c)
	if p.Reply {
		what = "the reply"
	}
	if by != c.Name {
		why = fmt.Sprintf("its rules lead to chain %q", by)
	}
	next := "see the rules: " + f.listCommand(c, by)
	switch {
	case verdict == survey.Dropped:
		w.drop(f.where, fmt.Sprintf("%s drops %s: %s", chainName(c), what, why), "", cmp.Or(w.opening(f, c, by, p), "accept it there; "+next))
		return false
	case verdict&survey.Diverted != 0 && f.container == "" && w.isDockerNAT(c, by):
		w.dockerPort = true
	case verdict == survey.Diverted:
		w.loseSight(f.where, fmt.Sprintf("%s translates its destination or hands it to a program, in chain %q%s", chainName(c), by, w.publisher(f)), next)
		return false
	case verdict&survey.Diverted != 0:
		w.loseSight(f.where, fmt.Sprintf("%s may translate its destination or hand it to a program, in chain %q", chainName(c), by), next)
	case verdict&survey.Dropped != 0:
		if !w.source.IsValid() {
			next = "retry with the client's address as the source, or " + next
		}
		w.doubt(f.where, fmt.Sprintf("%s may drop %s, by a condition that is not evaluated here: %s", chainName(c), what, why), next)
	}
	return true
}

func whyDropped(c survey.Chain) string { return cmp.Or(c.Why, "it has a matching rule") }

// listCommand returns a shell command that prints the named chain in c's table.
func listCommand(c survey.Chain, chain string) string {
	if table, legacy := strings.CutSuffix(c.Table, " (legacy)"); legacy {
		return c.Family + "tables-legacy -t " + shellcmd.Word(table) + " -S " + shellcmd.Word(chain)
	}
	return shellcmd.Line("nft list chain", c.Family, c.Table, chain)
}

// listCommand returns a shell command that prints the named chain in the filter's namespace.
func (f filter) listCommand(c survey.Chain, chain string) string {
	if f.container != "" && !strings.HasSuffix(c.Table, " (legacy)") { // nft parses its arguments, so never pass it names that a container chose
		return shellcmd.New("dnet exec", f.container).Program("nft", "list", "ruleset").String()
	}
	return listCommand(c, chain)
}

// opening returns advice on how to change a host firewall chain so that it accepts packet p, which it now drops. It
// returns "" if it has no advice.
func (w *walk) opening(f filter, c survey.Chain, by string, p survey.Packet) string {
	switch {
	case f.container != "":
	case p.Service && by == "DOCKER":
		return "dnet's rule in DOCKER-USER must accept it first; look for an earlier rule that returns: iptables -S DOCKER-USER"
	case strings.HasPrefix(by, "DOCKER") || !w.advisable(c) || w.ofFirewalld(c):
	case c.Hook == "input" && !p.Reply && p.Port != 0:
		o := opening{protocol: p.Protocol, ports: netstate.PortRange{First: p.Port, Last: p.Port}}
		if w.in != otherLink && w.from != placeOutside {
			o.link = p.In
		}
		return w.openCommand(c, c.Blocker(p), []opening{o})
	case c.Hook == "forward":
		if links, _ := w.blockedLinks(c); links.Match(p.In) || links.Match(p.Out) {
			return w.acceptCommand(c)
		}
	}
	return ""
}

// uplink returns the link on which a client from outside most likely arrives, when its address is unknown.
func (w *walk) uplink() string {
	ipv6 := w.destination.Is6()
	return cmp.Or(w.defaultLink(ipv6), linkWith(w.machine.Host, w.hostAddress("", ipv6)), otherLink)
}

// defaultLink returns the output link of the host's IPv4 default route, or of its IPv6 default route if ipv6 is true.
// It returns "" if there is no such route.
func (s *scene) defaultLink(ipv6 bool) string {
	for _, r := range s.machine.Host.Routes {
		if r.Destination.Bits() == 0 && r.Destination.Addr().Is6() == ipv6 {
			return r.Link
		}
	}
	return ""
}

// linkWith returns the name of the link that has an address; empty if none has.
func linkWith(space survey.Space, address netip.Addr) string {
	for _, l := range space.Links {
		if slices.ContainsFunc(l.Addresses, func(p netip.Prefix) bool { return p.Addr() == address }) {
			return l.Name
		}
	}
	return ""
}

// bridged reports whether other programs' firewall chains accept a packet that travels between two ports of one bridge.
// The IP chains see such a packet only if br_netfilter is enabled.
func (w *walk) bridged(bridge string) bool {
	if bridge == "" {
		return true
	}
	for _, c := range w.machine.Chains {
		if c.Family == "bridge" && !ours(c) && c.Hook != "input" && c.Hook != "output" && c.MayDrop() {
			w.doubt(placeHost, chainName(c)+" may drop it: bridge rules are not evaluated here", "see the rules: "+w.hostFilter().listCommand(c, c.Name))
		}
	}
	key := map[bool]string{false: keyBridged4, true: keyBridged6}[w.destination.Is6()]
	if w.machine.Sysctls[key] != "1" {
		return true
	}
	return (w.sparedByLimit(bridge) || w.withinLimit(bridge)) && w.passesEarly(w.hostFilter(), w.packet(bridge, bridge)) && w.foreign(bridge, bridge)
}
