package nft

import (
	"bytes"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/userdata"
	"golang.org/x/sys/unix"
)

// Set key types for values that the nft program treats as plain integers. That program has no type name for integers,
// and refuses to load a rule that looks up an integer in a set of any other type. We therefore declare sets with these
// keys by "typeof" and an example expression. The kernel and older versions of nft see a stand-in type of the same
// size.
var (
	// typeTunnelID is the 24-bit VNI of a VXLAN header, followed by a zero byte.
	typeTunnelID = integerType("tunnel ID", nftables.TypeMark)
	// typeNumber is the key type for the result of a hash or numgen expression.
	typeNumber = integerType("number", nftables.TypeMark)
	// typeHalfAddress is the key type for one 64-bit half of an IPv6 address, loaded as raw bytes from a packet.
	typeHalfAddress = integerType("half address", nftables.TypeTime)
)

func integerType(name string, t nftables.SetDatatype) nftables.SetDatatype {
	t.Name = name
	return t
}

// Constants with which the nft program encodes a "typeof" expression in a set's user data. They come from its source:
// enum expr_types in include/expression.h, and enum proto_desc_id and the header fields in include/proto.h.
const (
	exprVerdict, exprPayload, exprMeta, exprConcat, exprNumgen = 1, 7, 9, 13, 23

	protoTransport, fieldPort    = 11, 2
	protoIP, fieldIPSource       = 12, 12
	protoIP6, fieldIP6Source     = 13, 8
	protoEther, fieldEtherSource = 17, 2
	baseTransport                = 3
)

// typeof returns the set user data that declares the set's key and value types with "typeof". It returns nil if the key
// has no plain integer field, because ordinary type names are then sufficient.
func (s setShape) typeof() []byte {
	if !slices.ContainsFunc(s.key, func(t nftables.SetDatatype) bool { return t == typeTunnelID || t == typeNumber || t == typeHalfAddress }) {
		return nil
	}
	out := userdata.Append(nil, userdata.NFTNL_UDATA_SET_KEY_TYPEOF, example(s.key...))
	if len(s.data) > 0 {
		out = userdata.Append(out, userdata.NFTNL_UDATA_SET_DATA_TYPEOF, example(s.data...))
	}
	return out
}

// example encodes a sample expression of the given type, or a concatenation if there are several types, for a "typeof"
// declaration. A type that this function does not handle is a bug, which TestSavedRulesetLoads finds.
func example(of ...nftables.SetDatatype) []byte {
	var kind uint32
	var attributes []uint32
	var data []byte
	switch t := of[0]; {
	case len(of) > 1:
		kind = exprConcat
		for i, t := range of {
			data = userdata.Append(data, userdata.Type(i), example(t))
		}
	case t == typeTunnelID, t == typeHalfAddress:
		kind, attributes = exprPayload, []uint32{0, 0, baseTransport, 96, 8 * t.Bytes}
	case t == nftables.TypeIFName:
		kind, attributes = exprMeta, []uint32{unix.NFT_META_IIFNAME}
	case t == nftables.TypeClassID:
		kind, attributes = exprMeta, []uint32{unix.NFT_META_PRIORITY}
	case t == nftables.TypeEtherAddr:
		kind, attributes = exprPayload, []uint32{protoEther, fieldEtherSource}
	case t == nftables.TypeVerdict:
		kind = exprVerdict
	case t == typeNumber:
		kind, attributes = exprNumgen, []uint32{unix.NFT_NG_INCREMENTAL, 1, 0}
	case t == nftables.TypeInetProto:
		kind, attributes = exprMeta, []uint32{unix.NFT_META_L4PROTO}
	case t == nftables.TypeInetService:
		kind, attributes = exprPayload, []uint32{protoTransport, fieldPort}
	case t == nftables.TypeIPAddr:
		kind, attributes = exprPayload, []uint32{protoIP, fieldIPSource}
	case t == nftables.TypeIP6Addr:
		kind, attributes = exprPayload, []uint32{protoIP6, fieldIP6Source}
	}
	for i, value := range attributes {
		data = userdata.Append(data, userdata.Type(i), native(value))
	}
	return userdata.Append(userdata.Append(nil, 0, native(kind)), 1, data)
}

// verbatim is the prefix of a set comment that carries raw user data instead of text. The nftables library has no field
// for a set's user data, so we pass the data as a comment. [passthrough] then replaces the comment with the raw data in
// the encoded netlink message.
const verbatim = "\x00verbatim"

// unwrapUserData returns the raw user data that we passed to the nftables library disguised as a set comment. It
// returns false if the comment lacks the prefix that marks such data (the constant verbatim).
func unwrapUserData(data []byte) ([]byte, bool) {
	comment, _ := userdata.GetString(data, userdata.NFTNL_UDATA_SET_COMMENT)
	return bytes.CutPrefix([]byte(comment), []byte(verbatim))
}
