package perpacket

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nftrules"
)

// Attributes of include/uapi/linux/netfilter/nf_tables.h that package unix lacks.
const setExpression, setExpressions, dynsetExpressions = 17, 18, 10

// attributes holds netlink attributes by type.
type attributes map[uint16][]byte

func parse(data []byte) attributes {
	list, _ := netlink.UnmarshalAttributes(data) // the kernel has written them
	out := make(attributes, len(list))
	for _, a := range list {
		out[a.Type&^(netlink.Nested|netlink.NetByteOrder)] = a.Data
	}
	return out
}

func (a attributes) has(kind uint16) bool { _, there := a[kind]; return there }

func (a attributes) text(kind uint16) string { return unix.ByteSliceToString(a[kind]) }

func (a attributes) number(kind uint16) uint32 {
	if len(a[kind]) != 4 {
		return 0
	}
	return binary.BigEndian.Uint32(a[kind])
}

// operand decodes a constant that is compared with a [field]. The constant has one byte, or four bytes in host byte order.
func (a attributes) operand(kind uint16) (value uint32, ok bool) {
	switch data := parse(a[kind])[unix.NFTA_DATA_VALUE]; len(data) {
	case 1:
		return uint32(data[0]), true
	case 4:
		return binary.NativeEndian.Uint32(data), true
	}
	return 0, false
}

// meters reports whether a set's elements carry expressions that may treat a flow's packets differently, such as a rate
// limit.
func (a attributes) meters(one, several uint16) bool {
	name := parse(a[one]).text(unix.NFTA_EXPR_NAME)
	return a.has(several) || (name != "" && name != "counter" && name != "connlimit")
}

// dump calls do for each object of a kind, in all tables.
func dump(socket *netlink.Conn, request netlink.HeaderType, do func(family byte, a attributes)) error {
	head := []byte{unix.NFPROTO_UNSPEC, unix.NFNETLINK_V0, 0, 0} // struct nfgenmsg
	messages, err := socket.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | request, Flags: netlink.Request | netlink.Dump}, Data: head,
	})
	for _, m := range messages {
		if len(m.Data) > len(head) {
			do(m.Data[0], parse(m.Data[len(head):]))
		}
	}
	return err
}

// nftTable is a table that is being read.
type nftTable struct {
	table
	number byte // of the family
	// meters holds the names of the sets for which [attributes.meters] is true.
	meters map[string]bool
}

func readNftables(skip func(table string) bool) (out []*table, err error) {
	socket, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil, err
	}
	defer socket.Close() //nolint:errcheck // read only
	var tables []*nftTable
	tableOf := func(family byte, name string) *nftTable {
		for _, t := range tables {
			if t.number == family && t.name == name {
				return t
			}
		}
		tables = append(tables, &nftTable{table{family: familyName(family), name: name}, family, make(map[string]bool)})
		return tables[len(tables)-1]
	}
	err = errors.Join(dump(socket, unix.NFT_MSG_GETCHAIN, func(family byte, a attributes) {
		c := &chain{name: a.text(unix.NFTA_CHAIN_NAME), hooked: a.has(unix.NFTA_CHAIN_HOOK)}
		if c.hooked && a.text(unix.NFTA_CHAIN_TYPE) != "nat" {
			c.sees = allTraffic
		}
		tableOf(family, a.text(unix.NFTA_CHAIN_TABLE)).add(c)
	}), dump(socket, unix.NFT_MSG_GETSET, func(family byte, a attributes) {
		tableOf(family, a.text(unix.NFTA_SET_TABLE)).meters[a.text(unix.NFTA_SET_NAME)] = a.meters(setExpression, setExpressions)
	}))
	for _, t := range tables {
		if err == nil && !skip(t.name) && t.number != unix.NFPROTO_ARP {
			out, err = append(out, &t.table), t.readRules(socket)
		}
	}
	return out, err
}

func (t *nftTable) readRules(socket *netlink.Conn) error {
	for _, c := range t.chains {
		rules, err := nftrules.List(socket, t.number, t.name, c.name)
		if err != nil && !errors.Is(err, unix.ENOENT) {
			return err
		}
		for _, r := range rules {
			c.rules = append(c.rules, rule{fmt.Sprint("handle ", r.Handle), t.steps(r)})
		}
	}
	return nil
}

func familyName(family byte) string {
	return "family " + map[byte]string{
		unix.NFPROTO_INET: "inet", unix.NFPROTO_IPV4: "ip", unix.NFPROTO_IPV6: "ip6", unix.NFPROTO_BRIDGE: "bridge", unix.NFPROTO_NETDEV: "netdev",
	}[family]
}
