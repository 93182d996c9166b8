package survey

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// parseRules translates the rules in the output of iptables-save.
func parseRules(text string) ruleset {
	out, word := make(ruleset), regexp.MustCompile(`"(\\.|[^"\\])*"|\S+`)
	for line := range strings.Lines(text) {
		if name, _, _ := strings.Cut(line, " "); strings.HasPrefix(name, ":") {
			out[name[1:]] = nil // chains are declared before all rules
		}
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
		case option == "-m" && slices.Contains([]string{"tcp", "udp", "multiport", "addrtype"}, value): // their options follow
		case option == "--dport", option == "--dports":
			r.when(toPorts(i > 0 && words[i-1] == "!", parsePorts(value)...))
		case option == "--dst-type":
			r.when(toLocal(slices.Contains(strings.Split(value, ","), "LOCAL") != (i > 0 && words[i-1] == "!")))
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

// parsePorts reads a list such as "22,80:90".
func parsePorts(list string) (out []netstate.PortRange) {
	for one := range strings.SplitSeq(list, ",") {
		first, last, _ := strings.Cut(one, ":")
		from, _ := strconv.ParseUint(first, 10, 16) // iptables-save prints numbers
		to, _ := strconv.ParseUint(cmp.Or(last, first), 10, 16)
		out = append(out, netstate.PortRange{First: uint16(from), Last: uint16(to)})
	}
	return out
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
