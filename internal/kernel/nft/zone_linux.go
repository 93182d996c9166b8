package nft

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// zoneStandIn is a placeholder for the conntrack zone key. We need the zone key with a direction attribute, which the
// nftables library omits for that key but does send for the placeholder. rewriteZone then puts the real key into the
// encoded message. The replacement is unambiguous, because no valid rule sets the placeholder key.
const zoneStandIn = expr.CtKeyPROTOSRC

// setOriginalZone returns the expressions for "ct original zone set". The connection's replies stay in the default
// zone.
func setOriginalZone(zone uint16) match {
	return match{
		immediate(binary.NativeEndian.AppendUint16(nil, zone)),
		&expr.Ct{Key: zoneStandIn, Direction: original, Register: register1, SourceRegister: true},
	}
}

// rewriteZone replaces zoneStandIn with the real key in a rule that uses [setOriginalZone].
func rewriteZone(m *netlink.Message) {
	attribute := func(kind uint16, value uint32) []byte {
		const length = unix.SizeofNlAttr + 4
		return binary.BigEndian.AppendUint32(binary.NativeEndian.AppendUint16(binary.NativeEndian.AppendUint16(nil, length), kind), value)
	}
	write := slices.Concat(attribute(unix.NFTA_CT_KEY, uint32(zoneStandIn)), attribute(unix.NFTA_CT_SREG, register1), attribute(unix.NFTA_CT_DIRECTION, original))
	if at := bytes.Index(m.Data, write); at >= 0 {
		copy(m.Data[at:], attribute(unix.NFTA_CT_KEY, unix.NFT_CT_ZONE))
	}
}
