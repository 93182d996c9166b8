package iptables

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// This file takes over rules that another release, or other options, gave another layout. Leaving them to a repair would
// leave containers unfiltered and ports closed, because a repair restores one network or endpoint at a time.

// convert returns the iptables-restore script that gives our rules the current layout, or "" if they have it or there are
// none. Each table changes in one transaction. Every intent is kept, and so is the order of our rules among those of other
// programs, on which it depends whether a packet is dropped.
func (o Options) convert(f family, saved string) string {
	_, lines := parseSave(saved)
	s := newScript(o, f)
	if !slices.ContainsFunc(lines, func(l line) bool { return o.isStatic(l) && l.comment != s.static }) {
		return ""
	}

	st := o.read(f, saved)
	entries := slices.Concat(slices.Collect(maps.Keys(st.broken)), slices.Collect(maps.Keys(st.present)))
	slices.SortFunc(entries, entry.compare)

	// The rules that depend on Docker's stay in force until KeepLead updates them.
	delete(st.chains, chainID{tableFilter, s.prefix + chainLead})
	delete(st.chains, chainID{tableFilter, s.prefix + chainShortcut})
	st.jumps = slices.DeleteFunc(st.jumps, func(l line) bool { return !o.isStatic(l) })

	s.opens = true
	s.buildChains(st)
	for _, table := range f.tables() {
		for _, r := range f.jumps(table) {
			if position := o.jumpPosition(lines, chainID{table, r.chain}); position > 0 {
				s.add(table, "-I", r.chain, strconv.Itoa(position)+strings.TrimPrefix(r.text(s.prefix, s.static), r.chain))
			} else {
				s.put(r, s.static)
			}
		}
	}

	for _, e := range entries {
		if f.concerns(e.intent) && e.check() == nil {
			for _, r := range f.rules(e.intent) {
				s.put(r, e.comment())
			}
		}
	}
	return s.String()
}

// isStatic reports whether a rule is one of our static rules, of whichever layout.
func (o Options) isStatic(l line) bool {
	return strings.HasPrefix(l.comment, o.staticMark()) && l.comment != o.leadComment() && l.comment != o.onceComment()
}

// jumpPosition returns the number, counted from 1, that our last static jump in a built-in chain would have without our
// other static jumps. It returns 0 if there is no such jump.
func (o Options) jumpPosition(lines []line, builtin chainID) (position int) {
	others := 0
	for _, l := range lines {
		switch {
		case chainID{l.table, l.chain} != builtin:
		case o.isStatic(l):
			position = others + 1
		default:
			others++
		}
	}
	return position
}
