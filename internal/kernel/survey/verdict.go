package survey

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/netstate"
)

// Packet describes the packet that a chain is evaluated for. A rule that tests a property which Packet does not
// describe counts as a possible match.
type Packet struct {
	// In and Out are the names of the links on which the packet arrives and leaves.
	In, Out  string
	IPv6     bool
	Protocol netstate.Protocol
	// Reply is true for a packet of an established connection, and false for the first packet of a new connection.
	Reply bool
	// Port is the destination port; zero if it is not known.
	Port uint16
	// Local is true if the packet's destination is one of the host's own addresses and is not translated by NAT.
	Local bool
	// Source and Destination are zero if they are not known.
	Source, Destination netip.Addr

	// The remaining fields are used only by [Chain.Trace].

	// Translated is set if the connection was DNATed, and Service if the packet has netstate.ServiceMark.
	Translated, Service bool
	// Managed is true if the packet enters or leaves through one of our links. Our own iptables chain accepts such a
	// packet.
	Managed bool

	traced bool
}

// Verdict is a bit set of the possible outcomes for a packet in a chain.
type Verdict uint8

// Verdicts of a base chain.
const (
	Accepted Verdict = 1 << iota
	Dropped
	// Diverted means that the chain translates the destination, or hands the packet to a program. Only Trace reports it.
	Diverted
	returned
	// Undecided means that the outcome depends on a rule that this package cannot evaluate.
	Undecided = Accepted | Dropped
)

// match says whether a packet meets a condition: never, perhaps or always. The logical AND of several results is their
// minimum.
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
	// verdict is the rule's outcome; zero means that evaluation continues with the next rule. If the rule jumps to a
	// chain, the verdict applies once that chain returns.
	verdict Verdict
	jump    string
	handle  uint64
}

func (r *rule) when(condition func(Packet) match) { r.conditions = append(r.conditions, condition) }

func unknown(Packet) match { return perhaps }

// toPorts returns a condition that matches destination ports in one of the inclusive ranges or, if negated, in none of
// them.
func toPorts(negated bool, ranges ...netstate.PortRange) func(Packet) match {
	return func(p Packet) match {
		if p.Port == 0 {
			return perhaps
		}
		return matchIf(slices.ContainsFunc(ranges, func(r netstate.PortRange) bool { return r.Contains(p.Port) }) != negated)
	}
}

// toTypes returns the condition for the iptables option --dst-type. The "local" parameter says whether the option
// matches the host's own addresses. The "unicast" parameter says whether it matches other unicast addresses.
func toTypes(local, unicast bool) func(Packet) match {
	return func(p Packet) match {
		switch {
		case p.Local:
			return matchIf(local)
		case p.remoteUnicast():
			return matchIf(unicast)
		}
		return perhaps
	}
}

func (p Packet) remoteUnicast() bool { return p.traced && !p.Local && p.Destination.IsGlobalUnicast() }

// Bits of conntrack states (XT_CONNTRACK_STATE_ in xt_conntrack.h).
const stateEstablished, stateNew, stateSNAT, stateDNAT = 1 << 1, 1 << 3, 1 << 6, 1 << 7

// state returns the bit for the packet's conntrack state, new or established. nftables and iptables use the same bits.
func (p Packet) state() uint32 {
	if p.Reply {
		return stateEstablished
	}
	return stateNew
}

// inStates returns a condition that evaluates the iptables match "--ctstate" for a packet.
func inStates(negated bool, mask uint32) func(Packet) match {
	return func(p Packet) match {
		switch {
		case mask&p.state() != 0, mask&stateDNAT != 0 && p.Translated:
			return matchIf(!negated)
		case mask&stateSNAT != 0, mask&stateDNAT != 0 && !p.traced:
			return perhaps
		}
		return matchIf(negated)
	}
}

// serviceMark returns the packet's mark, masked with netstate.ServiceMark. The mark's other bits are unknown, because
// any program may set them.
func (p Packet) serviceMark() uint32 {
	if p.Service {
		return netstate.ServiceMark
	}
	return 0
}

// hasMark returns a condition that evaluates the iptables match "--mark" for a packet.
func hasMark(negated bool, value, mask uint32) func(Packet) match {
	return func(p Packet) match {
		if !p.traced || mask != netstate.ServiceMark {
			return perhaps
		}
		return matchIf((p.serviceMark() == value) != negated)
	}
}

// impossible is a condition that no ordinary packet meets, such as having an IPv6 routing header.
func impossible(Packet) match { return never }

// targetVerdict returns the verdict of an iptables target. It returns zero for a jump to a chain, and for a target such
// as LOG that does not decide the packet's fate.
func targetVerdict(target string) Verdict {
	return map[string]Verdict{
		"ACCEPT": Accepted, "DROP": Dropped, "REJECT": Dropped, "RETURN": returned,
		"DNAT": Diverted, "REDIRECT": Diverted, "NETMAP": Diverted, "TPROXY": Diverted, "NFQUEUE": Diverted,
	}[target]
}

// ruleset holds the chains of one table, by name.
type ruleset map[string][]rule

// Verdict returns the chain's possible verdicts for typical traffic like p. Unlike [Chain.Trace], it assumes that a
// rule which drops only particular addresses or ports does not match.
func (c Chain) Verdict(p Packet) Verdict { return c.evaluation(p).run(c) }

// Trace evaluates the chain for one packet, and returns every possible outcome. The string result names the chain of
// the last rule that may drop or divert the packet, or the base chain itself if there is no such rule.
func (c Chain) Trace(p Packet) (v Verdict, by string) {
	p.traced = true
	e := c.evaluation(p)
	v = e.run(c)
	return v, e.by
}

// MayDrop reports whether the chain can drop packets, either by a rule or by its policy.
func (c Chain) MayDrop() bool {
	for _, rules := range c.rules {
		if slices.ContainsFunc(rules, func(r rule) bool { return r.verdict == Dropped }) {
			return true
		}
	}
	return c.policy == Dropped
}

// evaluation traces one packet through the chains of a table.
type evaluation struct {
	rules  ruleset
	packet Packet
	seen   map[string]Verdict
	by     string
}

func (c Chain) evaluation(p Packet) *evaluation {
	return &evaluation{rules: c.rules, packet: p, seen: make(map[string]Verdict), by: c.Name}
}

func (e *evaluation) run(c Chain) Verdict {
	v := e.chain(c.Name)
	if v&returned != 0 {
		v = v&^returned | c.policy
	}
	return v
}

// userChain is the iptables chain for operators' own rules.
const userChain = "DOCKER-USER"

// ownChains is the name prefix of our iptables chains. ownForward is the suffix of the one that decides on forwarded packets,
// and ownGate that of the one which leads them there by way of DOCKER-USER.
const ownChains, ownForward, ownGate = "LN-", ".FWD", ".OWN"

// ownChain returns the outcomes of one of our iptables chains for a traced packet. It does not read the chain's rules, because
// the caller evaluates them from the configuration.
func (e *evaluation) ownChain(name string) Verdict {
	v := returned
	switch {
	case strings.HasSuffix(name, ownGate):
		v = e.chain(userChain)
	case !strings.HasSuffix(name, ownForward):
		return returned
	}

	if v&returned != 0 && (e.packet.Managed || e.packet.Service) {
		return v&^returned | Accepted
	}
	return v
}

func (e *evaluation) chain(name string) (out Verdict) {
	if e.packet.traced && strings.HasPrefix(name, ownChains) {
		return e.ownChain(name)
	}
	if v, ok := e.seen[name]; ok {
		return v
	}
	e.seen[name] = returned // a provisional result, so that a cycle of jumps ends
	defer func() { e.seen[name] = out }()
	for _, r := range e.rules[name] {
		v, final := e.apply(name, r)
		out |= v
		if final {
			return out
		}
	}
	return out | returned
}

// apply returns the possible outcomes of one rule for the packet. It also reports whether the rule certainly ends the
// evaluation, in which case no later rule sees the packet.
func (e *evaluation) apply(chain string, r rule) (v Verdict, final bool) {
	m := always
	for _, condition := range r.conditions {
		m = min(m, condition(e.packet))
	}
	if m == never || (r.verdict == Diverted && !e.packet.traced) {
		return 0, false
	}
	v = returned
	if r.jump != "" {
		v = e.chain(r.jump)
	}
	if r.verdict&(Dropped|Diverted) != 0 {
		e.by = chain
	}
	final = v&returned == 0 || r.verdict != 0
	if v&returned != 0 {
		v = v&^returned | r.verdict
	}
	if m == perhaps && !e.packet.traced {
		v &^= Dropped
	}
	return v, final && m == always
}

// Beside reports whether a chain with the given name is among the chains that were read from the same table as c.
func (c Chain) Beside(name string) bool {
	_, has := c.rules[name]
	return has
}

// Handle returns the nftables handle of the rule at an index.
func (c Chain) Handle(index int) uint64 { return c.rules[c.Name][index].handle }

// Blocker returns the index of the first rule in the chain that may block the packet, or -1 if there is none. Such a
// rule either may drop the packet, or has a RETURN verdict that leaves the packet to the chain's policy.
func (c Chain) Blocker(p Packet) int {
	for i, r := range c.rules[c.Name] {
		if v, _ := c.evaluation(p).apply(c.Name, r); v&Dropped != 0 || v == returned {
			return i
		}
	}
	return -1
}

// setRules sets a base chain's rules and policy.
func (c *Chain) setRules(rules ruleset, policyDrops bool) {
	c.rules, c.policy = rules, Accepted
	if policyDrops {
		c.policy = Dropped
	}
}
