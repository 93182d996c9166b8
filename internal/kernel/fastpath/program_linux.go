package fastpath

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// Version is the name of the learner's tc filter. It must be changed whenever that program or the layout of the maps
// changes, so that a daemon replaces the maps of another release. ForwarderVersion is the name of the forwarder's filter,
// and must be changed with that program. The first forwarder's filter had the name Version. A test enforces these rules.
const (
	Version          = "libnetwork-fastpath-1"
	ForwarderVersion = Version + ".1"
)

// FlowTime is how long a UDP flow takes the fast path before one of its datagrams has to pass the firewall again.
const FlowTime = time.Second

// Offsets in struct __sk_buff (include/uapi/linux/bpf.h).
const (
	skbLength   = 0
	skbMark     = 8
	skbProtocol = 16
	skbTagged   = 20
	skbPriority = 32
	skbCameBy   = 36
	skbLink     = 40
	skbIndex    = 44
)

// Sizes and offsets of headers, in bytes (IEEE 802.3, RFC 791, RFC 8200, RFC 9293).
const (
	ethernet   = 14
	headerIPv4 = 20
	headerIPv6 = 40
	headerUDP  = 8
	headerTCP  = 20
	tcpFlags   = 13
	tcpSyn     = 2
	tcpAck     = 16
	longest    = ethernet + headerIPv6 + headerTCP
)

// Offsets in the programs' stack frame. The sender's key, the receiver's key and the ports together form a flow's key.
const (
	atSender   = -64
	atReceiver = atSender + keySize
	atPorts    = atReceiver + keySize
	atScratch  = -96 // a temporary key
	atTime     = -104
	atHeaders  = -182 // the copy of the frame's headers; this offset aligns the IP header
	flowSize   = 2*keySize + 4
)

// Registers that keep their values across helper calls.
const (
	skb       = asm.R6
	protocol  = asm.R7
	flags     = asm.R8 // the sender's and receiver's flags, combined
	otherLink = asm.R9
)

// probe is a tc_index value. The forwarder program sets it on a packet to ask the learner program to record the
// packet's flow. A container gains nothing by forging the value, because the learner sees only packets that have
// already passed the firewall.
const probe = 0x6c6e

// opening replaces the protocol number of an initial SYN. No IP protocol has it.
const opening = 0x100

// Jump labels.
const (
	toBridge = "full path"
	parsed   = "parsed"
)

type code = asm.Instructions

func label(name string, c code) code {
	c[0] = c[0].WithSymbol(name)
	return c
}

// asLoaded converts value to network byte order, so that it can be compared with a 16-bit header field that eBPF loads
// without swapping bytes.
func asLoaded(value uint16) int32 {
	return int32(binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, value)))
}

func move(to asm.Register, toOffset int16, from asm.Register, fromOffset, length int16, size asm.Size) (c code) {
	for at := int16(0); at < length; at += int16(size.Sizeof()) {
		c = append(c, asm.LoadMem(asm.R1, from, fromOffset+at, size), asm.StoreMem(to, toOffset+at, asm.R1, size))
	}
	return c
}

func zero(offset, length int16) code {
	c := code{asm.Mov.Imm(asm.R1, 0)}
	for at := int16(0); at < length; at += 8 {
		c = append(c, asm.StoreMem(asm.RFP, offset+at, asm.R1, asm.DWord))
	}
	return c
}

// unlessHas emits a jump to target if the frame, whose length is in R3, is shorter than length.
func unlessHas(length int32, target string) code { return code{asm.JLT.Imm(asm.R3, length, target)} }

// copyHeaders emits code that copies the start of the frame to the stack. The code leaves the copy's address in R2 and
// the frame's length in R3. Reading the frame in place would need bpf_skb_pull_data for headers in paged memory, and
// that call would reallocate the headers of every TCP segment.
func copyHeaders() code {
	return slices.Concat(zero(atHeaders-2, longest+6), code{
		asm.LoadMem(asm.R4, skb, skbLength, asm.Word),
		asm.JLT.Imm(asm.R4, ethernet+headerIPv4+headerUDP, toBridge),
		asm.LoadMem(asm.R1, skb, skbProtocol, asm.Word),
		asm.JEq.Imm(asm.R1, asLoaded(unix.ETH_P_IPV6), "long"),
		asm.JLE.Imm(asm.R4, ethernet+headerIPv4+headerTCP, "short"),
		asm.Mov.Imm(asm.R4, ethernet+headerIPv4+headerTCP),
		asm.JLE.Imm(asm.R4, longest, "short").WithSymbol("long"),
		asm.Mov.Imm(asm.R4, longest),
		asm.Mov.Reg(asm.R1, skb).WithSymbol("short"),
		asm.Mov.Imm(asm.R2, 0),
	}, stackAddress(asm.R3, atHeaders), code{
		asm.FnSkbLoadBytes.Call(),
		asm.JNE.Imm(asm.R0, 0, toBridge),
		asm.LoadMem(asm.R3, skb, skbLength, asm.Word),
	}, stackAddress(asm.R2, atHeaders))
}

// parse emits the code that reads the frame's headers. It fills in the sender's and receiver's keys (except their link
// indexes), the L4 ports, and the protocol register. UDP continues at the label parsed, and TCP with the code in tcp,
// which finds the segment's flags in R1. IPv4 options, fragments, IPv6 extension headers and VLAN tags take the full path.
func parse(tcp ...asm.Instruction) code {
	const versionAndLength, moreFragmentsAndOffset = 0x45, 0x3fff
	return slices.Concat(
		code{asm.LoadMem(asm.R1, skb, skbTagged, asm.Word), asm.JNE.Imm(asm.R1, 0, toBridge)},
		copyHeaders(), zero(atSender, -atSender),
		move(asm.RFP, atReceiver+keyMAC, asm.R2, 0, 6, asm.Half), move(asm.RFP, atSender+keyMAC, asm.R2, 6, 6, asm.Half),
		code{
			asm.LoadMem(asm.R1, skb, skbProtocol, asm.Word),
			asm.JEq.Imm(asm.R1, asLoaded(unix.ETH_P_IPV6), "ipv6"),
			asm.JNE.Imm(asm.R1, asLoaded(unix.ETH_P_IP), toBridge),
			asm.LoadMem(asm.R1, asm.R2, ethernet, asm.Byte),
			asm.JNE.Imm(asm.R1, versionAndLength, toBridge),
			asm.LoadMem(asm.R1, asm.R2, ethernet+6, asm.Half),
			asm.JSet.Imm(asm.R1, asLoaded(moreFragmentsAndOffset), toBridge),
		},
		parseFamily(familyIPv4, 9, 12, 4, headerIPv4), tcp,
		label("ipv6", unlessHas(ethernet+headerIPv6+headerUDP, toBridge)),
		parseFamily(familyIPv6, 6, 8, 16, headerIPv6), tcp)
}

// parseFamily emits the code that parses the headers of one IP version. protocolAt and sourceAt are offsets in the IP
// header. The destination address must directly follow the source address.
func parseFamily(family int64, protocolAt, sourceAt, addressSize, headerSize int16) code {
	transport := ethernet + headerSize
	return slices.Concat(
		code{asm.StoreImm(asm.RFP, atSender+keyFamily, family, asm.Half), asm.StoreImm(asm.RFP, atReceiver+keyFamily, family, asm.Half)},
		move(asm.RFP, atSender+keyAddress, asm.R2, ethernet+sourceAt, addressSize, asm.Word),
		move(asm.RFP, atReceiver+keyAddress, asm.R2, ethernet+sourceAt+addressSize, addressSize, asm.Word),
		move(asm.RFP, atPorts, asm.R2, transport, 4, asm.Word),
		code{
			asm.LoadMem(protocol, asm.R2, ethernet+protocolAt, asm.Byte),
			asm.JEq.Imm(protocol, unix.IPPROTO_UDP, parsed),
			asm.JNE.Imm(protocol, unix.IPPROTO_TCP, toBridge),
		},
		unlessHas(int32(transport+headerTCP), toBridge),
		code{asm.LoadMem(asm.R1, asm.R2, transport+tcpFlags, asm.Byte)})
}

func stackAddress(to asm.Register, offset int32) code {
	return code{asm.Mov.Reg(to, asm.RFP), asm.Add.Imm(to, offset)}
}

// lookUp emits a map lookup, which leaves a pointer to the value, or zero, in R0.
func lookUp(table int, key int32) code {
	return slices.Concat(code{asm.LoadMapPtr(asm.R1, table)}, stackAddress(asm.R2, key), code{asm.FnMapLookupElem.Call()})
}

// lookUpPart emits a lookup in the BPF map of fast path members, with a partial key. The "key" parameter is the stack
// offset of a full key. The partial key keeps only the link index and the field at the given offset and length. If the
// lookup finds nothing, the emitted code leaves the frame to the bridge.
func lookUpPart(members int, key, offset, length int16) code {
	return slices.Concat(zero(atScratch, keySize), move(asm.RFP, atScratch, asm.RFP, key, 4, asm.Word),
		move(asm.RFP, atScratch+offset, asm.RFP, key+offset, length, asm.Half),
		lookUp(members, atScratch), code{asm.JEq.Imm(asm.R0, 0, toBridge)})
}

// fullPath ends a program with TC_ACT_UNSPEC, which leaves the frame to further filters.
func fullPath() code { return code{asm.Mov.Imm(asm.R0, -1).WithSymbol(toBridge), asm.Return()} }

// forwarder returns the eBPF program that forwards frames directly between bridge ports. It runs at each port's tc
// ingress hook.
func forwarder(members, flows int) code {
	return slices.Concat(
		code{asm.Mov.Reg(skb, asm.R1)},
		parse(asm.And.Imm(asm.R1, tcpSyn|tcpAck), asm.JNE.Imm(asm.R1, tcpSyn, parsed), asm.Mov.Imm(protocol, opening), asm.Ja.Label(parsed)),
		// Look up the sender. First try a container, by link and source addresses. Then try a tunnel, by link alone.
		label(parsed, move(asm.RFP, atSender, skb, skbLink, 4, asm.Word)),
		lookUp(members, atSender), code{asm.JNE.Imm(asm.R0, 0, "sender")}, lookUpPart(members, atSender, 0, 0),
		code{asm.LoadMem(flags, asm.R0, valueFlags, asm.Word).WithSymbol("sender"), asm.And.Imm(flags, flagTCPOnly)},
		move(asm.RFP, atReceiver, asm.R0, valueLink, 4, asm.Word),
		// Look up the receiver: a container on the same bridge, or else a MAC address behind the bridge's tunnel.
		lookUp(members, atReceiver), code{asm.JNE.Imm(asm.R0, 0, "receiver")}, lookUpPart(members, atReceiver, keyMAC, 6),
		code{
			asm.LoadMem(otherLink, asm.R0, valueLink, asm.Word).WithSymbol("receiver"),
			asm.LoadMem(asm.R1, asm.R0, valueFlags, asm.Word),
			asm.Or.Reg(flags, asm.R1),
			asm.JEq.Imm(otherLink, 0, toBridge),
			asm.LoadMem(asm.R1, skb, skbLink, asm.Word),
			asm.JEq.Reg(otherLink, asm.R1, toBridge),
		},
		// Check that the fast path is enabled on the bridge for this address family.
		lookUpPart(members, atReceiver, keyFamily, 2),
		code{
			asm.JEq.Imm(protocol, unix.IPPROTO_TCP, "redirect"),
			asm.JEq.Imm(protocol, opening, "tag"),
			asm.JSet.Imm(flags, flagTCPOnly, toBridge),
			asm.StoreMem(asm.RFP, atReceiver, otherLink, asm.Word),
		},
		lookUp(flows, atSender),
		code{
			asm.JEq.Imm(asm.R0, 0, "probe"),
			asm.LoadMem(protocol, asm.R0, 0, asm.DWord), // reuse the register; the protocol is no longer needed
			asm.FnKtimeGetNs.Call(),
			asm.Sub.Reg(asm.R0, protocol),
			asm.JGT.Imm(asm.R0, int32(FlowTime), "probe"),

			asm.Mov.Imm(asm.R2, 0).WithSymbol("redirect"),
			asm.StoreMem(skb, skbIndex, asm.R2, asm.Word),
			asm.JSet.Imm(flags, flagDirect, "direct"),
			asm.Mov.Reg(asm.R1, otherLink),
			asm.FnRedirect.Call(),
			asm.Return(),

			// Clear the mark and set the packet type, as crossing a veth would.
			asm.StoreMem(skb, skbMark, asm.R2, asm.Word).WithSymbol("direct"),
			asm.Mov.Reg(asm.R1, skb),
			asm.Mov.Imm(asm.R2, unix.PACKET_HOST),
			asm.FnSkbChangeType.Call(),
			asm.Mov.Reg(asm.R1, otherLink),
			asm.Mov.Imm(asm.R2, 0),
			asm.FnRedirectPeer.Call(),
			asm.Return(),

			asm.Mov.Imm(asm.R1, netstate.FastPathPriority).WithSymbol("tag"),
			asm.StoreMem(skb, skbPriority, asm.R1, asm.Word),
			asm.Ja.Label(toBridge),

			asm.Mov.Imm(asm.R1, probe).WithSymbol("probe"),
			asm.StoreMem(skb, skbIndex, asm.R1, asm.Word),
		}, fullPath())
}

// learner returns the eBPF program that runs at the tc egress of bridge ports and records UDP flows. The program
// references the BPF map "members" without using it. The reference lets a restarted daemon find that map.
func learner(members, flows int) code {
	return slices.Concat(
		code{
			asm.Mov.Reg(skb, asm.R1),
			asm.LoadMem(asm.R1, skb, skbIndex, asm.Word),
			asm.JNE.Imm(asm.R1, probe, toBridge),
			asm.LoadMapPtr(asm.R1, members),
			asm.Mov.Imm(asm.R1, 0),
			asm.StoreMem(skb, skbIndex, asm.R1, asm.Word),
		}, parse(asm.JSet.Imm(asm.R1, tcpSyn, toBridge), asm.Ja.Label(parsed)),
		code{asm.JNE.Imm(protocol, unix.IPPROTO_UDP, toBridge).WithSymbol(parsed)},
		move(asm.RFP, atSender, skb, skbCameBy, 4, asm.Word), move(asm.RFP, atReceiver, skb, skbLink, 4, asm.Word),
		code{asm.FnKtimeGetNs.Call(), asm.StoreMem(asm.RFP, atTime, asm.R0, asm.DWord), asm.LoadMapPtr(asm.R1, flows)},
		stackAddress(asm.R2, atSender), stackAddress(asm.R3, atTime),
		code{asm.Mov.Imm(asm.R4, unix.BPF_ANY), asm.FnMapUpdateElem.Call()}, fullPath())
}
