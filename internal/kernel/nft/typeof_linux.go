package nft

import (
	"bytes"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/userdata"
	"golang.org/x/sys/unix"
)

// Key types for values that the nft program treats as plain integers. The program has no name for an integer type, yet
// refuses to load a rule that looks up such a value in a set of another type. A set with one of these is therefore
// declared with "typeof" and an example expression. The kernel and older nft programs see another type of the same
// size.
var (
	// typeTunnelID is the 24-bit VNI of a VXLAN header, followed by a zero byte.
	typeTunnelID = integerType("tunnel ID", nftables.TypeMark)
	// typeNumber is the result of a hash or of a number generator.
	typeNumber = integerType("number", nftables.TypeMark)
	// typeHalfAddress is 64 bits of an IPv6 address in a header.
	typeHalfAddress = integerType("half address", nftables.TypeTime)
)

func integerType(name string, t nftables.SetDatatype) nftables.SetDatatype {
	t.Name = name
	return t
}

// Numbers by which the nft program stores an expression: enum expr_types in its include/expression.h, and enum
// proto_desc_id with the header fields in include/proto.h.
const (
	exprVerdict, exprPayload, exprMeta, exprConcat, exprNumgen = 1, 7, 9, 13, 23

	protoTransport, fieldPort    = 11, 2
	protoIP, fieldIPSource       = 12, 12
	protoIP6, fieldIP6Source     = 13, 8
	protoEther, fieldEtherSource = 17, 2
	baseTransport                = 3
)

// typeof returns the user data that declares the set with "typeof", or nil if its type names are sufficient.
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

// verbatim is the prefix of a set comment that really carries the set's raw user data. The library has no field for
// that, so [passthrough] unwraps it.
const verbatim = "\x00verbatim"

// unwrapUserData extracts the raw user data from a set comment, and reports whether the comment had the verbatim
// prefix.
func unwrapUserData(data []byte) ([]byte, bool) {
	comment, _ := userdata.GetString(data, userdata.NFTNL_UDATA_SET_COMMENT)
	return bytes.CutPrefix([]byte(comment), []byte(verbatim))
}
