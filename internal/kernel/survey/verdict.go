package survey

import (
	"slices"

	"github.com/docker/libnetwork/internal/netstate"
)

// Packet is what a chain is evaluated for. Rules that test anything else may or may not match.
type Packet struct {
	// In and Out are link names.
	In, Out  string
	IPv6     bool
	Protocol netstate.Protocol
	// Reply is true for a packet of an established connection, and false for its first one.
	Reply bool
	// Port is the destination port; zero if it is not known.
	Port uint16
	// Local says that the packet is for an address of the host, without NAT.
	Local bool
}

// Verdict is the set of things that a chain may do with a packet.
type Verdict uint8

// Verdicts of a base chain.
const (
	Accepted Verdict = 1 << iota
	Dropped
	returned
	// Undecided means that the packet is dropped unless a rule that cannot be evaluated accepts it.
	Undecided = Accepted | Dropped
)

// match is the result of a condition. That of several conditions is their minimum.
type match uint8

const (
	never match = iota
	perhaps
	always
)

func matchIf(ok bool) match {
	if ok {
		return always
	}
	return never
}

// rule is a rule of nftables or iptables.
type rule struct {
	conditions []func(Packet) match
	// verdict applies when the chain in jump, if any, returns. Zero continues with the next rule.
	verdict Verdict
	jump    string
	handle  uint64
}

func (r *rule) when(condition func(Packet) match) { r.conditions = append(r.conditions, condition) }

func unknown(Packet) match { return perhaps }

// toPorts matches destination ports in one of the inclusive ranges, or outside of all.
func toPorts(negated bool, ranges ...netstate.PortRange) func(Packet) match {
	return func(p Packet) match {
		if p.Port == 0 {
			return perhaps
		}
		return matchIf(slices.ContainsFunc(ranges, func(r netstate.PortRange) bool { return r.Contains(p.Port) }) != negated)
	}
}

// toLocal is "--dst-type" of iptables; local says whether the types include LOCAL.
func toLocal(local bool) func(Packet) match {
	return func(p Packet) match {
		if !p.Local {
			return perhaps
		}
		return matchIf(local)
	}
}

// ruleset holds the chains of one table, by name.
type ruleset map[string][]rule

// Verdict evaluates the chain. A rule that drops selected addresses or ports is taken not to match.
func (c Chain) Verdict(p Packet) Verdict {
	v := c.rules.evaluate(c.Name, p, make(map[string]Verdict))
	if v&returned != 0 {
		v = v&^returned | c.policy
	}
	return v
}

func (s ruleset) evaluate(chain string, p Packet, seen map[string]Verdict) (out Verdict) {
	if v, ok := seen[chain]; ok {
		return v
	}
	seen[chain] = returned // ends a loop
	defer func() { seen[chain] = out }()
	for _, r := range s[chain] {
		v, final := s.apply(r, p, seen)
		if out |= v; final {
			return out
		}
	}
	return out | returned
}

// apply returns what a rule may do with the packet. Final means that no later rule sees it.
func (s ruleset) apply(r rule, p Packet, seen map[string]Verdict) (v Verdict, final bool) {
	m := always
	for _, condition := range r.conditions {
		m = min(m, condition(p))
	}
	if m == never {
		return 0, false
	}
	v = returned
	if r.jump != "" {
		v = s.evaluate(r.jump, p, seen)
	}
	final = v&returned == 0 || r.verdict != 0
	if v&returned != 0 {
		v = v&^returned | r.verdict
	}
	if m == perhaps {
		return v &^ Dropped, false
	}
	return v, final
}

// Beside reports whether the chain's table has another chain of that name in use.
func (c Chain) Beside(name string) bool {
	_, has := c.rules[name]
	return has
}

// Handle returns the nftables handle of the rule at an index.
func (c Chain) Handle(index int) uint64 { return c.rules[c.Name][index].handle }

// Blocker returns the index of the first rule that drops the packet, or -1 if that is left to the policy.
func (c Chain) Blocker(p Packet) int {
	for i, r := range c.rules[c.Name] {
		if v, _ := c.rules.apply(r, p, make(map[string]Verdict)); v&Dropped != 0 || v == returned {
			return i
		}
	}
	return -1
}

// setRules completes a base chain.
func (c *Chain) setRules(rules ruleset, policyDrops bool) {
	c.rules, c.policy = rules, Accepted
	if policyDrops {
		c.policy = Dropped
	}
}
