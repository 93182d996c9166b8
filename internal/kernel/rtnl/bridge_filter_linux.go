package rtnl

import (
	"bytes"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// filterOptions make br_netfilter pass one bridge's frames to the IP firewall, whatever the host's sysctls say.
func filterOptions() []option {
	return []option{
		{"nf_call_iptables", unix.IFLA_BR_NF_CALL_IPTABLES, flag(true)},
		{"nf_call_ip6tables", unix.IFLA_BR_NF_CALL_IP6TABLES, flag(true)},
	}
}

// hasFilterOptions reports whether a bridge's attributes have all filterOptions. A kernel without br_netfilter reports none.
func hasFilterOptions(data []byte) bool {
	attributes, _ := parseAttributes(data) // malformed attributes count as absent

	var found int
	for _, o := range filterOptions() {
		for _, a := range attributes {
			if a.kind == o.kind && bytes.Equal(a.value, o.value) {
				found++
			}
		}
	}
	return found == len(filterOptions())
}

// FilterBridged returns a request that sets Link.FiltersBridged on the named bridge.
func FilterBridged(name string) Request {
	info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
	info.AddRtAttr(nl.IFLA_INFO_KIND, nl.NonZeroTerminated(string(netstate.Bridge)))
	addOptions(info.AddRtAttr(nl.IFLA_INFO_DATA, nil), filterOptions())

	r := nl.NewNetlinkRequest(unix.RTM_NEWLINK, 0)
	r.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	r.AddData(nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(name)))
	r.AddData(info)
	return Request{message: r}
}
