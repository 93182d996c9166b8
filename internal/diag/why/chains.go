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

// packetAtHook returns p with the input and output links that chains at the given hook see. An empty link in p stands
// for the host itself, which chains see as "lo".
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
// passes. It sets packet.viaDockerPort if the packet matches Docker's DNAT rule.
func (fw firewallCheck) checkHostBeforeDNAT() bool {
	return fw.checkBeforeDNAT(fw.hostFilter(), fw.chainPacket(fw.packet.inLink, fw.packet.outLinkBeforeDNAT))
}

// checkHostAfterDNAT runs the packet and its reply through other programs' host chains that come after DNAT, and
// reports whether both pass. in and out name the packet's links; an empty name means the host itself.
func (fw firewallCheck) checkHostAfterDNAT(in, out string) bool {
	return fw.checkAfterDNAT(fw.hostFilter(), fw.chainPacket(in, out))
}

// checkHostInput reports whether the host's chains after DNAT let the packet reach a host process, and its reply leave.
func (fw firewallCheck) checkHostInput() bool {
	const noOutLink = ""
	return fw.checkHostAfterDNAT(fw.packet.inLink, noOutLink)
}

// checkBeforeDNAT runs packet p through the chains of f that come before DNAT, and reports whether the trace continues.
func (fw firewallCheck) checkBeforeDNAT(f filter, p survey.Packet) bool {
	return fw.checkChains(f, p, runsBeforeDNAT)
}

// checkAfterDNAT reports whether packet p and its reply packet pass the filter chains that run after DNAT. Chains that
// run before DNAT are skipped, because conntrack has not yet classified the reply packet there. NAT chains are skipped
// too, because they see only a connection's first packet.
func (fw firewallCheck) checkAfterDNAT(f filter, p survey.Packet) bool {
	runsAfterDNAT := func(c survey.Chain) bool { return !c.NAT && !runsBeforeDNAT(c) }
	return fw.checkChains(f, p, runsAfterDNAT) && fw.checkChains(f, diag.ReplyTo(p), runsAfterDNAT)
}

// checkChains runs packet p through other programs' firewall chains, and reports whether the trace continues. It
// considers only the chains that the callback "selected" accepts.
func (fw firewallCheck) checkChains(f filter, p survey.Packet, selected func(survey.Chain) bool) bool {
	for _, hook := range diag.HooksOf(p) {
		for _, chain := range f.chains {
			seesPacket := chain.Hook == hook && diag.CoversFamily(chain.Family, fw.packet.destination)
			if !seesPacket || !selected(chain) || diag.IsOurChain(chain) {
				continue
			}
			if !fw.checkChain(f, chain, fw.packetAtHook(p, hook)) {
				return false
			}
		}
	}
	return true
}

// checkChain runs packet p through base chain c of another program, and reports whether the trace continues. It adds a
// step if the chain drops or diverts the packet, or may do so. If Docker's DNAT rule diverts it, checkChain only sets
// packet.viaDockerPort, so that the walk follows that rule later.
func (fw firewallCheck) checkChain(f filter, c survey.Chain, p survey.Packet) bool {
	verdict, decidingChain := c.Trace(p) // a bit set of all possible results
	mayDivert := verdict&survey.Diverted != 0
	mayDrop := verdict&survey.Dropped != 0

	subject := "it"
	if p.Reply {
		subject = "the reply"
	}
	reason := diag.WhyDropped(c)
	if decidingChain != c.Name {
		reason = fmt.Sprintf("its rules lead to chain %q", decidingChain)
	}

	advice := "see the rules: " + f.listCommand(c, decidingChain)
	switch {
	case verdict == survey.Dropped:
		fw.trace.drop(f.where, fmt.Sprintf("%s drops %s: %s", diag.ChainName(c), subject, reason),
			cmp.Or(fw.adviseOpening(f, c, decidingChain, p), "accept it there; "+advice))
		return false
	case mayDivert && f.isHost() && fw.isDockerNAT(c, decidingChain):
		fw.packet.viaDockerPort = true
	case verdict == survey.Diverted:
		fw.trace.markUntraceable(f.where,
			fmt.Sprintf("%s translates its destination or hands it to a program, in chain %q%s",
				diag.ChainName(c), decidingChain, fw.describePublisher(f)), advice)
		return false
	case mayDivert:
		// The packet may also pass unchanged, so the trace continues on that path.
		what := fmt.Sprintf("%s may translate its destination or hand it to a program, in chain %q",
			diag.ChainName(c), decidingChain)
		fw.trace.markUntraceable(f.where, what, advice)
	case mayDrop:
		if !fw.packet.source.IsValid() { // the condition may be on the source address, which is unknown
			advice = "retry with the client's address as the source, or " + advice
		}
		what := fmt.Sprintf("%s may drop %s, by a condition that is not evaluated here: %s",
			diag.ChainName(c), subject, reason)
		fw.trace.doubt(f.where, what, advice)
	}
	return true
}

func (f filter) isHost() bool { return f.container == "" }

// listCommand returns a shell command that prints the named chain, which is in the same table as base. For a
// container's nftables, the command prints the whole ruleset.
func (f filter) listCommand(base survey.Chain, chain string) string {
	legacyIPTables := strings.HasSuffix(base.Table, " (legacy)")
	if !f.isHost() && !legacyIPTables {
		// nft parses its arguments, so never pass it names that a container chose.
		return shellcmd.New("dnet exec", f.container).Program("nft", "list", "ruleset").String()
	}
	return diag.ListCommand(base, chain)
}

// adviseOpening returns advice on how to change a host firewall chain so that it accepts packet p, which it now drops.
// It returns "" if it has no advice. c is the base chain, and decidingChain names the chain with the dropping rule.
func (fw firewallCheck) adviseOpening(f filter, c survey.Chain, decidingChain string, p survey.Packet) string {
	if !f.isHost() {
		return ""
	}

	ownedByTool := strings.HasPrefix(decidingChain, "DOCKER") || fw.OfFirewalld(c) // the tool would overwrite a change
	switch {
	case p.Service && decidingChain == "DOCKER": // the packet is for a published service's backend
		return "dnet's rule in DOCKER-USER must accept it first; look for an earlier rule that returns: " +
			"iptables -S DOCKER-USER"
	case ownedByTool || !fw.Advisable(c): // Advisable is true only for other programs' IP filter chains
		return ""
	case c.Hook == "input" && !p.Reply && p.Port != 0:
		opening := diag.Opening{Protocol: p.Protocol, Ports: netstate.PortRange{First: p.Port, Last: p.Port}}
		if fw.packet.inLink != diag.OtherLink && fw.packet.from != diag.PlaceOutside {
			opening.Link = p.In // open the port only on the sender's link
		}
		return fw.OpenCommand(c, c.Blocker(p), []diag.Opening{opening})
	case c.Hook == "forward":
		// The command opens only those of dnet's links that the chain blocks, so the packet must use one of them.
		if links, _ := fw.BlockedLinks(c); links.Match(p.In) || links.Match(p.Out) {
			return fw.AcceptCommand(c)
		}
	}
	return ""
}

// checkBridge runs a packet that travels between two ports of one bridge through other programs' firewall chains and
// the connection limit, and reports whether it passes. The IP chains and the limit apply only if br_netfilter is
// enabled. bridge is "" for a network without one.
func (fw firewallCheck) checkBridge(bridge string) bool {
	if bridge == "" {
		return true
	}

	for _, chain := range fw.Machine.Chains {
		seesBridgedFrames := chain.Family == "bridge" && chain.Hook != "input" && chain.Hook != "output"
		if seesBridgedFrames && !diag.IsOurChain(chain) && chain.MayDrop() {
			fw.trace.doubt(diag.PlaceHost, diag.ChainName(chain)+" may drop it: bridge rules are not evaluated here",
				"see the rules: "+fw.hostFilter().listCommand(chain, chain.Name))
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
// If not, it records the drop.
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
	if !f.isHost() || !fw.Machine.Host.Local(fw.packet.destination) {
		return ""
	}
	if sb, _ := fw.findRuntimePublisher(); sb != nil {
		return fmt.Sprintf(": Docker publishes the port for container %q", sb.Called())
	}
	return ""
}

// isDockerNAT reports whether a chain that translates the packet does so for a port that Docker publishes for a known
// container. c is the base chain, and decidingChain names the chain with the NAT rule.
func (fw firewallCheck) isDockerNAT(c survey.Chain, decidingChain string) bool {
	publisher, _ := fw.findRuntimePublisher()
	toPublishedPort := publisher != nil && fw.Machine.Host.Local(fw.packet.destination)
	ownedByDocker := decidingChain == "DOCKER" || c.Table == "docker-bridges" // with iptables, or with nftables
	return c.NAT && ownedByDocker && toPublishedPort
}
