package nft

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// zoneStandIn is a placeholder for the conntrack key NFT_CT_ZONE. Our rules set the zone for one direction only, but
// the nftables library omits the direction attribute for that key. So the rules are encoded with the placeholder key,
// for which the library does send the direction. rewriteZone then replaces the placeholder in the encoded message. The
// replacement is unambiguous, because no valid rule sets the placeholder key.
const zoneStandIn = expr.CtKeyPROTOSRC

// setOriginalZone returns the expressions for "ct original zone set". The connection's replies stay in the default
// zone.
func setOriginalZone(zone uint16) match {
	return match{
		immediate(binary.NativeEndian.AppendUint16(nil, zone)),
		&expr.Ct{Key: zoneStandIn, Direction: original, Register: register1, SourceRegister: true},
	}
}

// rewriteZone patches an encoded rule that uses [setOriginalZone]. It replaces the placeholder conntrack key
// zoneStandIn with NFT_CT_ZONE.
func rewriteZone(m *netlink.Message) {
	attribute := func(kind uint16, value uint32) []byte {
		const length = unix.SizeofNlAttr + 4
		return binary.BigEndian.AppendUint32(binary.NativeEndian.AppendUint16(binary.NativeEndian.AppendUint16(nil, length), kind), value)
	}
	write := slices.Concat(attribute(unix.NFTA_CT_KEY, uint32(zoneStandIn)), attribute(unix.NFTA_CT_SREG, register1))
	if at := bytes.Index(m.Data, write); at >= 0 {
		copy(m.Data[at:], attribute(unix.NFTA_CT_KEY, unix.NFT_CT_ZONE))
	}
}
