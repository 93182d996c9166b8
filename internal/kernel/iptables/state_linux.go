package iptables

import (
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/netstate"
)

// state describes our chains and rules of one family in the kernel.
type state struct {
	// whole is set if all our chains and static rules exist. Without them, none of our other rules has any effect.
	whole bool
	// present is the set of firewall intents that are fully installed, with all their iptables rules for this IP family.
	present map[entry]bool
	// claims tracks exclusive resources, such as host ports. It maps each resource to the firewall intent that uses it,
	// and to the number of networks or endpoints that have installed that intent.
	claims map[netstate.Intent]claimed
	// broken maps each partly installed firewall intent to its leftover iptables rules, which must be deleted.
	broken map[entry][]line
	// jumps are the rules in other chains that jump to ours.
	jumps []line
	// chains is the set of our chains that exist in the kernel.
	chains map[chainID]bool
	// operators is set if the DOCKER-USER chain exists, and dockerJumps if another program sends all forwarded packets there.
	operators, dockerJumps bool
}

type claimed struct {
	intent netstate.Intent
	owners int
}

func newState() *state {
	return &state{
		present: make(map[entry]bool), claims: make(map[netstate.Intent]claimed), broken: make(map[entry][]line),
		chains: make(map[chainID]bool),
	}
}

// put records that all iptables rules of a firewall intent are installed.
func (s *state) put(e entry) {
	if s.present[e] {
		return
	}
	s.present[e] = true
	if key, ok := claim(e.intent); ok {
		s.claims[key] = claimed{e.intent, s.claims[key].owners + 1}
	}
}

// drop records that an entry's rules were deleted.
func (s *state) drop(e entry) {
	delete(s.broken, e)
	if !s.present[e] {
		return
	}
	delete(s.present, e)
	key, ok := claim(e.intent)
	if !ok {
		return
	}
	if c := s.claims[key]; c.owners > 1 {
		s.claims[key] = claimed{c.intent, c.owners - 1}
	} else {
		delete(s.claims, key)
	}
}

// confirm finds the firewall intents that need rules in both IP families, but are installed only in the family f. It
// moves those intents to s.broken, so that their rules get deleted. The inForce parameter is the set of intents that are
// installed in every family that they need.
func (s *state) confirm(inForce map[entry]bool, f family, prefix string) {
	for _, e := range slices.Collect(maps.Keys(s.present)) {
		if !inForce[e] {
			s.drop(e)
			s.broken[e] = f.lines(e, prefix)
		}
	}
}

// lines returns the iptables rules that implement a firewall intent, in the form needed to delete them.
func (f family) lines(e entry, prefix string) []line {
	var out []line
	for _, r := range f.rules(e.intent) {
		out = append(out, line{table: r.table, chain: r.where(prefix), target: r.goal(prefix), spec: r.text(prefix, e.comment())})
	}
	return out
}

// read extracts our chains and rules from iptables-save output.
func (o Options) read(f family, text string) *state {
	s, prefix, static := newState(), o.prefix(), o.staticComment(f)
	chains, lines := parseSave(text)
	for p := range chains {
		if strings.HasPrefix(p.chain, prefix) {
			s.chains[p] = true
		}
	}
	s.operators = chains[chainID{tableFilter, chainUser}]
	s.dockerJumps = slices.ContainsFunc(lines, line.isDockersJump)
	fixed := make(map[chainID][]string)
	found := make(map[entry][]line)
	for _, l := range lines {
		inside := strings.HasPrefix(l.chain, prefix)
		if !inside && (strings.HasPrefix(l.target, prefix) || strings.HasPrefix(l.comment, o.staticMark())) {
			s.jumps = append(s.jumps, l)
		}
		if l.comment == static {
			p := chainID{l.table, l.chain}
			fixed[p] = append(fixed[p], l.target)
		} else if e, ok := parseComment(l.comment); ok && inside {
			found[e] = append(found[e], l)
		}
	}
	s.whole = o.whole(f, s, fixed)
	for e, rules := range found {
		if s.whole && f.complete(e, rules, prefix) {
			s.put(e)
		} else {
			s.broken[e] = rules
		}
	}
	return s
}

// whole reports whether all our chains exist, and our static rules are complete and in order. The "fixed" parameter
// maps each chain to the targets of the static rules that the kernel has in it.
func (o Options) whole(f family, s *state, fixed map[chainID][]string) bool {
	prefix := o.prefix()
	want := make(map[chainID][]string)
	add := func(r rule) {
		p := chainID{r.table, r.where(prefix)}
		want[p] = append(want[p], r.goal(prefix))
	}
	for _, table := range f.tables() {
		for _, chain := range f.chains(table) {
			if !s.chains[chainID{table, prefix + chain}] {
				return false
			}
		}
		for _, r := range f.jumps(table) {
			add(r)
		}
	}
	for _, r := range o.staticBeside(f, s.operators) {
		add(r)
	}
	if len(want) != len(fixed) {
		return false
	}
	for p, targets := range want {
		if !slices.Equal(fixed[p], targets) {
			return false
		}
	}
	return true
}

// complete reports whether the given iptables-save lines are exactly the rules that implement the firewall intent e.
// Rules are compared by table, chain and target.
func (f family) complete(e entry, lines []line, prefix string) bool {
	if !f.concerns(e.intent) {
		return false
	}
	order := func(a, b line) int {
		return strings.Compare(a.table+" "+a.chain+" "+a.target, b.table+" "+b.chain+" "+b.target)
	}
	return slices.EqualFunc(slices.SortedFunc(slices.Values(f.lines(e, prefix)), order), slices.SortedFunc(slices.Values(lines), order),
		func(a, b line) bool { return order(a, b) == 0 })
}
