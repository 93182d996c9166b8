package nftrules

import (
	"encoding/binary"

	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Rule is an nf_tables rule.
type Rule struct {
	// Handle identifies the rule in its table.
	Handle uint64
	// UserData is opaque data stored with the rule, such as a comment.
	UserData []byte
	// Expressions are the rule's expressions, in order.
	Expressions []Expression
}

// Expression is one expression of a rule.
type Expression struct {
	// Name is the kind of expression, such as "payload" or "immediate".
	Name string
	// Verdict is the verdict of an "immediate" expression. It is valid only if Decides is set.
	Verdict expr.VerdictKind
	Decides bool
	// Chain is the target of a jump or goto.
	Chain string
	// Data holds the attributes, for expr.Unmarshal.
	Data []byte
}

// List returns a chain's rules in order, or those of all the table's chains if chain is empty. socket must be a NETLINK_NETFILTER socket.
func List(socket *netlink.Conn, family byte, table, chain string) ([]Rule, error) {
	names := []netlink.Attribute{{Type: unix.NFTA_RULE_TABLE, Data: append([]byte(table), 0)}}
	if chain != "" {
		names = append(names, netlink.Attribute{Type: unix.NFTA_RULE_CHAIN, Data: append([]byte(chain), 0)})
	}
	attributes, err := netlink.MarshalAttributes(names)
	if err != nil {
		return nil, err
	}
	// Build the header, a struct nfgenmsg: the family, version 0, and a resource ID of zero.
	head := []byte{family, unix.NFNETLINK_V0, 0, 0}
	messages, err := socket.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETRULE, Flags: netlink.Request | netlink.Dump},
		Data:   append(head, attributes...),
	})
	if err != nil {
		return nil, err
	}
	rules := make([]Rule, 0, len(messages))
	for _, m := range messages {
		rule := Rule{}
		err := each(m.Data[min(len(head), len(m.Data)):], func(kind uint16, data []byte) error {
			switch kind {
			case unix.NFTA_RULE_HANDLE:
				if len(data) == 8 {
					rule.Handle = binary.BigEndian.Uint64(data)
				}
			case unix.NFTA_RULE_USERDATA:
				rule.UserData = data
			case unix.NFTA_RULE_EXPRESSIONS:
				return each(data, func(_ uint16, data []byte) error {
					e, err := parseExpression(data)
					rule.Expressions = append(rule.Expressions, e)
					return err
				})
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// each calls do with the type and value of every netlink attribute in data.
func each(data []byte, do func(kind uint16, data []byte) error) error {
	attributes, err := netlink.UnmarshalAttributes(data)
	if err != nil {
		return err
	}
	for _, a := range attributes {
		if err := do(a.Type&^(netlink.Nested|netlink.NetByteOrder), a.Data); err != nil {
			return err
		}
	}
	return nil
}

func parseExpression(data []byte) (Expression, error) {
	var e Expression
	err := each(data, func(kind uint16, data []byte) error {
		switch kind {
		case unix.NFTA_EXPR_NAME:
			e.Name = unix.ByteSliceToString(data)
		case unix.NFTA_EXPR_DATA:
			e.Data = data
		}
		return nil
	})
	if err != nil || e.Name != "immediate" {
		return e, err
	}
	inner := func(wanted uint16, next func([]byte) error) func(uint16, []byte) error {
		return func(kind uint16, data []byte) error {
			if kind != wanted {
				return nil
			}
			return next(data)
		}
	}
	err = each(e.Data, inner(unix.NFTA_IMMEDIATE_DATA, func(data []byte) error {
		return each(data, inner(unix.NFTA_DATA_VERDICT, func(data []byte) error {
			e.Verdict, e.Chain, e.Decides = ParseVerdict(data)
			return nil
		}))
	}))
	return e, err
}

// ParseVerdict decodes the attributes of a verdict, as in an element of a verdict map. Chain is the target of a jump or goto.
func ParseVerdict(data []byte) (verdict expr.VerdictKind, chain string, ok bool) {
	err := each(data, func(kind uint16, data []byte) error {
		if kind == unix.NFTA_VERDICT_CODE && len(data) == 4 {
			verdict, ok = expr.VerdictKind(int32(binary.BigEndian.Uint32(data))), true
		} else if kind == unix.NFTA_VERDICT_CHAIN {
			chain = unix.ByteSliceToString(data)
		}
		return nil
	})
	return verdict, chain, ok && err == nil
}
