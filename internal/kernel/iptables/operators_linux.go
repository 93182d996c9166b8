package iptables

import (
	"slices"
	"strings"
)

// This file has a packet pass DOCKER-USER once, although both Docker and we jump there. Twice would halve a rate limit.
//
// We cannot rely on Docker's jump, because dockerd deletes it and inserts it again whenever it starts. So our own jump
// stays, but beside Docker's it takes only the packets that our forward chains then accept or drop, which never get to
// a later jump. If Docker's jump comes before ours, those packets take a shortcut around it. Whenever these rules are
// out of date, a packet of our links passes the chain twice, and never not at all.

// chainShortcut holds that shortcut. It exists only while it is needed, and is not part of the layout.
const chainShortcut = "SHORTCUT"

// onceComment returns the iptables comment of the rules that depend on Docker's jump.
func (o Options) onceComment() string { return o.staticMark() + "once" }

// isDockersJump reports whether a rule is another program's jump from FORWARD to DOCKER-USER, for all packets.
func (l line) isDockersJump() bool {
	return l.table == tableFilter && l.spec == builtinForward+" -j "+chainUser
}

// staticBeside returns the fixed rules of our chains. If operators is true, they begin with the jump to DOCKER-USER.
func (o Options) staticBeside(f family, operators bool) []rule {
	if !operators {
		return o.static(f)
	}
	return append([]rule{does(tableFilter, chainOperators, "", chainUser)}, o.static(f)...)
}

// selectAll returns the rule that sends all other forwarded packets through DOCKER-USER too, if no other program does.
func selectAll() rule { return does(tableFilter, chainOwn, "", chainUser) }

// dockerLinks returns the links that Docker's filter rules name, including the bridges of its internal networks.
func dockerLinks(lines []line) (links []string) {
	for _, l := range lines {
		if l.table == tableFilter && (dockerChain(l.chain) || dockerChain(l.target)) {
			for _, match := range ruleLink().FindAllStringSubmatch(l.spec, -1) {
				links = append(links, match[1])
			}
		}
	}
	slices.Sort(links)
	return slices.Compact(links)
}

// shortcutRules returns the rules of chainShortcut. Packets from or to Docker's bridges stay out of it, so that Docker's
// isolation still comes first. The first rule covers a bridge that Docker creates while nobody updates the chain.
func shortcutRules(dockerLinks []string) []rule {
	rules := []rule{does(tableFilter, chainShortcut, "-i br-+ -o br-+", "RETURN")}
	for _, link := range dockerLinks {
		rules = append(rules, does(tableFilter, chainShortcut, "-i "+link, "RETURN"), does(tableFilter, chainShortcut, "-o "+link, "RETURN"))
	}
	return append(rules, to(tableFilter, chainShortcut, "", chainOwn))
}

// needsShortcut reports whether a shortcut before the given rules of FORWARD would skip Docker's jump on the way to ours,
// and no rule that is neither Docker's nor ours.
func (o Options) needsShortcut(forward []line, dockerLinks []string) bool {
	end := slices.IndexFunc(forward, func(l line) bool { return l.target == o.prefix()+chainOwn })
	skipped := forward[:max(end, 0)]

	isForeign := func(l line) bool {
		isDockersLink := func(link string) bool { return slices.Contains(dockerLinks, link) }
		isInline := ruleForwards().MatchString(l.spec) && (isDockersLink(l.linkAfter("-i")) || isDockersLink(l.linkAfter("-o"))) // before Docker 28
		return !l.isDockersJump() && !dockerChain(l.target) && !isInline && !strings.HasPrefix(l.comment, o.staticMark())
	}
	return slices.ContainsFunc(skipped, line.isDockersJump) && !slices.ContainsFunc(skipped, isForeign)
}

// setSelectAll adds or deletes the rule of selectAll, unless it is as wanted.
func (s *script) setSelectAll(isWanted, exists bool) {
	switch comment := s.options.onceComment(); {
	case !isWanted && exists:
		s.add(tableFilter, "-D", selectAll().text(s.prefix, comment))
	case isWanted && !exists:
		s.put(selectAll(), comment)
	}
}

// passOnce adds the commands that update the rules which depend on Docker's jump to DOCKER-USER.
func (s *script) passOnce(chains map[chainID]bool, lines []line) {
	comment := s.options.onceComment()
	in := func(chain string) []line {
		return slices.DeleteFunc(slices.Clone(lines), func(l line) bool { return l.table != tableFilter || l.chain != chain })
	}
	isOnce := func(l line) bool { return l.comment == comment }
	forward := in(builtinForward)

	if chains[chainID{tableFilter, s.prefix + chainOwn}] {
		lacksJump := chains[chainID{tableFilter, chainUser}] && !slices.ContainsFunc(forward, line.isDockersJump)
		s.setSelectAll(lacksJump, slices.ContainsFunc(in(s.prefix+chainOwn), isOnce))
	}

	links := dockerLinks(lines)
	rules, shortcut := shortcutRules(links), chainID{tableFilter, s.prefix + chainShortcut}
	isCurrent := slices.EqualFunc(rules, in(shortcut.chain), func(r rule, l line) bool { return r.text(s.prefix, comment) == l.spec })
	at := slices.IndexFunc(forward, isOnce)
	staysInPlace := at >= 0 && s.options.needsShortcut(forward[at:], links) && !slices.ContainsFunc(forward[:at], line.isDockersJump)
	isNeeded := staysInPlace || s.options.needsShortcut(forward, links)
	if (staysInPlace && isCurrent) || (!isNeeded && !chains[shortcut]) {
		return
	}

	s.empty(shortcut)
	for _, l := range forward {
		if isOnce(l) && !staysInPlace {
			s.add(tableFilter, "-D", l.spec)
		}
	}
	if !isNeeded {
		s.add(tableFilter, "-X", shortcut.chain)
		return
	}
	for _, r := range rules {
		s.put(r, comment)
	}
	if !staysInPlace {
		s.put(to(tableFilter, builtinForward, "", chainShortcut).first(), comment)
	}
}
