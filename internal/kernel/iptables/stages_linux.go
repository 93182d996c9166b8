package iptables

import (
	"fmt"

	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// matchTranslated matches packets of connections to published ports.
	matchTranslated = "-m conntrack --ctstate DNAT"
	matchAnswers    = "-m conntrack --ctstate RELATED,ESTABLISHED"
	matchInvalid    = "-m conntrack --ctstate INVALID"
)

// matchService matches packets of connections that the ingress table has translated to a backend.
func matchService() string { return "-m mark --mark " + netstate.ServiceMarkText }

func policies() []netstate.Policy {
	return []netstate.Policy{netstate.Published, netstate.Opened, netstate.Everything, netstate.Nothing}
}

// policyChain returns the chain that filters packets to bridges with that inbound policy.
func policyChain(policy netstate.Policy) string {
	switch policy {
	case netstate.Published:
		return "IN-PUB"
	case netstate.Opened:
		return "IN-OPEN"
	case netstate.Everything:
		return "IN-ALL"
	default:
		return "IN-NONE"
	}
}

// filtering returns the static rules of the filter table. Forwarded packets first pass confinement, which also covers
// replies, then the inbound policies, then the outbound accept. Packets that involve none of our bridges fall through.
// Outbound packets are accepted explicitly, because the host's policy for other traffic may be DROP.
func (o Options) filtering(f family) []rule {
	rules := []rule{
		to(tableFilter, chainForward, "", chainKeep),
		to(tableFilter, chainForward, matchInvalid, chainUnknown),
		to(tableFilter, chainForward, "", chainInbound),
		to(tableFilter, chainForward, "", chainOutbound),
		// Only service traffic to another program's bridge gets this far.
		does(tableFilter, chainForward, matchService(), "ACCEPT"),
		does(tableFilter, chainConfined, "", "DROP"),
		// An out-of-window segment is not NATed. The host receives it, finds no such connection, and would send a reset
		// that ends the container's.
		does(tableFilter, chainReset, "-p tcp -m tcp --tcp-flags RST RST "+matchInvalid, "DROP"),
	}
	for _, p := range policies() {
		rules = append(rules, o.policy(f, p)...)
	}
	return rules
}

// policy returns the rules of an inbound policy's chain. Packets that none of them accepts are dropped.
func (o Options) policy(f family, p netstate.Policy) []rule {
	chain := policyChain(p)
	var rules []rule
	accept := func(match string) { rules = append(rules, does(tableFilter, chain, match, "ACCEPT")) }
	if p != netstate.Nothing {
		accept(matchAnswers)
		if o.AcceptMask != 0 {
			accept(fmt.Sprintf("-m mark --mark %#x/%#x", o.AcceptMark&o.AcceptMask, o.AcceptMask))
		}
	}
	switch p {
	case netstate.Published:
		accept(matchTranslated)
	case netstate.Opened:
		accept("-p " + f.ping)
		rules = append(rules, to(tableFilter, chain, "", chainOpen))
	case netstate.Everything:
		accept("")
		return rules
	}
	return append(rules, to(tableFilter, chain, "", chainAllow), does(tableFilter, chain, "", "DROP"))
}
