package nft

import (
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// slotSeed seeds the load-balancing hash, so that all hosts hash a connection to the same slot. Without a seed, the
// kernel would pick a random seed for each rule.
const slotSeed = 1

// slotting says how a connection is hashed to one of a port's slots. Each slotting needs its own rules.
type slotting struct {
	size int
	// affinity is true if the hash omits the client's port, so that a client always gets the same slot.
	affinity bool
}

// first returns the number of the first slot. All slottings share the same maps, but each uses its own range of slot
// numbers, so that only the rule for a port's own slotting finds that port's elements.
func (s slotting) first() uint32 {
	const firstWithAffinity = 1 << 16 // above the slots of all netstate.IngressSizes
	if s.affinity {
		return uint32(firstWithAffinity + s.size - netstate.IngressSlots)
	}
	return uint32(s.size - netstate.IngressSlots)
}

// slotKey returns the map key field for one of a port's slots in an IP family.
func slotKey(p netstate.IngressPort, slots []netstate.IngressSlot, index int) []byte {
	return native(slotting{len(slots), p.Affinity}.first() + uint32(index))
}

// slottings returns the slottings that the ports use, and always the default one. Including the default, which has the
// smallest size, means that adding a first backend does not change any rules.
func slottings(ports []netstate.IngressPort) (out []slotting) {
	for _, affinity := range []bool{false, true} {
		for _, size := range netstate.IngressSizes() {
			smallest := size == netstate.IngressSlots
			uses := func(p netstate.IngressPort) bool {
				return p.Affinity == affinity && (smallest || len(p.IPv4) == size || len(p.IPv6) == size)
			}
			if (smallest && !affinity) || slices.ContainsFunc(ports, uses) {
				out = append(out, slotting{size, affinity})
			}
		}
	}
	return out
}

// slot loads the protocol, the destination port, and the connection's slot.
func (l ingressLayout) slot(s slotting) match { return l.slotBy(destinationPort(behindOne), s) }

// slotBy loads the key for a map of backends. The key's three fields are the protocol, a value that identifies the
// service, and a load-balancing slot. The "second" expression loads the second field. The slot is a hash of the source
// address and, without affinity, the source port.
func (l ingressLayout) slotBy(second match, s slotting) match {
	source, length := l.loadClient(!s.affinity)
	return all(source, transport(), second, match{
		&expr.Hash{SourceRegister: clientRegister, DestRegister: behindTwo, Length: length, Modulus: uint32(s.size), Offset: s.first(), Seed: slotSeed, Type: expr.HashTypeJenkins},
	})
}

// clientRegister is past the registers of every key that includes a hash of the client.
const clientRegister = unix.NFT_REG32_08

// loadClient loads the source address, and optionally the source port, into clientRegister. It also returns their length.
func (f family) loadClient(withPort bool) (source match, length uint32) {
	source = f.address(f.source, clientRegister)
	if !withPort {
		return source, f.bytes
	}

	sourcePort := &expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: offsetSourcePort, Len: 2, DestRegister: clientRegister + f.bytes/4}
	return append(source, sourcePort), f.bytes + 4
}
