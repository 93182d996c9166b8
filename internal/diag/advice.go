package diag

import (
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// otherLink is the link name that test packets use for an arbitrary link that is not ours. No firewall rule names it.
const otherLink = "?"

// foreignChains returns other programs' firewall chains at the given netfilter hook. It includes only the chains that
// can drop our traffic.
func (s *scene) foreignChains(hook string) []survey.Chain {
	return slices.DeleteFunc(slices.Clone(s.machine.Chains), func(c survey.Chain) bool { return c.Hook != hook || !s.advisable(c) })
}

// advisable reports whether doctor may suggest changes to a firewall chain. That is the case for another program's IP
// filter chain, which can drop packets even though our rules accept them.
func (s *scene) advisable(c survey.Chain) bool {
	// With an iptables backend, we share the filter table's FORWARD chain with other programs. Ignore that chain,
	// because our rules precede theirs.
	shared := map[string]string{"iptables-nft": "filter", "iptables-legacy": "filter (legacy)"}[s.backend]
	isShared := c.Table == shared && c.Name == "FORWARD" && c.Family != "inet"
	legacyNonFilter := strings.HasSuffix(c.Table, " (legacy)") && c.Table != "filter (legacy)"
	return !ours(c) && c.Family != "bridge" && c.Family != "arp" && !legacyNonFilter && !isShared
}

// firewallLinks returns name patterns for the links whose traffic a host firewall must accept at a netfilter hook. If a
// pattern would also match another program's links, the names of our existing links are returned in its place. For
// example, "br-*" would also match Docker's bridges.
func (s *scene) firewallLinks(hook string) (out netstate.LinkPatterns) {
	own := append(slices.Sorted(maps.Keys(s.bridges)), netstate.IngressLink, netstate.EncryptedIngressLink)
	var others []string
	for _, l := range s.machine.Host.Links {
		if !strings.HasPrefix(l.Alias, mark) && !slices.Contains(own, l.Name) {
			others = append(others, l.Name)
		}
	}
	if slices.Contains(s.machine.Hints, "docker") || slices.Contains(others, "docker0") {
		others = append(others, "br-0123456789ab") // a made-up name that stands for the bridges that Docker may create later
	}
	for _, pattern := range netstate.FirewallLinks(hook, slices.Collect(maps.Keys(s.bridges))...) {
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

// blockedLinks returns the patterns of our links whose traffic a chain does not accept. It also returns the index of
// the first rule that drops such traffic, or -1 if only the chain's default policy drops it.
func (s *scene) blockedLinks(c survey.Chain) (links netstate.LinkPatterns, first int) {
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
func (s *scene) samples(c survey.Chain, pattern string) (out []survey.Packet) {
	links := []string{pattern}
	for _, link := range append(slices.Collect(maps.Keys(s.bridges)), netstate.IngressLink, netstate.EncryptedIngressLink) {
		if (netstate.LinkPatterns{pattern}).Match(link) {
			links = append(links, link)
		}
	}
	if acceptedBesideDocker(c) { // our daemon adds accept rules to this chain when it creates a link, so test only links that have our rules
		links = slices.DeleteFunc(links, func(link string) bool {
			_, filtered := s.of(netstate.Inbound, link, c.Family == "ip6")
			return !filtered
		})
	}
	for _, link := range links {
		for _, ipv6 := range []bool{c.Family == "ip6", c.Family != "ip"} {
			for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP} {
				out = append(out, survey.Packet{In: link, Out: otherLink, IPv6: ipv6, Protocol: protocol, Local: c.Hook == "input"})
				if c.Hook == "forward" && s.filtered {
					out = append(out, survey.Packet{In: otherLink, Out: link, IPv6: ipv6, Protocol: protocol})
				}
			}
		}
	}
	return out
}

// acceptCommand returns a shell command that makes a forward chain accept traffic of our links, or "" if it already
// does. The rules go as late in the chain as possible, so that the operator's narrower rules still apply.
func (s *scene) acceptCommand(c survey.Chain) string {
	links, first := s.blockedLinks(c)
	if len(links) == 0 {
		return ""
	}
	var openings []opening
	for _, link := range links {
		openings = append(openings, opening{link: link})
		if s.filtered { // accept traffic into the link only if our own rules filter it; otherwise all container ports would be open
			openings = append(openings, opening{link: link, out: true})
		}
	}
	return s.openCommand(c, first, openings)
}

// iptablesOf returns the name of the iptables program that manages chain c, such as "ip6tables-legacy". It returns ""
// if the chain is managed with nft.
func (s *scene) iptablesOf(c survey.Chain) string {
	program := c.Family + "tables"
	switch {
	case c.Table == "filter (legacy)":
		return program + "-legacy"
	case c.Table != "filter" || c.Family == "inet" || c.Name != strings.ToUpper(c.Hook) || s.machine.Programs["iptables"] == "":
		return ""
	case slices.ContainsFunc(s.machine.Chains, func(c survey.Chain) bool { return c.Table == "filter (legacy)" }):
		return program + "-nft" // both backends are in use, so a plain "iptables" could be either
	}
	return program
}

// enableForwarding returns a command that the user can run to turn on the given IP forwarding sysctl. If the engine
// manages that sysctl, the command is "dnet repair", which enables forwarding for containers only. Otherwise the
// command enables forwarding for all links.
func (s *scene) enableForwarding(key string) string {
	if slices.ContainsFunc(hostSettings(s.records), func(setting netstate.Sysctl) bool { return setting.Key == key }) {
		return "dnet repair"
	}
	return s.forwardCommand(key) + " # the host then routes between all links, unless your firewall prevents it"
}

// forwardCommand returns a shell command that enables forwarding for all links without losing routes learned from IPv6
// router advertisements.
func (s *scene) forwardCommand(key string) string {
	command := "sysctl -w "
	if key == keyForward6 {
		for _, link := range s.advertisedLinks() {
			command += acceptRA(link.Name) + " "
		}
	}
	return command + strings.ReplaceAll(key, "/", ".") + "=1"
}

// advertisedLinks returns the host's uplinks that have accept_ra=1. Such a link ignores IPv6 router advertisements once
// IP forwarding is enabled.
func (s *scene) advertisedLinks() []survey.Link {
	return slices.DeleteFunc(slices.Clone(s.machine.Host.Links), func(l survey.Link) bool {
		routed := slices.ContainsFunc(s.machine.Host.Routes, func(r survey.Route) bool { return r.Link == l.Name && r.Gateway.IsValid() })
		isUplink := routed || l.Kind == ""
		return l.AcceptRA != 1 || !isUplink || !l.Up || l.Loop || l.Master != ""
	})
}

// acceptRA returns the sysctl assignment accept_ra=2 for a link. It uses slashes because a link name may contain dots.
func acceptRA(link string) string {
	return shellcmd.Word("net/ipv6/conf/" + link + "/accept_ra=2")
}
