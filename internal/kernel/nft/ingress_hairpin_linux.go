package nft

import (
	"net"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// hairpin returns the chain that masquerades a connection to a published service if its client and its backend are on the
// same bridge of a runtime such as Docker. Without it, replies would bypass the host's reverse NAT, and a backend that calls
// itself would drop packets from its own address. The chain runs just before the runtime's own NAT chain.
func (l ingressLayout) hairpin() chain {
	var rules []rule
	for _, h := range l.variant.hairpins {
		subnet := &expr.Bitwise{
			SourceRegister: register1, DestRegister: register1, Len: l.bytes, Mask: net.CIDRMask(h.Subnet.Bits(), 8*int(l.bytes)), Xor: make([]byte, l.bytes),
		}
		rules = append(rules, static("hairpin NAT: masquerade connections to a backend on the client's own bridge", l.marked(), translated(),
			meta(expr.MetaKeyOIFNAME, register1), equals(linkName(h.Bridge)...),
			l.address(l.source, register1), match{subnet}, equals(h.Subnet.Masked().Addr().AsSlice()...), masquerade()))
	}
	return base("hairpin", nftables.ChainHookPostrouting, priorityOffset(nftables.ChainPriorityNATSource, -1), nftables.ChainTypeNAT, rules...)
}
