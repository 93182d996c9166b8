package diag

import (
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/shellcmd"
)

// otherLink stands for a link that no rule names.
const otherLink = "?"

// foreignChains returns the IP chains of other programs at a hook that can overrule ours.
func (s *scene) foreignChains(hook string) []survey.Chain {
	// With an iptables back end our rules come first in FORWARD.
	shared := map[string]string{"iptables-nft": "filter", "iptables-legacy": "filter (legacy)"}[s.backend]
	return slices.DeleteFunc(slices.Clone(s.machine.Chains), func(c survey.Chain) bool {
		return c.Hook != hook || ours(c) || c.Family == "bridge" || c.Family == "arp" ||
			c.Table == shared && c.Name == "FORWARD" && c.Family != "inet"
	})
}

// blockedLinks returns our links that a chain does not accept, and the index of the first rule that
// drops one of them; -1 if only the policy does.
func (s *scene) blockedLinks(c survey.Chain) (links netstate.LinkPatterns, first int) {
	first = -1
	for _, pattern := range netstate.FirewallLinks(c.Hook, slices.Collect(maps.Keys(s.bridges))...) {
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

// samples returns packets from and to the links of a pattern, present and future.
func (s *scene) samples(c survey.Chain, pattern string) (out []survey.Packet) {
	links := []string{pattern}
	for _, link := range append(slices.Collect(maps.Keys(s.bridges)), netstate.IngressLink, netstate.EncryptedIngressLink) {
		if (netstate.LinkPatterns{pattern}).Match(link) {
			links = append(links, link)
		}
	}
	if acceptedBesideDocker(c) { // future links get their accepts when they are created
		links = slices.DeleteFunc(links, func(link string) bool {
			_, filtered := s.of(netstate.Inbound, link, c.Family == "ip6")
			return !filtered
		})
	}
	for _, link := range links {
		for _, ipv6 := range []bool{c.Family == "ip6", c.Family != "ip"} {
			for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP} {
				out = append(out, survey.Packet{In: link, Out: otherLink, IPv6: ipv6, Protocol: protocol, Local: c.Hook == "input"})
				if c.Hook == "forward" {
					out = append(out, survey.Packet{In: otherLink, Out: link, IPv6: ipv6, Protocol: protocol})
				}
			}
		}
	}
	return out
}

// acceptCommand returns a shell command that makes a chain accept our links; empty if it does already.
// The rules go as late in the chain as possible, so that the operator's narrower rules still apply.
func (s *scene) acceptCommand(c survey.Chain) string {
	links, first := s.blockedLinks(c)
	if len(links) == 0 {
		return ""
	}
	var openings []opening
	for _, link := range links {
		openings = append(openings, opening{link: link})
		if c.Hook == "forward" {
			openings = append(openings, opening{link: link, out: true})
		}
	}
	return s.openCommand(c, first, openings)
}

// iptablesOf returns the iptables command that manages a chain; empty if nft does.
func (s *scene) iptablesOf(c survey.Chain) string {
	program := c.Family + "tables"
	switch {
	case c.Table == "filter (legacy)":
		return program + "-legacy"
	case c.Table != "filter" || c.Family == "inet" || c.Name != strings.ToUpper(c.Hook) || s.machine.Programs["iptables"] == "":
		return ""
	case slices.ContainsFunc(s.machine.Chains, func(c survey.Chain) bool { return c.Table == "filter (legacy)" }):
		return program + "-nft" // the plain name may be either variant
	}
	return program
}

// forwardCommand returns a shell command that enables forwarding and keeps advertised routes.
func (s *scene) forwardCommand(key string) string {
	command := "sysctl -w "
	if key == keyForward6 {
		for _, link := range s.advertisedLinks() {
			command += acceptRA(link.Name) + " "
		}
	}
	return command + strings.ReplaceAll(key, "/", ".") + "=1"
}

// advertisedLinks returns the uplinks that accept router advertisements only while the host does not forward.
func (s *scene) advertisedLinks() []survey.Link {
	return slices.DeleteFunc(slices.Clone(s.machine.Host.Links), func(l survey.Link) bool {
		routed := slices.ContainsFunc(s.machine.Host.Routes, func(r survey.Route) bool { return r.Link == l.Name && r.Gateway.IsValid() })
		return l.AcceptRA != 1 || !routed && l.Kind != "" || !l.Up || l.Loop || l.Master != ""
	})
}

// acceptRA uses slashes because a link name may contain dots.
func acceptRA(link string) string {
	return shellcmd.Word("net/ipv6/conf/" + link + "/accept_ra=2")
}
