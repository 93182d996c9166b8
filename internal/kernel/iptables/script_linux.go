package iptables

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/netstate"
)

// rewriteFrom is the number of deletions in one chain at which the chain is rewritten instead. Each single deletion
// searches the chain linearly.
const rewriteFrom = 32

// script builds the iptables-restore input for one family.
type script struct {
	options Options
	family  family
	// prefix is the prefix of our chain names, and static is the comment on our static rules.
	prefix, static string
	tables         map[string]*strings.Builder
	// opens is true if the script adds rules, which decides the order of its tables. A script that adds rules writes the
	// tables that drop packets before the nat table, which publishes ports. A script that only removes rules writes the
	// nat table first.
	opens bool
}

func newScript(o Options, f family) *script {
	return &script{options: o, family: f, prefix: o.prefix(), static: o.staticComment(f), tables: make(map[string]*strings.Builder)}
}

func (s *script) add(table string, words ...string) {
	if s.tables[table] == nil {
		s.tables[table] = new(strings.Builder)
	}
	s.tables[table].WriteString(strings.Join(words, " ") + "\n")
}

// String returns the script's text, which is empty if there is nothing to do.
func (s *script) String() string {
	tables := s.family.tables()
	if !s.opens {
		slices.Reverse(tables)
	}
	var b strings.Builder
	for _, table := range tables {
		if lines := s.tables[table]; lines != nil {
			b.WriteString("*" + table + "\n" + lines.String() + "COMMIT\n")
		}
	}
	return b.String()
}

// put adds a rule.
func (s *script) put(r rule, comment string) {
	command := "-A"
	if r.front {
		command = "-I"
	}
	s.add(r.table, command, r.text(s.prefix, comment))
}

// empty creates a chain, or flushes it if it exists.
func (s *script) empty(p chainID) { s.add(p.table, ":"+p.chain, "- [0:0]") }

// want is a request to add or remove one high-level firewall rule (an intent and its owner).
type want struct {
	entry
	verb netstate.Verb
}

// plan writes the iptables commands for the requested additions and removals of firewall intents, and updates the cached
// state st. If an intent is only partly installed, plan deletes its leftover iptables rules. If that intent is also
// being added, plan then writes all its rules again.
func (s *script) plan(st *state, wants []want) {
	gone, come := slices.SortedFunc(maps.Keys(st.broken), entry.compare), []entry(nil)
	for _, w := range wants {
		switch here := st.present[w.entry]; {
		case w.verb == netstate.Add && !here:
			come = append(come, w.entry)
		case w.verb == netstate.Remove && here:
			gone = append(gone, w.entry)
		}
	}
	s.opens = len(come) > 0
	switch {
	case s.opens && !st.whole:
		s.build(st)
	case !s.opens && len(gone) == len(st.present)+len(st.broken):
		s.clear(st, nil)
	default:
		s.remove(st, gone)
	}
	for _, e := range come {
		for _, r := range s.family.rules(e.intent) {
			s.put(r, e.comment())
		}
		st.put(e)
	}
}

// clear writes the commands that remove all our rules and chains. The chains in the "keep" set are not deleted: they
// are left empty, and are created if missing.
func (s *script) clear(st *state, keep map[chainID]bool) {
	var all []chainID
	for p := range st.chains {
		all = append(all, p)
	}
	for p := range keep {
		if !st.chains[p] {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b chainID) int {
		return cmp.Or(strings.Compare(a.table, b.table), strings.Compare(a.chain, b.chain))
	})
	for _, p := range all {
		s.empty(p)
	}
	for _, l := range st.jumps {
		s.add(l.table, "-D", l.spec)
	}
	for _, p := range all {
		if !keep[p] {
			s.add(p.table, "-X", p.chain)
		}
	}
	operators, dockerJumps := st.operators, st.dockerJumps
	*st = *newState()
	st.operators, st.dockerJumps = operators, dockerJumps
}

// build creates all our chains with their static rules, and the jumps to them.
func (s *script) build(st *state) {
	s.buildChains(st)
	for _, table := range s.family.tables() {
		for _, r := range slices.Backward(s.family.jumps(table)) {
			s.put(r, s.static)
			st.jumps = append(st.jumps, line{table: table, spec: r.text(s.prefix, s.static)})
		}
	}
}

// buildChains replaces all that st lists by our chains with their static rules.
func (s *script) buildChains(st *state) {
	chains := make(map[chainID]bool)
	for _, table := range s.family.tables() {
		for _, chain := range s.family.chains(table) {
			chains[chainID{table, s.prefix + chain}] = true
		}
	}
	s.clear(st, chains)
	st.chains, st.whole = chains, true
	for _, r := range s.options.staticBeside(s.family, st.operators) {
		s.put(r, s.static)
	}
	if st.operators && !st.dockerJumps {
		s.put(selectAll(), s.options.onceComment())
	}
}

// remove writes the commands that delete the iptables rules of the given firewall intents. For a fully installed intent,
// remove regenerates the text of the rules. For a partly installed intent, it uses the text that iptables-save printed.
func (s *script) remove(st *state, gone []entry) {
	var order []chainID
	specs := make(map[chainID][]string)
	take := func(p chainID, spec string) {
		if specs[p] == nil {
			order = append(order, p)
		}
		specs[p] = append(specs[p], spec)
	}
	for _, e := range gone {
		lines := st.broken[e]
		if st.present[e] {
			lines = s.family.lines(e, s.prefix)
		}
		for _, l := range lines {
			take(chainID{l.table, l.chain}, l.spec)
		}
		st.drop(e)
	}
	for _, p := range order {
		if len(specs[p]) >= rewriteFrom {
			s.rewrite(p, st)
			continue
		}
		for _, spec := range specs[p] {
			s.add(p.table, "-D", spec)
		}
	}
}

// rewrite writes the commands that flush a chain and refill it, with the static rules and the rules of every firewall
// intent that is still installed.
func (s *script) rewrite(p chainID, st *state) {
	s.empty(p)
	put := func(r rule, comment string) {
		if r.table == p.table && r.where(s.prefix) == p.chain {
			s.put(r, comment)
		}
	}
	for _, r := range s.options.staticBeside(s.family, st.operators) {
		put(r, s.static)
	}
	if st.operators && !st.dockerJumps {
		put(selectAll(), s.options.onceComment())
	}
	for _, e := range slices.SortedFunc(maps.Keys(st.present), entry.compare) {
		for _, r := range s.family.rules(e.intent) {
			put(r, e.comment())
		}
	}
}
