package survey

import (
	"regexp"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// parseRules translates the rules in the output of iptables-save.
func parseRules(text string) ruleset {
	out, word := make(ruleset), regexp.MustCompile(`"(\\.|[^"\\])*"|\S+`)
	for line := range strings.Lines(text) {
		if words := word.FindAllString(line, -1); len(words) > 1 && words[0] == "-A" {
			out[words[1]] = append(out[words[1]], parseRule(words[2:]))
		}
	}
	return out
}

func parseRule(words []string) (r rule) {
	for i := 0; i+1 < len(words); i++ {
		option, value := words[i], words[i+1]
		switch {
		case option == "-g":
			r.jump, r.verdict = value, returned
			return r
		case option == "-j":
			r.verdict = map[string]Verdict{"ACCEPT": Accepted, "DROP": Dropped, "REJECT": Dropped, "RETURN": returned}[value]
			if r.verdict == 0 {
				r.jump = value // a target such as LOG acts like an empty chain
			}
			return r
		case option == "--comment", option == "-m" && (value == "comment" || value == "conntrack" || value == "state"):
			i++
		case strings.HasPrefix(option, "-"):
			test, negated := parseCondition(option, value), i > 0 && words[i-1] == "!"
			if test == nil {
				r.when(unknown)
			} else {
				r.when(func(p Packet) match { return matchIf(test(p) != negated) })
			}
		}
	}
	return r
}

// parseCondition returns nil for an option that cannot be evaluated.
func parseCondition(option, value string) func(Packet) bool {
	prefix, wildcard := strings.CutSuffix(value, "+")
	is := func(link string) bool { return link == value || wildcard && strings.HasPrefix(link, prefix) }
	protocol := map[string]netstate.Protocol{
		"tcp": netstate.TCP, "udp": netstate.UDP, "sctp": netstate.SCTP, "icmp": unix.IPPROTO_ICMP, "ipv6-icmp": unix.IPPROTO_ICMPV6,
	}[value]
	switch {
	case option == "-i":
		return func(p Packet) bool { return is(p.In) }
	case option == "-o":
		return func(p Packet) bool { return is(p.Out) }
	case option == "-p" && protocol != 0:
		return func(p Packet) bool { return p.Protocol == protocol }
	case (option == "--ctstate" || option == "--state") && !strings.Contains(value, "NAT"):
		return func(p Packet) bool {
			return strings.Contains(value, map[bool]string{false: "NEW", true: "ESTABLISHED"}[p.Reply])
		}
	}
	return nil
}
