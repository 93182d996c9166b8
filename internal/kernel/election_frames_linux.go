package kernel

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// Hosts elect which of them holds a floating address by exchanging ARP probes (RFC 5227 section 2.1.1) or neighbour
// solicitations (RFC 4861 section 4.3). Each carries a six-byte tag: electionMagic, the message kind, flags and the
// election term. The tag is in the probe's target MAC address or in a nonce option (RFC 3971 section 5.3.2), which
// other machines ignore.
const (
	electionMagic           = "dn"
	flagWatched, flagCutOff = 1, 2
	maxElectionFrame        = 256
)

// Neighbour discovery (RFC 4861 section 4): message types, option types, and offsets in a frame.
const (
	ndSolicitation, ndAdvertisement   = 135, 136
	ndSourceMAC, ndTargetMAC, ndNonce = 1, 2, 14
	ndNextHeader, ndHopLimit          = ethernetHeader + 6, ethernetHeader + 7
	ndType                            = ethernetHeader + ipv6Header
	ndTarget, ndOptions               = ndType + 8, ndType + 24
	ndOptionUnit, ndOnLinkHopLimit    = 8, 255
)

// electionFrames encodes and decodes the ARP or NDP frames of the election for one floating address.
type electionFrames struct {
	address netip.Addr
	// source is the host's own IP address on the segment.
	source netip.Addr
	// mac is the host's own MAC address on the segment.
	mac netstate.MAC
}

func (f electionFrames) etherType() uint16 {
	if f.address.Is4() {
		return unix.ETH_P_ARP
	}
	return unix.ETH_P_IPV6
}

// filter returns a BPF program that passes frames that may concern the floating address. It drops clients' ordinary ARP
// requests.
func (f electionFrames) filter() []bpf.Instruction {
	address := f.address.AsSlice()
	last := binary.BigEndian.Uint32(address[len(address)-4:])
	verdicts := []bpf.Instruction{bpf.RetConstant{Val: maxElectionFrame}, bpf.RetConstant{Val: 0}}
	if f.address.Is4() {
		return append([]bpf.Instruction{
			bpf.LoadAbsolute{Off: ethernetHeader + arpSenderIP, Size: 4}, bpf.JumpIf{Cond: bpf.JumpEqual, Val: last, SkipTrue: 3},
			bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: 0, SkipTrue: 3},
			bpf.LoadAbsolute{Off: ethernetHeader + arpTargetIP, Size: 4}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: last, SkipTrue: 1},
		}, verdicts...)
	}
	return append([]bpf.Instruction{
		bpf.LoadAbsolute{Off: ndNextHeader, Size: 1}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.IPPROTO_ICMPV6, SkipTrue: 3},
		bpf.LoadAbsolute{Off: ndTarget + 12, Size: 4}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: last, SkipTrue: 1},
	}, verdicts...)
}

// encode returns the frames of a message.
func (f electionFrames) encode(m netstate.ElectionMessage) [][]byte {
	var flags byte
	if m.Watched {
		flags |= flagWatched
	}
	if m.CutOff {
		flags |= flagCutOff
	}
	tag := binary.BigEndian.AppendUint16(append([]byte(electionMagic), byte(m.Kind), flags), m.Term)
	switch {
	case f.address.Is4():
		to := cmp.Or(m.MAC, netstate.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff})
		return [][]byte{slices.Concat(to[:], f.mac[:], []byte{0x08, 0x06, 0, 1, 0x08, 0x00, 6, 4, 0, arpRequest}, f.mac[:], make([]byte, 4), tag, f.address.AsSlice())}
	case !m.MAC.IsZero():
		return [][]byte{f.solicitation(m.MAC, f.address.As16(), tag)}
	}
	// Send to both the all-nodes group and the address's solicited-node group. The first reaches standby hosts, which
	// have not joined the solicited-node group. The second reaches any other machine that has the address, which need
	// not answer a solicitation sent to all nodes (RFC 4861 section 7.2.2).
	a := f.address.As16()
	return [][]byte{
		f.solicitation(netstate.MAC{0x33, 0x33, 0, 0, 0, 1}, netip.IPv6LinkLocalAllNodes().As16(), tag),
		f.solicitation(netstate.MAC{0x33, 0x33, 0xff, a[13], a[14], a[15]}, [16]byte{0xff, 0x02, 11: 1, 0xff, a[13], a[14], a[15]}, nil),
	}
}

// solicitation returns a neighbour solicitation frame for the floating address. A non-nil tag is added as a nonce
// option.
func (f electionFrames) solicitation(to netstate.MAC, destination [16]byte, tag []byte) []byte {
	icmp := slices.Concat([]byte{ndSolicitation, 7: 0}, f.address.AsSlice(), []byte{ndSourceMAC, 1}, f.mac[:])
	if tag != nil {
		icmp = slices.Concat(icmp, []byte{ndNonce, 1}, tag)
	}
	source := f.source.As16()
	binary.BigEndian.PutUint16(icmp[2:], checksum(source, destination, icmp))
	header := []byte{0x86, 0xdd, 6 << 4, 0, 0, 0, 0, byte(len(icmp)), unix.IPPROTO_ICMPV6, ndOnLinkHopLimit}
	return slices.Concat(to[:], f.mac[:], header, source[:], destination[:], icmp)
}

// announcement returns a gratuitous ARP or neighbour advertisement that maps the floating address to the given MAC
// address. The frame's Ethernet source is always this host's own MAC address. The announced address may belong to
// another host, and switches must not learn it on this host's port.
func (f electionFrames) announcement(mac netstate.MAC) []byte {
	build := neighborAdvertisement
	if f.address.Is4() {
		build = arpAnnouncement
	}
	frame := build(mac, f.address)
	copy(frame[len(mac):], f.mac[:])
	return frame
}

// decode parses a frame as an election message, and reports whether it is one.
func (f electionFrames) decode(frame []byte) (m netstate.ElectionMessage, is bool) {
	address := f.address.AsSlice()
	if f.address.Is4() {
		if len(frame) < ethernetHeader+arpLength {
			return m, false
		}
		arp := frame[ethernetHeader:]
		m.MAC = netstate.MAC(arp[arpSenderMAC:])
		if bytes.HasPrefix(arp[arpSenderIP:], address) {
			return m, true
		} else if !bytes.HasPrefix(arp[arpTargetIP:], address) {
			return m, false
		}
		return decodeTag(m.MAC, arp[arpTargetMAC:arpTargetIP])
	}
	if len(frame) < ndOptions || frame[ndHopLimit] != ndOnLinkHopLimit || !bytes.HasPrefix(frame[ndTarget:], address) {
		return m, false
	}
	m.MAC = netstate.MAC(frame[len(m.MAC):])
	switch frame[ndType] {
	case ndSolicitation:
		return decodeTag(m.MAC, ndOption(frame[ndOptions:], ndNonce))
	case ndAdvertisement:
		if mac := ndOption(frame[ndOptions:], ndTargetMAC); mac != nil {
			m.MAC = netstate.MAC(mac)
		}
		return m, true
	}
	return m, false
}

func decodeTag(from netstate.MAC, tag []byte) (m netstate.ElectionMessage, is bool) {
	if !bytes.HasPrefix(tag, []byte(electionMagic)) {
		return m, false
	}
	m = netstate.ElectionMessage{
		Kind: netstate.ElectionKind(tag[2]), MAC: from, Watched: tag[3]&flagWatched != 0, CutOff: tag[3]&flagCutOff != 0, Term: binary.BigEndian.Uint16(tag[4:]),
	}
	return m, m.Kind != netstate.ElectionAnswer
}

// ndOption returns the first six bytes of an option's value; nil if there is no such option.
func ndOption(options []byte, kind byte) []byte {
	for len(options) >= ndOptionUnit && options[1] > 0 {
		if options[0] == kind {
			return options[2:ndOptionUnit]
		}
		options = options[min(len(options), int(options[1])*ndOptionUnit):]
	}
	return nil
}
