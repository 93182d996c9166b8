package why

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// firewallCheck evaluates other programs' firewall chains, our forwarding rules and the connection limit.
type firewallCheck struct{ state }

// packetAtHook returns p with the input and output links that chains at the given hook see.
func (fw firewallCheck) packetAtHook(p survey.Packet, hook string) survey.Packet {
	switch hook {
	case "prerouting", "input":
		p.In = cmp.Or(p.In, "lo")
		p.Out = ""
	case "output":
		if p.Translated && !p.Reply { // all output chains see the output link that was chosen before DNAT
			p.Out = fw.packet.outLinkBeforeDNAT
		}
		p.Out = cmp.Or(p.Out, "lo")
	case "postrouting":
		p.Out = cmp.Or(p.Out, "lo")
	}
	return p
}

// runsBeforeDNAT reports whether a chain sees packets before their destination is translated.
func runsBeforeDNAT(c survey.Chain) bool {
	return (c.Hook == "prerouting" || c.Hook == "output") && (c.NAT || c.Priority < diag.DNATPriority)
}

// filter holds the firewall chains of one network namespace.
type filter struct {
	where  string
	chains []survey.Chain
	// container is the name of the container that has the namespace, or empty for the host.
	container string
}

// checkHostBeforeDNAT runs the packet through the host's firewall chains that come before DNAT, and reports whether it
// passes.
func (fw firewallCheck) checkHostBeforeDNAT() bool {
	fw.packet.outLinkBeforeDNAT = ""
	fw.packet.sourceBeforeSNAT = fw.packet.source
	route, _ := fw.Machine.Host.Way(fw.packet.destination)
	if !fw.Machine.Host.Local(fw.packet.destination) {
		fw.packet.outLinkBeforeDNAT = cmp.Or(route.Link, diag.OtherLink)
	}
	return fw.checkBeforeDNAT(fw.hostFilter(), fw.chainPacket(fw.packet.inLink, fw.packet.outLinkBeforeDNAT))
}

// checkHostAfterDNAT reports whether other programs' firewall chains on the host accept both the traced packet and its
// reply. The parameters name the packet's input and output links.
func (fw firewallCheck) checkHostAfterDNAT(in, out string) bool {
	return fw.checkAfterDNAT(fw.hostFilter(), fw.chainPacket(in, out))
}

func (fw firewallCheck) checkBeforeDNAT(f filter, p survey.Packet) bool {
	return fw.checkChains(f, p, runsBeforeDNAT)
}

// checkAfterDNAT reports whether packet p and its reply packet pass the filter chains that run after DNAT. Chains that
// run before DNAT are skipped, because conntrack has not yet classified the reply packet there. NAT chains are skipped
// too, because they see only a connection's first packet.
func (fw firewallCheck) checkAfterDNAT(f filter, p survey.Packet) bool {
	late := func(c survey.Chain) bool { return !c.NAT && !runsBeforeDNAT(c) }
	return fw.checkChains(f, p, late) && fw.checkChains(f, diag.ReplyTo(p), late)
}

// checkChains runs packet p through other programs' firewall chains, and reports whether the trace continues. It
// considers only the chains that the callback "selected" accepts.
func (fw firewallCheck) checkChains(f filter, p survey.Packet, selected func(survey.Chain) bool) bool {
	for _, hook := range diag.HooksOf(p) {
		for _, c := range f.chains {
			applies := c.Hook == hook && selected(c) && !diag.IsOurChain(c) &&
				diag.CoversFamily(c.Family, fw.packet.destination)
			if applies && !fw.checkChain(f, c, fw.packetAtHook(p, hook)) {
				return false
			}
		}
	}
	return true
}

func (fw firewallCheck) checkChain(f filter, c survey.Chain, p survey.Packet) bool {
	verdict, by := c.Trace(p)
	what := "it"
	why := diag.WhyDropped(c)
	if p.Reply {
		what = "the reply"
	}
	if by != c.Name {
		why = fmt.Sprintf("its rules lead to chain %q", by)
	}

	advice := "see the rules: " + f.listCommand(c, by)
	switch {
	case verdict == survey.Dropped:
		fw.trace.drop(f.where, fmt.Sprintf("%s drops %s: %s", diag.ChainName(c), what, why),
			cmp.Or(fw.adviseOpening(f, c, by, p), "accept it there; "+advice))
		return false
	case verdict&survey.Diverted != 0 && f.container == "" && fw.isDockerNAT(c, by):
		fw.packet.viaDockerPort = true
	case verdict == survey.Diverted:
		fw.trace.markUntraceable(f.where,
			fmt.Sprintf("%s translates its destination or hands it to a program, in chain %q%s",
				diag.ChainName(c), by, fw.describePublisher(f)), advice)
		return false
	case verdict&survey.Diverted != 0:
		fw.trace.markUntraceable(f.where,
			fmt.Sprintf("%s may translate its destination or hand it to a program, in chain %q", diag.ChainName(c), by),
			advice)
	case verdict&survey.Dropped != 0:
		if !fw.packet.source.IsValid() {
			advice = "retry with the client's address as the source, or " + advice
		}
		fw.trace.doubt(f.where,
			fmt.Sprintf("%s may drop %s, by a condition that is not evaluated here: %s", diag.ChainName(c), what, why),
			advice)
	}
	return true
}

// listCommand returns a shell command that prints the named chain in the filter's namespace.
func (f filter) listCommand(c survey.Chain, chain string) string {
	if f.container != "" && !strings.HasSuffix(c.Table, " (legacy)") {
		// nft parses its arguments, so never pass it names that a container chose.
		return shellcmd.New("dnet exec", f.container).Program("nft", "list", "ruleset").String()
	}
	return diag.ListCommand(c, chain)
}

// adviseOpening returns advice on how to change a host firewall chain so that it accepts packet p, which it now drops.
// It returns "" if it has no advice.
func (fw firewallCheck) adviseOpening(f filter, c survey.Chain, by string, p survey.Packet) string {
	switch {
	case f.container != "":
		return ""
	case p.Service && by == "DOCKER":
		return "dnet's rule in DOCKER-USER must accept it first; look for an earlier rule that returns: " +
			"iptables -S DOCKER-USER"
	case strings.HasPrefix(by, "DOCKER") || !fw.Advisable(c) || fw.OfFirewalld(c):
		return ""
	case c.Hook == "input" && !p.Reply && p.Port != 0:
		o := diag.Opening{Protocol: p.Protocol, Ports: netstate.PortRange{First: p.Port, Last: p.Port}}
		if fw.packet.inLink != diag.OtherLink && fw.packet.from != diag.PlaceOutside {
			o.Link = p.In
		}
		return fw.OpenCommand(c, c.Blocker(p), []diag.Opening{o})
	case c.Hook == "forward":
		if links, _ := fw.BlockedLinks(c); links.Match(p.In) || links.Match(p.Out) {
			return fw.AcceptCommand(c)
		}
	}
	return ""
}

// checkBridge reports whether other programs' firewall chains accept a packet that travels between two ports of one
// bridge. The IP chains see such a packet only if br_netfilter is enabled.
func (fw firewallCheck) checkBridge(bridge string) bool {
	if bridge == "" {
		return true
	}

	for _, c := range fw.Machine.Chains {
		if c.Family == "bridge" && !diag.IsOurChain(c) && c.Hook != "input" && c.Hook != "output" && c.MayDrop() {
			fw.trace.doubt(diag.PlaceHost, diag.ChainName(c)+" may drop it: bridge rules are not evaluated here",
				"see the rules: "+fw.hostFilter().listCommand(c, c.Name))
		}
	}
	if !fw.hasBridgeNetfilter() {
		return true
	}

	if !fw.isExemptFromLimit(bridge) && !fw.checkConnectionLimit(bridge) {
		return false
	}
	return fw.checkBeforeDNAT(fw.hostFilter(), fw.chainPacket(bridge, bridge)) && fw.checkHostAfterDNAT(bridge, bridge)
}

// checkDockerRules reports whether Docker's nftables rules let a connection to a published service reach its backend.
func (fw firewallCheck) checkDockerRules() bool {
	bridge, drops := fw.DockerDropsServices(fw.packet.destination)
	if drops {
		what := fmt.Sprintf("Docker's nftables rules for bridge %q drop it: "+
			"its option bridge-accept-fwmark does not accept dnet's mark", bridge)
		fw.trace.drop(diag.PlaceHost, what, diag.AcceptMarkFix)
	}
	return !drops
}

// describePublisher returns a message suffix that names the container for which Docker publishes the packet's host
// port, or "" if none is known.
func (fw firewallCheck) describePublisher(f filter) string {
	if f.container != "" || !fw.Machine.Host.Local(fw.packet.destination) {
		return ""
	}
	if sb, _ := fw.findRuntimePublisher(); sb != nil {
		return fmt.Sprintf(": Docker publishes the port for container %q", sb.Called())
	}
	return ""
}

// isDockerNAT reports whether a chain that translates the packet does so for a port that Docker publishes for a known
// container.
func (fw firewallCheck) isDockerNAT(c survey.Chain, by string) bool {
	sb, _ := fw.findRuntimePublisher()
	ofDocker := by == "DOCKER" || c.Table == "docker-bridges"
	return c.NAT && ofDocker && sb != nil && fw.Machine.Host.Local(fw.packet.destination)
}
