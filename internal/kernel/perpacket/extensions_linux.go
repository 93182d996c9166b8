package perpacket

import "encoding/binary"

// match classifies a match extension of iptables. The structures in info are those of include/uapi/linux/netfilter/xt_*.h.
func match(name string, revision uint32, info []byte) []step {
	s := step{name: name}
	switch name {
	case "comment":
		s.effect = observes
	case "tcp":
		return tcpMatch(info)
	case "conntrack":
		return conntrackMatch(revision, info)
	case "state":
		if len(info) >= 4 {
			s = states().where(func(state uint32) bool { return state&binary.NativeEndian.Uint32(info) != 0 })
		}
	case "addrtype", "ah", "cgroup", "connlabel", "connlimit", "connmark", "dccp", "devgroup", "dscp", "dst", "esp", "frag", "hbh",
		"helper", "hl", "icmp", "icmp6", "iprange", "ipv6header", "ipvs", "mac", "mark", "mh", "multiport", "owner", "physdev",
		"pkttype", "policy", "rpfilter", "rt", "sctp", "set", "socket", "time", "tos", "ttl", "udp", "udplite":
		s.effect = matches
	case "bpf", "connbytes", "cpu", "ecn", "hashlimit", "length", "limit", "statistic", "string", "tcpmss", "u32":
		s.effect = varies
	case "recent": // it also counts packets for other rules
		return []step{{effect: varies, name: name}, {effect: acts}}
	}
	return []step{s}
}

func tcpMatch(info []byte) []step {
	const optionAt, maskAt, flagsAt, invertAt, invertFlags = 8, 9, 10, 11, 4 // struct xt_tcp
	if len(info) <= invertAt || info[optionAt] != 0 {
		return []step{{effect: varies, name: "TCP option"}}
	}
	return []step{{effect: matches}, tcpFlags().where(func(flags uint32) bool {
		return (byte(flags)&info[maskAt] == info[flagsAt]) != (info[invertAt]&invertFlags != 0)
	})}
}

func conntrackMatch(revision uint32, info []byte) []step {
	const ( // struct xt_conntrack_mtinfo2, with which mtinfo3 begins
		testsAt, invertAt, statesAt = 146, 148, 150
		byState, byExpiry, isAlias  = 1, 1 << 7, 1 << 13
		translated, untracked       = 1<<6 | 1<<7, 1 << 8
	)
	if revision < 2 || len(info) < statesAt+2 {
		return []step{{name: "conntrack"}}
	}
	at := func(offset int) uint32 { return uint32(binary.NativeEndian.Uint16(info[offset:])) }
	switch {
	case at(testsAt)&byExpiry != 0:
		return []step{{effect: varies, name: "conntrack"}}
	case at(testsAt)&byState == 0 || at(statesAt)&translated != 0:
		return []step{{effect: matches}}
	}
	steps := []step{fieldOf(stateEstablished, stateEstablished, untracked).where(func(state uint32) bool {
		return (state&at(statesAt) != 0) != (at(invertAt)&byState != 0)
	})}
	if at(testsAt)&^isAlias != byState {
		steps = append(steps, step{effect: matches})
	}
	return steps
}

// target classifies a target of iptables.
func target(name string) step {
	switch name {
	case "LOG", "NFLOG", "TRACE":
		return step{effect: observes}
	case "CHECKSUM", "CLASSIFY", "CONNMARK", "CT", "DSCP", "HL", "MARK", "NOTRACK", "SET", "TCPMSS", "TOS", "TTL":
		return step{effect: acts}
	case "RETURN":
		return step{effect: returns}
	case "ACCEPT", "DROP", "DNAT", "MASQUERADE", "NETMAP", "REDIRECT", "REJECT", "SNAT", "TPROXY":
		return step{effect: decides}
	case "NFQUEUE":
		return step{name: "queue"}
	}
	return step{name: name}
}
