package iptables

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file keeps our inbound policies effective next to Docker. Docker inserts rules at the top of FORWARD that accept
// all traffic from Docker's bridges, even traffic to our bridges. If those rules precede the jump to our forward chain,
// we insert extra jumps above them, so that our inbound policies see the traffic first. We cannot move the jump to our
// forward chain up instead, because that chain accepts packets that Docker 28 would drop.

// Docker's chains. Since version 28, DOCKER-BRIDGE holds the jumps to DOCKER.
const chainDocker, chainDockerBridge = "DOCKER", "DOCKER-BRIDGE"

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
// Docker's bridges. It returns "" if they are up to date.
func (o Options) lead(f family, saved string) string {
	chains, lines := parseSave(saved)
	var led []string
	var old []line
	found, overtaken, displaced := false, false, false
	for _, l := range lines {
		switch {
		case l.table != tableFilter || l.chain != builtinForward:
		case l.comment == o.leadComment():
			old, displaced = append(old, l), displaced || overtaken
			if l.target != chainUser {
				led = append(led, l.linkAfter("-i"))
			}
		case l.target == o.prefix()+chainForward:
			found = true
		case strings.HasPrefix(l.target, chainDocker) && l.target != chainUser:
			overtaken = overtaken || !found
		}
	}
	var bridges []string
	if found && overtaken {
		bridges = dockerBridges(lines)
	}
	if !displaced && slices.Equal(bridges, led) {
		return ""
	}
	s := newScript(o, f)
	for _, l := range old {
		s.add(tableFilter, "-D", l.spec)
	}
	for _, bridge := range slices.Backward(bridges) {
		match := "-i " + bridge + " -m conntrack ! --ctstate RELATED,ESTABLISHED,DNAT"
		s.put(to(tableFilter, builtinForward, match, chainInbound).first(), o.leadComment())
		if chains[chainID{tableFilter, chainUser}] {
			s.put(does(tableFilter, builtinForward, match, chainUser).first(), o.leadComment())
		}
	}
	return s.String()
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
