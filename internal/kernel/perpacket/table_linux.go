package perpacket

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"
)

// Find describes the first rule in the calling thread's namespace that may need to see every packet, or returns "" if there
// is none. It reads iptables-legacy and nftables, except for the nftables tables for which skip returns true.
func Find(skip func(table string) bool) (string, error) {
	tables, err := readNftables(skip)
	if err != nil {
		return "", fmt.Errorf("nftables: %w", err)
	}
	legacy, err := readLegacy()
	if err != nil {
		return "", fmt.Errorf("iptables-legacy: %w", err)
	}
	for _, t := range append(tables, legacy...) {
		if found := t.find(); found != "" {
			return found, nil
		}
	}
	return "", nil
}

// traffic is a bit set of the kinds of packet that the flow cache takes past the firewall.
type traffic uint8

const (
	plainSegments  traffic = 1 << iota // of established TCP connections, with the flag ACK alone
	pushedSegments                     // the same with PSH
	tunnelPackets                      // VXLAN, which conntrack does not track

	segments   = plainSegments | pushedSegments
	allTraffic = segments | tunnelPackets
)

// field is a packet field that rules can test. It holds the field's value for each kind of traffic, in the order of their
// constants.
type field struct {
	known  bool
	values [3]uint32
}

func fieldOf(plain, pushed, tunnel uint32) field {
	return field{true, [3]uint32{plain, pushed, tunnel}}
}

func protocols() field { return fieldOf(unix.IPPROTO_TCP, unix.IPPROTO_TCP, unix.IPPROTO_UDP) }

func tcpFlags() field {
	const ack, psh = 0x10, 0x08
	return fieldOf(ack, ack|psh, 0)
}

// Bits of a conntrack state (include/uapi/linux/netfilter/nf_conntrack_common.h).
const stateEstablished, stateUntracked = 1 << 1, 1 << 6

func states() field { return fieldOf(stateEstablished, stateEstablished, stateUntracked) }

// where returns the step for a rule that tests the field with the given predicate.
func (f field) where(holds func(value uint32) bool) step {
	s := step{effect: selects}
	for i, value := range f.values {
		if holds(value) {
			s.passes |= 1 << i
		}
	}
	if some := s.passes & segments; some != 0 && some != segments {
		return step{effect: varies, name: "TCP flags"}
	}
	return s
}

// effect classifies an expression, or an extension of iptables.
type effect int

const (
	unknown  effect = iota
	observes        // it only loads, counts or logs
	selects         // a match that is true for exactly step.passes
	matches         // a match with one result for all packets of a flow
	varies          // a match that may tell the packets of a flow apart
	acts            // a change that the cache repeats, or that is needed only once
	decides         // a final verdict
	returns
	jumps // to step.chain, or by a verdict map if that is empty
)

type step struct {
	effect      effect
	name, chain string
	passes      traffic
}

type rule struct {
	// place identifies the rule in its chain.
	place string
	steps []step
}

type chain struct {
	name string
	// hooked is set for a base chain.
	hooked bool
	// sees is the traffic that may enter the chain. For a NAT chain it is empty, because that gets only a connection's first
	// packet.
	sees  traffic
	rules []rule
}

type table struct {
	family, name string
	chains       []*chain
	byName       map[string]*chain
	// pending holds the chains that must be walked again, because more traffic has been found to enter them.
	pending []*chain
}

func (t *table) add(c *chain) {
	if t.byName == nil {
		t.byName = make(map[string]*chain)
	}
	t.chains, t.byName[c.name] = append(t.chains, c), c
}

func (t *table) find() string {
	for t.pending = slices.Clone(t.chains); len(t.pending) > 0; t.pending = t.pending[1:] {
		c := t.pending[0]
		left := c.sees
		for _, r := range c.rules {
			suspect, taken := t.walk(r, left)
			if suspect != "" {
				return fmt.Sprintf("table %q has a %s rule (%s, chain %q, %s)", t.name, suspect, t.family, c.name, r.place)
			}
			left &^= taken
		}
	}
	return ""
}

// walk evaluates a rule for the given traffic. It returns the name of an expression that may need to see every packet, if
// there is one, and the traffic that never continues to the next rule.
func (t *table) walk(r rule, in traffic) (suspect string, taken traffic) {
	varying, certain := "", true
	for _, s := range r.steps {
		switch s.effect {
		case unknown:
			return s.name, 0
		case selects:
			in &= s.passes
		case matches:
			certain = false
		case varies:
			varying, certain = s.name, false
		case acts, decides, returns, jumps:
			if in != 0 && varying != "" && !t.byName[s.chain].onlyLogs() {
				return varying, 0
			}
			if s.effect == jumps {
				t.enter(s.chain, in)
			} else if s.effect != acts && certain {
				taken = in
			}
		}
	}
	return "", taken
}

// enter records that traffic jumps to the named chain. A verdict map counts as a jump to every chain, because its elements
// can change without any change to the rules.
func (t *table) enter(name string, in traffic) {
	targets := t.chains
	if c := t.byName[name]; c != nil {
		targets = []*chain{c}
	}
	for _, c := range targets {
		if !c.hooked && in&^c.sees != 0 {
			c.sees |= in
			t.pending = append(t.pending, c)
		}
	}
}

// onlyLogs reports whether the chain exists and does nothing but log, so that a jump to it does not affect the packet.
func (c *chain) onlyLogs() bool {
	changes := func(s step) bool { return s.effect == acts || s.effect == decides || s.effect == jumps }
	return c != nil && !slices.ContainsFunc(c.rules, func(r rule) bool { return slices.ContainsFunc(r.steps, changes) })
}
