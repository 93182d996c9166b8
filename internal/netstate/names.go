package netstate

import (
	"net/netip"
	"slices"
	"strings"
)

// Names and name prefixes of the links that the library creates on a host.
const (
	DefaultBridge        = "dnet0"
	BridgePrefix         = "br-"
	TunnelPrefix         = "vx-"
	IngressLink          = TunnelPrefix + "ingress"
	EncryptedIngressLink = IngressLink + "-enc"
	WireGuardPrefix      = "wg-"
	VethPrefix           = "veth"
	DummyPrefix          = "dm-"
	ShimPrefix           = "ms-"
)

// ProbeAddress returns the IP address that liveness probes ask for. Every host has this address on its end of the
// ingress tunnels. The address never appears in an IP packet.
func ProbeAddress() netip.Addr { return netip.AddrFrom4([4]byte{247, 90, 0, 1}) }

// TunnelPriority is the packet priority that lets the host's own traffic enter a tunnel. That traffic consists of
// liveness probes and connections to published services. A packet keeps the priority until it is encapsulated. Setting
// the priority needs CAP_NET_ADMIN.
const TunnelPriority = 0x7ffc << 16

// LinkName describes the names of one kind of host link.
type LinkName struct {
	// Prefix is the fixed start of the link name. Digits is the number of hexadecimal digits that follow it.
	Prefix string
	Digits int
	// Hooks are the netfilter hooks ("forward", "input") at which a host firewall must accept the link's traffic.
	Hooks []string
}

// LinkNames lists the host links with names that the library chooses. Firewall advice and the
// files for network managers are derived from it.
func LinkNames() []LinkName {
	both, input := []string{"forward", "input"}, []string{"input"}
	return []LinkName{
		{DefaultBridge, 0, both},
		{BridgePrefix, 12, both},
		{TunnelPrefix, 12, both},
		{IngressLink, 0, both},
		{EncryptedIngressLink, 0, both},
		{WireGuardPrefix, 12, input},
		{ShimPrefix, 12, input},
		{DummyPrefix, 12, nil},
		{VethPrefix, 11, nil},
	}
}

// LinkPatterns are link names, or prefixes followed by "*".
type LinkPatterns []string

// FirewallLinks returns the link name patterns that a host firewall must accept at a hook, "forward" or "input".
// bridges lists the bridges in use, which may have user-chosen names.
func FirewallLinks(hook string, bridges ...string) (out LinkPatterns) {
	for _, n := range LinkNames() {
		switch {
		case !slices.Contains(n.Hooks, hook) || out.Match(n.Prefix):
		case n.Digits > 0:
			out = append(out, n.Prefix+"*")
		default:
			out = append(out, n.Prefix)
		}
	}
	for _, name := range slices.Sorted(slices.Values(bridges)) {
		if !out.Match(name) {
			out = append(out, name)
		}
	}
	return out
}

// Match reports whether a pattern matches the link.
func (p LinkPatterns) Match(link string) bool {
	return slices.ContainsFunc(p, func(pattern string) bool {
		prefix, wildcard := strings.CutSuffix(pattern, "*")
		return link == pattern || (wildcard && strings.HasPrefix(link, prefix))
	})
}

// NFTRules returns nft rules that accept traffic on the links in p. The keys parameter lists the nft selectors to match,
// "iifname" or "oifname". There is one rule per link and selector. The links are not combined in a set, because older
// versions of nft allow no wildcards in sets.
func (p LinkPatterns) NFTRules(keys ...string) (rules []string) {
	for _, link := range p {
		if strings.Contains(link, `"`) {
			continue // nft cannot escape a double quote in a link name
		}
		// Quote only user-chosen link names, which could be nft keywords. Our own name patterns stay unquoted, because
		// these rules are shown in log messages, which would escape the quotes.
		if !slices.Contains(FirewallLinks("input"), link) {
			link = `"` + link + `"`
		}
		for _, key := range keys {
			rules = append(rules, key+" "+link+" accept")
		}
	}
	return rules
}

// UnsavableLinks returns the rule's link names that would make a saved ruleset unloadable: nft has no escape for a
// double quote, and reads a final asterisk as a wildcard.
func (i Intent) UnsavableLinks() []string {
	return slices.DeleteFunc([]string{i.Link, i.From}, func(name string) bool { return !strings.Contains(name, `"`) && !strings.HasSuffix(name, "*") })
}
