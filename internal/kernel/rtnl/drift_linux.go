package rtnl

import (
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// option is a link attribute that has the same fixed value on all of our links of one kind.
type option struct {
	name  string // as in ip-link(8)
	kind  uint16
	value []byte
}

func flag(on bool) []byte {
	if on {
		return []byte{1}
	}
	return []byte{0}
}

// kindOptions returns the fixed IFLA_INFO_DATA attributes for a link kind.
func kindOptions(kind string) []option {
	switch netstate.Kind(kind) {
	case netstate.Bridge:
		return []option{
			// The value is a struct br_boolopt_multi: the bits of the boolean options, then a mask of the bits to set.
			{"no_linklocal_learn", bridgeBooleans, append(nl.Uint32Attr(noLearningLinks), nl.Uint32Attr(noLearningLinks)...)},
			{"fdb_max_learned", bridgeMostMACs, nl.Uint32Attr(maxLearned)},
		}
	case netstate.VXLAN:
		return []option{{"learning", nl.IFLA_VXLAN_LEARNING, flag(false)}}
	}
	return nil
}

// portOptions returns the attributes that we set to fixed values on a bridge port. If the "static" parameter is true,
// they turn MAC learning off and neighbour suppression on; see [BridgePort.Static].
func portOptions(static bool) []option {
	return []option{
		{"learning", unix.IFLA_BRPORT_LEARNING, flag(!static)},
		{"neigh_suppress", unix.IFLA_BRPORT_NEIGH_SUPPRESS, flag(static)},
		{"flood", unix.IFLA_BRPORT_UNICAST_FLOOD, flag(true)},
		{"mcast_flood", unix.IFLA_BRPORT_MCAST_FLOOD, flag(true)},
		{"bcast_flood", unix.IFLA_BRPORT_BCAST_FLOOD, flag(true)},
	}
}

func addOptions(to *nl.RtAttr, options []option) {
	for _, o := range options {
		to.AddRtAttr(int(o.kind), o.value)
	}
}

// drifted returns the names of the options whose value in data differs, separated by spaces. Options that the kernel
// does not report are skipped.
func drifted(data []byte, options []option) string {
	attributes, _ := parseAttributes(data) // malformed attributes count as absent
	var names []string
	for _, o := range options {
		for _, a := range attributes {
			if a.kind != o.kind {
				continue
			}
			same := string(a.value) == string(o.value)
			if o.kind == bridgeBooleans {
				same = number(a.value)&noLearningLinks != 0
			}
			if !same {
				names = append(names, o.name)
			}
		}
	}
	return strings.Join(names, " ")
}

// kindInfo returns IFLA_LINKINFO with the options of a kind.
func kindInfo(kind netstate.Kind) *nl.RtAttr {
	info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
	info.AddRtAttr(nl.IFLA_INFO_KIND, nl.NonZeroTerminated(string(kind)))
	addOptions(info.AddRtAttr(nl.IFLA_INFO_DATA, nil), kindOptions(string(kind)))
	return info
}

// ResetOptions returns a request that restores the options named in Link.Drift.
func ResetOptions(link Link) Request {
	r := nl.NewNetlinkRequest(unix.RTM_NEWLINK, 0)
	r.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	r.AddData(nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(link.Name)))
	r.AddData(kindInfo(netstate.Kind(link.Kind)))
	return Request{message: r}
}

// SetPort sets l.Port and l.PortDrift from the netlink attributes of a bridge port.
func (l *Link) SetPort(data []byte) {
	l.Port, l.PortDrift = bridgePort(data), drifted(data, portOptions(l.Kind == string(netstate.VXLAN)))
}
