package survey

import (
	"cmp"
	"net/netip"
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
			r.verdict = targetVerdict(value)
			if r.verdict == 0 {
				r.jump = value // a target such as LOG acts like an empty chain
			}
			return r
		case option == "--comment":
			i++
		case option == "-m" && slices.Contains([]string{"comment", "conntrack", "state", "tcp", "udp", "multiport", "addrtype", "mark"}, value):
			// Skip the match module's name; its options are parsed next.
		case strings.HasPrefix(option, "-"):
			r.when(parseCondition(option, value, i > 0 && words[i-1] == "!"))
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

// parseCondition converts one match option of an iptables rule, such as "-i eth0", into a function that tests a packet.
func parseCondition(option, value string, negated bool) func(Packet) match {
	holds := func(test func(Packet) bool) func(Packet) match {
		return func(p Packet) match { return matchIf(test(p) != negated) }
	}
	prefix, wildcard := strings.CutSuffix(value, "+")
	is := func(link string) bool { return link == value || (wildcard && strings.HasPrefix(link, prefix)) }
	list := strings.Split(value, ",")
	switch option {
	case "-i":
		return holds(func(p Packet) bool { return is(p.In) })
	case "-o":
		return holds(func(p Packet) bool { return is(p.Out) })
	case "-s":
		return inPrefix(negated, value, func(p Packet) netip.Addr { return p.Source })
	case "-d":
		return inPrefix(negated, value, func(p Packet) netip.Addr { return p.Destination })
	case "-p":
		if protocol, known := map[string]netstate.Protocol{
			"tcp": netstate.TCP, "udp": netstate.UDP, "sctp": netstate.SCTP, "icmp": unix.IPPROTO_ICMP, "ipv6-icmp": unix.IPPROTO_ICMPV6,
		}[value]; known {
			return holds(func(p Packet) bool { return p.Protocol == protocol })
		}
	case "--dport", "--dports":
		return toPorts(negated, parsePorts(value)...)
	case "--dst-type":
		return toTypes(slices.Contains(list, "LOCAL") != negated, slices.Contains(list, "UNICAST") != negated)
	case "--ctstate", "--state":
		var mask uint32
		for _, name := range list {
			mask |= map[string]uint32{"NEW": stateNew, "ESTABLISHED": stateEstablished, "SNAT": stateSNAT, "DNAT": stateDNAT}[name]
		}
		return inStates(negated, mask)
	case "--mark":
		if value == netstate.ServiceMarkText {
			return hasMark(negated, netstate.ServiceMark, netstate.ServiceMark)
		}
	case "--rt-type":
		return impossible
	}
	return unknown
}

// inPrefix returns a function that tests whether a packet's address lies in the CIDR prefix given in text. The address
// callback selects the packet's source or destination.
func inPrefix(negated bool, text string, address func(Packet) netip.Addr) func(Packet) match {
	prefix, err := netip.ParsePrefix(text)
	return func(p Packet) match {
		if err != nil || !address(p).IsValid() {
			return perhaps
		}
		return matchIf(prefix.Contains(address(p)) != negated)
	}
}
