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
	matchReset      = "-p tcp -m tcp --tcp-flags RST RST"
)

// matchService returns a match for packets of connections to published services, which our nftables ingress table has
// DNATed to a backend.
func matchService() string { return "-m mark --mark " + netstate.ServiceMarkText }

func policies() []netstate.Policy {
	return []netstate.Policy{netstate.Published, netstate.Opened, netstate.Everything, netstate.Nothing}
}

// policyChain returns the name of the chain that enforces the given inbound policy on packets that enter a bridge.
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

// filtering returns the static rules of the filter table. Only the packets of our links and services get past the gate.
// They first pass the rules that block traffic from leaving or entering a bridge, which also apply to established
// connections. Such connections are then accepted. Other packets go on to the bridges' inbound policies, and then to the
// rules that accept outbound traffic, which are needed because the host's FORWARD policy may be DROP.
func (o Options) filtering(f family) []rule {
	rules := []rule{
		to(tableFilter, chainOwn, matchService(), chainOperators).asGoto(),
		to(tableFilter, chainOperators, "", chainKeep),
		does(tableFilter, chainOperators, matchAnswers, "ACCEPT"),
		to(tableFilter, chainOperators, "", chainForward).asGoto(),
		// Our rule in DOCKER-USER jumps straight to this chain, which must therefore be complete by itself.
		to(tableFilter, chainForward, "", chainKeep),
		to(tableFilter, chainForward, matchInvalid, chainUnknown),
		to(tableFilter, chainForward, "", chainInbound),
		to(tableFilter, chainForward, "", chainOutbound),
		// Accept traffic to a published service whose backend is on another program's bridge. Traffic to our own
		// bridges does not get this far: the preceding jumps have accepted or dropped it.
		does(tableFilter, chainForward, matchService(), "ACCEPT"),
		does(tableFilter, chainConfined, "", "DROP"),
		// Drop RSTs that conntrack finds invalid, to keep the host from resetting containers' connections. The host
		// sends such an RST when an out-of-window segment for a container skips NAT and reaches the host's own TCP
		// stack.
		does(tableFilter, chainReset, matchReset+" "+matchInvalid, "DROP"),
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
