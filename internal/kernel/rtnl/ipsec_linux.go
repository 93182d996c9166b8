package rtnl

import (
	"context"
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nlsocket"
	"github.com/docker/libnetwork/internal/netstate"
)

// IPsec constants. The kernel calls IPsec xfrm (include/uapi/linux/xfrm.h).
const (
	cipher = "rfc4106(gcm(aes))"
	// checkBits is the length in bits of each packet's ICV (RFC 4106 section 6), the same as Docker Engine uses.
	checkBits = 64
	// unlimited is XFRM_INF.
	unlimited = ^uint64(0)
	outwards  = 1 // XFRM_POLICY_OUT
	// modeTransport is XFRM_MODE_TRANSPORT.
	modeTransport = 0
)

// DialIPsec opens an XFRM netlink socket, for IPsec states and policies, in the calling thread's namespace. This may
// load a kernel module.
func DialIPsec() (*Conn, error) { return dial(unix.NETLINK_XFRM) }

// GroupsIPsec are the XFRM multicast groups for changes to states and policies.
const GroupsIPsec = 1<<(nl.XFRMNLGRP_SA-1) | 1<<(nl.XFRMNLGRP_POLICY-1)

// LosesIPsec reports whether the XFRM notifications in a datagram suggest that another program has deleted our IPsec
// states or policies. The "ours" parameter lists the reqids that identify our states and policies.
func LosesIPsec(datagram []byte, ours ...uint32) (loses bool) {
	err := nlsocket.EachMessage(datagram, func(m nlsocket.Message) {
		deletesOurs := func(head int) bool {
			return !slices.Contains(ours, m.Sender) && slices.Contains(ours, requestOf(m.Body, head))
		}
		switch m.Type {
		case nl.XFRM_MSG_FLUSHSA, nl.XFRM_MSG_FLUSHPOLICY:
			loses = true
		case nl.XFRM_MSG_DELSA:
			loses = loses || deletesOurs(nl.SizeofXfrmUsersaId)
		case nl.XFRM_MSG_DELPOLICY:
			loses = loses || deletesOurs(nl.SizeofXfrmUserpolicyId)
		}
	})
	return loses || err != nil
}

// requestOf returns the reqid of the state or policy in a notification. head is the length of the fixed header before
// the attributes.
func requestOf(body []byte, head int) uint32 {
	attributes, err := parseAttributes(body[min(head, len(body)):])
	if err != nil {
		return 0
	}
	for _, a := range attributes {
		switch {
		case a.kind == nl.XFRMA_SA && len(a.value) >= nl.SizeofXfrmUsersaInfo:
			return nl.DeserializeXfrmUsersaInfo(a.value).Reqid
		case a.kind == nl.XFRMA_TMPL && len(a.value) >= nl.SizeofXfrmUserTmpl:
			return nl.DeserializeXfrmUserTmpl(a.value).Reqid
		}
	}
	return 0
}

// State is a security association of ESP in transport mode, from one address to another.
type State struct {
	From, To netip.Addr
	netstate.Association
	// Request is the reqid, by which we recognise our own SAs.
	Request uint32
}

// Policy is an outbound IPsec policy. It matches VXLAN packets whose source port is in netstate.ChannelPorts, and names
// the security association ([State]) that encrypts them.
type Policy struct {
	From, To netip.Addr
	// Port is the UDP destination port of the VXLAN packets.
	Port uint16
	// SPI and Request (the reqid) identify the security association that the policy uses.
	SPI, Request uint32
}

// AddState returns a request that adds an SA. It has no replay window: a restarted host numbers its packets from the
// start again with the same key, and a window would drop them.
func AddState(s State) Request {
	r := nl.NewNetlinkRequest(nl.XFRM_MSG_NEWSA, unix.NLM_F_CREATE|unix.NLM_F_EXCL)
	info := &nl.XfrmUsersaInfo{Reqid: s.Request, Family: unix.AF_INET, Mode: modeTransport, Lft: forever()}
	info.Id = nl.XfrmId{Daddr: xfrmAddress(s.To), Spi: nl.Swap32(s.SPI), Proto: unix.IPPROTO_ESP}
	info.Saddr = xfrmAddress(s.From)
	r.AddData(info)
	algorithm := &nl.XfrmAlgoAEAD{AlgKeyLen: uint32(len(s.Key) * 8), AlgICVLen: checkBits, AlgKey: []byte(s.Key)}
	copy(algorithm.AlgName[:], cipher)
	r.AddData(nl.NewRtAttr(nl.XFRMA_ALG_AEAD, algorithm.Serialize()))
	return Request{message: r}
}

// RemoveState returns a request that deletes the SA with that destination and SPI.
func RemoveState(s State) Request {
	r := nl.NewNetlinkRequest(nl.XFRM_MSG_DELSA, 0)
	r.Pid = s.Request // the kernel echoes this in the notification, which marks the deletion as ours
	r.AddData(&nl.XfrmUsersaId{Daddr: xfrmAddress(s.To), Spi: nl.Swap32(s.SPI), Family: unix.AF_INET, Proto: unix.IPPROTO_ESP})
	return Request{message: r}
}

// SetPolicy returns a request that adds or replaces the policy for a pair of addresses and a port.
func SetPolicy(p Policy) Request {
	r := nl.NewNetlinkRequest(nl.XFRM_MSG_UPDPOLICY, 0)
	r.AddData(&nl.XfrmUserpolicyInfo{Sel: p.selector(), Lft: forever(), Dir: outwards})
	template := &nl.XfrmUserTmpl{
		XfrmId: nl.XfrmId{Daddr: xfrmAddress(p.To), Spi: nl.Swap32(p.SPI), Proto: unix.IPPROTO_ESP},
		Family: unix.AF_INET, Saddr: xfrmAddress(p.From), Reqid: p.Request, Mode: modeTransport,
		Aalgos: ^uint32(0), Ealgos: ^uint32(0), Calgos: ^uint32(0), // allow any algorithm
	}
	r.AddData(nl.NewRtAttr(nl.XFRMA_TMPL, template.Serialize()))
	return Request{message: r}
}

// RemovePolicy returns a request that deletes the IPsec policy for a pair of addresses and a port.
func RemovePolicy(p Policy) Request {
	r := nl.NewNetlinkRequest(nl.XFRM_MSG_DELPOLICY, 0)
	r.Pid = p.Request
	r.AddData(&nl.XfrmUserpolicyId{Sel: p.selector(), Dir: outwards})
	return Request{message: r}
}

func (p Policy) selector() nl.XfrmSelector {
	ports := netstate.ChannelPorts()
	return nl.XfrmSelector{
		Saddr: xfrmAddress(p.From), Daddr: xfrmAddress(p.To), PrefixlenS: uint8(p.From.BitLen()), PrefixlenD: uint8(p.To.BitLen()),
		Family: unix.AF_INET, Proto: unix.IPPROTO_UDP, Dport: nl.Swap16(p.Port), DportMask: ^uint16(0),
		Sport: nl.Swap16(ports.First), SportMask: nl.Swap16(^(ports.First ^ ports.Last)),
	}
}

// States returns all IPv4 ESP security associations.
func (c *Conn) States(ctx context.Context) ([]State, error) {
	return dump(ctx, c, Request{message: nl.NewNetlinkRequest(nl.XFRM_MSG_GETSA, 0)}, parseState)
}

func parseState(body []byte) (s State, ok bool) {
	if len(body) < nl.SizeofXfrmUsersaInfo {
		return s, false
	}
	info := nl.DeserializeXfrmUsersaInfo(body)
	if info.Family != unix.AF_INET || info.Id.Proto != unix.IPPROTO_ESP {
		return s, false
	}
	s = State{From: fromXfrm(info.Saddr), To: fromXfrm(info.Id.Daddr), Request: info.Reqid}
	s.SPI = nl.Swap32(info.Id.Spi)
	attributes, err := parseAttributes(body[nl.SizeofXfrmUsersaInfo:])
	if err != nil {
		return s, false
	}
	for _, a := range attributes {
		if a.kind == nl.XFRMA_ALG_AEAD && len(a.value) >= keyOffset {
			key := a.value[keyOffset:]
			s.Key = netstate.Secret(key[:min(len(key), int(binary.NativeEndian.Uint32(a.value[nameBytes:])/8))])
		}
	}
	return s, true
}

// Layout of struct xfrm_algo_aead: a name, the key and ICV lengths in bits, and the key.
const (
	nameBytes = 64
	keyOffset = nameBytes + 8
)

// Policies returns the IPsec policies of the form that SetPolicy creates.
func (c *Conn) Policies(ctx context.Context) ([]Policy, error) {
	return dump(ctx, c, Request{message: nl.NewNetlinkRequest(nl.XFRM_MSG_GETPOLICY, 0)}, parsePolicy)
}

func parsePolicy(body []byte) (p Policy, ok bool) {
	if len(body) < nl.SizeofXfrmUserpolicyInfo {
		return p, false
	}
	info := nl.DeserializeXfrmUserpolicyInfo(body)
	p = Policy{From: fromXfrm(info.Sel.Saddr), To: fromXfrm(info.Sel.Daddr), Port: nl.Swap16(info.Sel.Dport)}
	if info.Dir != outwards || info.Sel != p.selector() {
		return p, false
	}
	attributes, err := parseAttributes(body[nl.SizeofXfrmUserpolicyInfo:])
	if err != nil {
		return p, false
	}
	for _, a := range attributes {
		if a.kind == nl.XFRMA_TMPL && len(a.value) == nl.SizeofXfrmUserTmpl {
			template := nl.DeserializeXfrmUserTmpl(a.value)
			p.SPI, p.Request, ok = nl.Swap32(template.XfrmId.Spi), template.Reqid, true
		}
	}
	return p, ok
}

func forever() nl.XfrmLifetimeCfg {
	return nl.XfrmLifetimeCfg{SoftByteLimit: unlimited, HardByteLimit: unlimited, SoftPacketLimit: unlimited, HardPacketLimit: unlimited}
}

func xfrmAddress(a netip.Addr) (out nl.XfrmAddress) {
	copy(out[:], a.AsSlice())
	return out
}

func fromXfrm(a nl.XfrmAddress) netip.Addr { return netip.AddrFrom4([4]byte(a[:4])) }
