package nft

import (
	"encoding/binary"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// Conntrack sees only the initial SYN of a TCP connection on the fast path, and so never sees the connection end. Such an
// entry gets a short timeout instead, and the connection limit does not count it.

const (
	chainFastPath = "fast-path"
	// briefTimeouts names the conntrack timeout policy, in which every TCP state lasts briefSeconds. All states do,
	// because a container can lead the entry to another one by sending segments that the fast path does not parse.
	briefTimeouts = "brief"
	// briefSeconds is not zero, which some versions of nft list in a form that they cannot load.
	briefSeconds = 1
	// tcpStates is the number of TCP states, CTA_TIMEOUT_TCP_SYN_SENT to CTA_TIMEOUT_TCP_SYN_SENT2 in
	// include/uapi/linux/netfilter/nfnetlink_cttimeout.h.
	tcpStates = 9
)

// sparingFastPath returns a copy of the layout whose connection limit, if it has one, leaves out the fast path. It needs
// CONFIG_NF_CONNTRACK_TIMEOUT.
func (l layout) sparingFastPath() layout {
	i := slices.IndexFunc(l.chains, func(c chain) bool { return c.name == chainConnections })
	if i < 0 {
		return l
	}
	spare := chain{name: chainFastPath, rules: []rule{static("let the conntrack entry expire in a second, and do not count it",
		isProtocol(unix.IPPROTO_TCP), match{&expr.Objref{Type: unix.NFT_OBJECT_CT_TIMEOUT, Name: briefTimeouts}}, pass())}}
	hooked := l.chains[i]
	hooked.rules = append([]rule{static("spare TCP connections that take the fast path", priorityIs(netstate.FastPathPriority), goTo(chainFastPath))}, hooked.rules...)
	l.chains, l.brief = slices.Concat(l.chains[:i], []chain{spare, hooked}, l.chains[i+1:]), true
	return l
}

// addBriefTimeouts queues the policy briefTimeouts. Its values are filled in by rewriteTimeouts, because the nftables library
// would write them into its own defaults, which all goroutines share.
func addBriefTimeouts(conn *nftables.Conn, table *nftables.Table) {
	conn.AddObj(&nftables.NamedObj{Table: table, Name: briefTimeouts, Type: nftables.ObjTypeCtTimeout, Obj: &expr.CtTimeout{L4Proto: unix.IPPROTO_TCP}})
}

// rewriteTimeouts sets the values of briefTimeouts in a message that creates it. This package creates no other object.
func rewriteTimeouts(m *netlink.Message) error {
	const header = 4 // struct nfgenmsg
	attributes, err := netlink.UnmarshalAttributes(m.Data[header:])
	if err != nil {
		return err
	}
	out := netlink.NewAttributeEncoder()
	out.ByteOrder = binary.BigEndian
	for _, a := range attributes {
		if a.Type&^netlink.Nested != unix.NFTA_OBJ_DATA {
			out.Bytes(a.Type, a.Data)
		}
	}
	out.Nested(unix.NFTA_OBJ_DATA, func(policy *netlink.AttributeEncoder) error {
		policy.Uint8(expr.NFTA_CT_TIMEOUT_L4PROTO, unix.IPPROTO_TCP)
		policy.Nested(expr.NFTA_CT_TIMEOUT_DATA, func(states *netlink.AttributeEncoder) error {
			for state := range uint16(tcpStates) {
				states.Uint32(state+1, briefSeconds)
			}
			return nil
		})
		return nil
	})
	encoded, err := out.Encode()
	m.Header.Length, m.Data = 0, slices.Concat(m.Data[:header], encoded)
	return err
}
