package rtnl

import (
	"encoding/binary"

	"golang.org/x/sys/unix"
)

// Setting is a per-link sysctl, from /proc/sys/net/FAMILY/conf/LINK.
type Setting struct {
	Family string // "ipv4" or "ipv6"
	Name   string
	Value  int32
}

// Per-family attributes in IFLA_AF_SPEC (include/uapi/linux/if_link.h). The first two are arrays of all the link's
// sysctls.
const (
	inetConf         = 1 // IFLA_INET_CONF
	inet6Conf        = 2 // IFLA_INET6_CONF
	inet6AddrGenMode = 8 // IFLA_INET6_ADDR_GEN_MODE
)

// addrGenModePlace is DEVCONF_ADDR_GEN_MODE, the index of addr_gen_mode in the IFLA_INET6_CONF array. The setting is
// read from that array because kernels from before April 2025 omit IFLA_INET6_ADDR_GEN_MODE from link dumps that skip
// statistics.
const addrGenModePlace = 47

// linkSettings lists the per-link sysctls to read, each with its index in the kernel's array of settings. For IPv4 the
// index is the IPV4_DEVCONF_* constant (include/uapi/linux/ip.h) minus one. For IPv6 it is the DEVCONF_* constant
// (include/uapi/linux/ipv6.h).
var linkSettings = map[uint16][]struct {
	name  string
	place int
}{
	unix.AF_INET:  {{"accept_redirects", 3}, {"rp_filter", 7}, {"accept_local", 22}, {"route_localnet", 25}},
	unix.AF_INET6: {{"accept_ra", 3}, {"accept_redirects", 4}, {"disable_ipv6", 26}, {"accept_dad", 27}},
}

// parseFamilies reads a link's IPv4 and IPv6 settings from IFLA_AF_SPEC.
func (l *Link) parseFamilies(spec []byte) {
	families, err := parseAttributes(spec)
	if err != nil {
		return
	}
	for _, family := range families {
		attributes, err := parseAttributes(family.value)
		if err != nil {
			continue
		}
		for _, a := range attributes {
			switch {
			case family.kind == unix.AF_INET && a.kind == inetConf:
				l.parseSettings("ipv4", family.kind, a.value)
			case family.kind == unix.AF_INET6 && a.kind == inet6Conf:
				l.parseSettings("ipv6", family.kind, a.value)
				l.NoIPv6 = number(a.value[min(4*addrGenModePlace, len(a.value)):]) == generateNone
			case family.kind == unix.AF_INET6 && a.kind == inet6AddrGenMode && len(a.value) > 0:
				l.NoIPv6 = a.value[0] == generateNone
			}
		}
	}
}

func (l *Link) parseSettings(name string, family uint16, values []byte) {
	for _, s := range linkSettings[family] {
		if at := 4 * s.place; at+4 <= len(values) {
			l.Settings = append(l.Settings, Setting{name, s.name, int32(binary.NativeEndian.Uint32(values[at:]))})
		}
	}
}

// Setting returns the value of one of the link's Settings; zero if it has no such setting.
func (l *Link) Setting(family, name string) int32 {
	for _, s := range l.Settings {
		if s.Family == family && s.Name == name {
			return s.Value
		}
	}
	return 0
}
