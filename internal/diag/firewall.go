package diag

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// OtherLink is the link name that test packets use for an arbitrary link that is not ours. No firewall rule names it.
const OtherLink = "?"

// Advisable reports whether doctor may suggest changes to a firewall chain. That is the case for another program's IP
// filter chain, which can drop packets even though our rules accept them.
func (s *Scene) Advisable(c survey.Chain) bool {
	// With an iptables backend, we share the filter table's FORWARD chain with other programs. Ignore that chain,
	// because our rules precede theirs.
	shared := map[string]string{"iptables-nft": "filter", "iptables-legacy": "filter (legacy)"}[s.Backend]
	isShared := c.Table == shared && c.Name == "FORWARD" && c.Family != "inet"
	legacyNonFilter := strings.HasSuffix(c.Table, " (legacy)") && c.Table != "filter (legacy)"
	return !IsOurChain(c) && c.Family != "bridge" && c.Family != "arp" && !legacyNonFilter && !isShared
}

// firewallLinks returns name patterns for the links whose traffic a host firewall must accept at a netfilter hook. If a
// pattern would also match another program's links, the names of our existing links are returned in its place. For
// example, "br-*" would also match Docker's bridges.
func (s *Scene) firewallLinks(hook string) (out netstate.LinkPatterns) {
	own := append(slices.Sorted(maps.Keys(s.Bridges)), netstate.IngressLink, netstate.EncryptedIngressLink)
	var others []string
	for _, l := range s.Machine.Host.Links {
		if !strings.HasPrefix(l.Alias, AliasPrefix) && !slices.Contains(own, l.Name) {
			others = append(others, l.Name)
		}
	}
	if slices.Contains(s.Machine.Hints, "docker") || slices.Contains(others, "docker0") {
		others = append(others, "br-0123456789ab") // a made-up name that stands for the bridges that Docker may create later
	}
	for _, pattern := range netstate.FirewallLinks(hook, slices.Collect(maps.Keys(s.Bridges))...) {
		matches := netstate.LinkPatterns{pattern}.Match
		if !slices.ContainsFunc(others, matches) {
			out = append(out, pattern)
			continue
		}
		for _, link := range own {
			if matches(link) {
				out = append(out, link)
			}
		}
	}
	return out
}

// BlockedLinks returns the patterns of our links whose traffic a chain does not accept. It also returns the index of
// the first rule that drops such traffic, or -1 if only the chain's default policy drops it.
func (s *Scene) BlockedLinks(c survey.Chain) (links netstate.LinkPatterns, first int) {
	first = -1
	for _, pattern := range s.firewallLinks(c.Hook) {
		blocked := false
		for _, p := range s.samples(c, pattern) {
			if c.Verdict(p) == survey.Accepted {
				continue
			}
			blocked = true
			if at := c.Blocker(p); at >= 0 && (first < 0 || at < first) {
				first = at
			}
		}
		if blocked {
			links = append(links, pattern)
		}
	}
	return links, first
}

// samples returns test packets to evaluate against firewall chain c. The packets come from or go to the links that
// match a name pattern. The pattern itself is also used as a link name, to represent links that will be created later.
func (s *Scene) samples(c survey.Chain, pattern string) (out []survey.Packet) {
	links := []string{pattern}
	for _, link := range append(slices.Collect(maps.Keys(s.Bridges)), netstate.IngressLink, netstate.EncryptedIngressLink) {
		if (netstate.LinkPatterns{pattern}).Match(link) {
			links = append(links, link)
		}
	}
	if acceptedBesideDocker(c) { // our daemon adds accept rules to this chain when it creates a link, so test only links that have our rules
		links = slices.DeleteFunc(links, func(link string) bool {
			_, filtered := s.LinkIntent(netstate.Inbound, link, c.Family == "ip6")
			return !filtered
		})
	}
	for _, link := range links {
		for _, ipv6 := range []bool{c.Family == "ip6", c.Family != "ip"} {
			for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP} {
				out = append(out, survey.Packet{In: link, Out: OtherLink, IPv6: ipv6, Protocol: protocol, Local: c.Hook == "input"})
				if c.Hook == "forward" && s.Filtered {
					out = append(out, survey.Packet{In: OtherLink, Out: link, IPv6: ipv6, Protocol: protocol})
				}
			}
		}
	}
	return out
}

// AcceptCommand returns a shell command that makes a forward chain accept traffic of our links, or "" if it already
// does. The rules go as late in the chain as possible, so that the operator's narrower rules still apply.
func (s *Scene) AcceptCommand(c survey.Chain) string {
	links, first := s.BlockedLinks(c)
	if len(links) == 0 {
		return ""
	}
	var openings []Opening
	for _, link := range links {
		openings = append(openings, Opening{Link: link})
		if s.Filtered { // accept traffic into the link only if our own rules filter it; otherwise all container ports would be open
			openings = append(openings, Opening{Link: link, out: true})
		}
	}
	return s.OpenCommand(c, first, openings)
}

// iptablesOf returns the name of the iptables program that manages chain c, such as "ip6tables-legacy". It returns ""
// if the chain is managed with nft.
func (s *Scene) iptablesOf(c survey.Chain) string {
	program := c.Family + "tables"
	switch {
	case c.Table == "filter (legacy)":
		return program + "-legacy"
	case c.Table != "filter" || c.Family == "inet" || c.Name != strings.ToUpper(c.Hook) || s.Machine.Programs["iptables"] == "":
		return ""
	case slices.ContainsFunc(s.Machine.Chains, func(c survey.Chain) bool { return c.Table == "filter (legacy)" }):
		return program + "-nft" // both backends are in use, so a plain "iptables" could be either
	}
	return program
}

const (
	// ICMPv6 is the IP protocol number of ICMPv6.
	ICMPv6 = netstate.Protocol(58)
	// ClientPort stands for the sender's ephemeral port, to which replies go.
	ClientPort = 49999
	// DNATPriority is the netfilter priority at which the kernel does DNAT (NF_IP_PRI_NAT_DST).
	DNATPriority = -100
)

// ReplyTo returns the packet that answers p.
func ReplyTo(p survey.Packet) survey.Packet {
	p.In, p.Out, p.Source, p.Destination, p.Local, p.Reply = p.Out, p.In, p.Destination, p.Source, p.In == "", true
	if p.Port != 0 {
		p.Port = ClientPort
	}
	return p
}

// HooksOf returns the hooks that a packet passes, in order.
func HooksOf(p survey.Packet) []string {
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

// ChainName names another program's firewall chain for a message.
func ChainName(c survey.Chain) string {
	return fmt.Sprintf("another program's chain %q of table \"%s %s\"", c.Name, c.Family, c.Table)
}

// WhyDropped names the part of a chain that drops a packet.
func WhyDropped(c survey.Chain) string { return cmp.Or(c.Why, "it has a matching rule") }

// ListCommand returns a shell command that prints the named chain in c's table.
func ListCommand(c survey.Chain, chain string) string {
	if table, legacy := strings.CutSuffix(c.Table, " (legacy)"); legacy {
		return c.Family + "tables-legacy -t " + shellcmd.Word(table) + " -S " + shellcmd.Word(chain)
	}
	return shellcmd.Line("nft list chain", c.Family, c.Table, chain)
}

// DockerDropsServices returns the bridge through which the host routes an address. It also reports whether Docker's
// nftables rules drop connections that are forwarded to that bridge for a published service.
func (s *Scene) DockerDropsServices(address netip.Addr) (bridge string, drops bool) {
	way, _ := s.Machine.Host.Way(address)
	return way.Link, slices.Contains(s.Machine.MarkRefused, survey.Bridge{Name: way.Link, IPv6: address.Is6()})
}

// acceptedBesideDocker reports whether c is a FORWARD chain managed by Docker, in a table that has no ufw chains. In
// such a chain, our daemon adds rules that accept the traffic of our links.
func acceptedBesideDocker(c survey.Chain) bool {
	return c.Name == "FORWARD" && c.Beside("DOCKER-USER") && c.Beside("DOCKER") && !c.Beside("ufw-before-forward") && !c.Beside("ufw6-before-forward")
}

// CoversFamily reports whether a table of the given netfilter family sees packets to the address.
func CoversFamily(family string, address netip.Addr) bool {
	switch family {
	case "ip":
		return address.Is4()
	case "ip6":
		return address.Is6()
	}
	return family == "inet"
}

// IsOurChain reports whether a chain belongs to this library, whichever engine created it.
func IsOurChain(c survey.Chain) bool {
	return strings.HasPrefix(c.Table, ourTable)
}

// ourTable is the prefix of our firewall tables' names.
const ourTable = "libnetwork-"
