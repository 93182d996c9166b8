package iptables

import (
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file keeps our inbound policies effective next to Docker. Docker inserts rules at the top of FORWARD that accept
// all traffic from Docker's bridges, even traffic to our bridges. If those rules precede the jump to our gate, we insert
// an extra jump above them, so that our inbound policies see the traffic first. We cannot move the jump to our gate up
// instead, because our chains accept packets that Docker 28 would drop.

// Docker's chains. Since version 28, DOCKER-BRIDGE holds the jumps to DOCKER.
const chainDocker, chainDockerBridge = "DOCKER", "DOCKER-BRIDGE"

// chainLead holds one jump for each of Docker's bridges. With the jumps in their own chain, established connections pass
// only one rule, however many bridges there are. The chain exists only while it is needed, and is not part of the layout.
const chainLead = "LEAD"

// leadComment returns the iptables comment for the jumps that we insert above Docker's rules in FORWARD. The comments on
// all our jumps share the prefix staticMark, so that the jumps can be found and deleted together.
func (o Options) leadComment() string { return o.staticMark() + "lead" }

// linkAfter returns the link name that follows an option such as -o, or "" if the rule lacks or negates that option.
func (l line) linkAfter(option string) string {
	all := words(l.spec)
	if i := slices.Index(all, option); i > 0 && i+1 < len(all) && all[i-1] != "!" {
		return all[i+1]
	}
	return ""
}

func dockerBridges(lines []line) (out []string) {
	for _, l := range lines {
		if l.table != tableFilter || l.target != chainDocker {
			continue
		}
		if bridge := l.linkAfter("-o"); bridge != "" && !slices.Contains(out, bridge) {
			out = append(out, bridge)
		}
	}
	return out
}

// lead returns the iptables-restore script that inserts our jumps ahead of Docker's rules in FORWARD, for each of
// Docker's bridges, and updates the rules of passOnce. It returns "" if all are up to date.
func (o Options) lead(f family, saved string) string {
	chains, lines := parseSave(saved)
	s := newScript(o, f)
	s.passOnce(chains, lines)

	own := chainID{tableFilter, o.prefix() + chainLead}
	var led []string
	var old []line
	found, overtaken, displaced := false, false, false
	for _, l := range lines {
		switch {
		case l.chain == own.chain:
			led = append(led, l.linkAfter("-i"))
		case chainID{l.table, l.chain} != chainID{tableFilter, builtinForward}:
		case l.comment == o.leadComment():
			old, displaced = append(old, l), displaced || overtaken || l.target != own.chain
		case l.target == o.prefix()+chainOwn:
			found = true
		case dockerChain(l.target):
			overtaken = overtaken || !found
		}
	}
	var bridges []string
	if found && overtaken {
		bridges = dockerBridges(lines)
	}
	if !displaced && slices.Equal(bridges, led) && len(old) == min(len(bridges), 1) {
		return s.String()
	}
	s.empty(own)
	for _, l := range old {
		s.add(tableFilter, "-D", l.spec)
	}
	s.lead(bridges)
	return s.String()
}

// lead fills chainLead, which must be empty, and adds the jump to it. If there are no bridges, it deletes the chain instead.
func (s *script) lead(bridges []string) {
	if len(bridges) == 0 {
		s.add(tableFilter, "-X", s.prefix+chainLead)
		return
	}
	comment := s.options.leadComment()
	for _, bridge := range bridges {
		s.put(to(tableFilter, chainLead, "-i "+bridge, chainOwn), comment)
	}
	s.put(to(tableFilter, builtinForward, "-m conntrack ! --ctstate RELATED,ESTABLISHED,DNAT", chainLead).first(), comment)
}

// KeepLead updates the jumps that precede Docker's rules in FORWARD, if Observe has found them outdated.
func (f *Filter) KeepLead(ctx context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.leadDue {
		return nil
	}
	f.leadDue = false
	var errs []error
	for i, p := range f.families {
		saved, err := f.run(ctx, "", p.save)
		if script := f.options.lead(p.family, saved); err == nil && script != "" {
			f.states[i] = nil // the cached jumps are stale
			err = f.restore(ctx, p, script)
		}
		errs = append(errs, err)
	}
	return cnm.Wrap("iptables: precede Docker's rules", errors.Join(errs...))
}
