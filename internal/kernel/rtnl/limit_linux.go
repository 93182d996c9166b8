package rtnl

import (
	"encoding/binary"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// The qdisc handle and filter preference that mark traffic control objects as ours.
const (
	limitHandle = Group << 24 // shown by tc as 6c00:
	limitFilter = Group
)

// Special tc handles (include/uapi/linux/pkt_sched.h).
const (
	handleRoot    = 0xffffffff
	handleIngress = 0xfffffff1
	ingressMajor  = 0xffff0000
	// ingressHook is the tc parent handle for filters on incoming packets. It is the same for the "ingress" and the
	// "clsact" qdisc.
	ingressHook = ingressMajor | 0xfff2
)

// Constants of the tc mirred action: TCA_EGRESS_REDIR (include/uapi/linux/tc_act/tc_mirred.h) and TC_ACT_STOLEN
// (include/uapi/linux/pkt_cls.h).
const (
	egressRedirect = 1
	actionStolen   = 4
)

// mirredSize is the size of struct tc_mirred in bytes. Its last field is the target link's index.
const mirredSize = 28

// Limit is a token bucket (tc-tbf(8)) on a link's outgoing traffic.
type Limit struct {
	Link  int    // interface index
	Rate  uint64 // bytes per second
	Burst uint32 // bytes
}

// Redirect is a tc filter that sends all of a link's incoming traffic to another link.
type Redirect struct{ Link, To int } // interface indexes

// queue returns the tbf queue limit in bytes: the burst plus 50 ms of traffic. The kernel reports the queue limit back
// unchanged, whereas it converts the burst to a time.
func queue(rate uint64, burst uint32) uint64 { return uint64(burst) + queueOf(rate) }

func queueOf(rate uint64) uint64 { return rate/20 + 10_000 }

// tick is the kernel's unit of time in traffic control, in nanoseconds (PSCHED_SHIFT in
// include/net/pkt_sched.h).
const tick = 64

// SetLimit returns a request that sets a token bucket as a link's root qdisc, replacing any other.
func SetLimit(l Limit) Request {
	r := qdisc(unix.RTM_NEWQDISC, unix.NLM_F_CREATE|unix.NLM_F_REPLACE, l.Link, handleRoot, limitHandle, "tbf")
	options := nl.NewRtAttr(nl.TCA_OPTIONS, nil)
	parameters := nl.TcTbfQopt{Limit: uint32(min(queue(l.Rate, l.Burst), 1<<32-1)), Buffer: l.Burst}
	parameters.Rate.Rate = uint32(min(l.Rate, 1<<32-1))
	// Set the link layer type. Without it, the kernel requires a rate table (transmission times by packet size).
	parameters.Rate.Linklayer = nl.LINKLAYER_ETHERNET
	options.AddRtAttr(nl.TCA_TBF_PARMS, parameters.Serialize())
	options.AddRtAttr(nl.TCA_TBF_BURST, nl.Uint32Attr(l.Burst))
	if l.Rate >= 1<<32 {
		options.AddRtAttr(nl.TCA_TBF_RATE64, nl.Uint64Attr(l.Rate))
	}
	r.AddData(options)
	return Request{message: r}
}

// RemoveLimit returns a request that deletes our token bucket from a link. It fails with EINVAL or ENOENT if the root
// qdisc is not ours.
func RemoveLimit(link int) Request {
	return Request{message: qdisc(unix.RTM_DELQDISC, 0, link, handleRoot, limitHandle, "tbf")}
}

// OpenIngress returns a request that adds an ingress qdisc to a link. It fails with EINVAL if the link has a clsact
// qdisc, which serves the same purpose.
func OpenIngress(link int) Request {
	return Request{message: qdisc(unix.RTM_NEWQDISC, unix.NLM_F_CREATE, link, handleIngress, ingressMajor, "ingress")}
}

// CloseIngress returns a request that deletes a link's ingress qdisc. The request fails with EINVAL or ENOENT if the
// link has no ingress qdisc, or has a clsact qdisc instead.
func CloseIngress(link int) Request {
	return Request{message: qdisc(unix.RTM_DELQDISC, 0, link, handleIngress, ingressMajor, "ingress")}
}

// qdisc starts a request about a queueing discipline.
func qdisc(kind, flags, link int, parent, handle uint32, name string) *nl.NetlinkRequest {
	r := nl.NewNetlinkRequest(kind, flags)
	r.AddData(&nl.TcMsg{Ifindex: int32(link), Parent: parent, Handle: handle})
	r.AddData(nl.NewRtAttr(nl.TCA_KIND, nl.ZeroTerminated(name)))
	return r
}

func filter(kind, flags, link int) *nl.NetlinkRequest {
	r := nl.NewNetlinkRequest(kind, flags)
	// The lower 16 bits of tcm_info hold the filter's protocol, in network byte order.
	all := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	r.AddData(&nl.TcMsg{Ifindex: int32(link), Parent: ingressHook, Info: limitFilter<<16 | uint32(all)})
	r.AddData(nl.NewRtAttr(nl.TCA_KIND, nl.ZeroTerminated("u32")))
	return r
}

// AddRedirect returns a request that adds the redirect filter. The link must have an ingress or clsact qdisc.
func AddRedirect(d Redirect) Request {
	r := filter(unix.RTM_NEWTFILTER, unix.NLM_F_CREATE|unix.NLM_F_EXCL, d.Link)
	options := nl.NewRtAttr(nl.TCA_OPTIONS, nil)
	options.AddRtAttr(nl.TCA_U32_SEL, everything())
	action := options.AddRtAttr(nl.TCA_U32_ACT, nil).AddRtAttr(1, nil)
	action.AddRtAttr(nl.TCA_ACT_KIND, nl.ZeroTerminated("mirred"))
	// struct tc_mirred (include/uapi/linux/tc_act/tc_mirred.h) has seven fields: index, capabilities, action, two
	// counters, mirror or redirect, and the target link.
	var mirred []byte
	for _, number := range []uint32{0, 0, actionStolen, 0, 0, egressRedirect, uint32(d.To)} {
		mirred = binary.NativeEndian.AppendUint32(mirred, number)
	}
	action.AddRtAttr(nl.TCA_ACT_OPTIONS, nil).AddRtAttr(nl.TCA_MIRRED_PARMS, mirred)
	r.AddData(options)
	return Request{message: r}
}

// AddClassifier returns a request that adds a u32 filter which matches all packets and has no action.
func AddClassifier(link int) Request {
	r := filter(unix.RTM_NEWTFILTER, unix.NLM_F_CREATE|unix.NLM_F_EXCL, link)
	options := nl.NewRtAttr(nl.TCA_OPTIONS, nil)
	options.AddRtAttr(nl.TCA_U32_SEL, everything())
	r.AddData(options)
	return Request{message: r}
}

// everything returns a u32 selector that matches all packets, by a single key with a zero mask.
func everything() []byte {
	all := nl.TcU32Sel{Flags: nl.TC_U32_TERMINAL, Nkeys: 1, Keys: []nl.TcU32Key{{}}}
	return all.Serialize()
}

// RemoveRedirect returns a request that deletes our ingress filter. It fails with EINVAL or ENOENT if there is none.
func RemoveRedirect(link int) Request {
	return Request{message: filter(unix.RTM_DELTFILTER, 0, link)}
}

func allQdiscs() Request {
	r := nl.NewNetlinkRequest(unix.RTM_GETQDISC, 0)
	r.AddData(&nl.TcMsg{})
	return Request{message: r}
}

func filtersOf(link int) Request {
	r := nl.NewNetlinkRequest(unix.RTM_GETTFILTER, 0)
	r.AddData(&nl.TcMsg{Ifindex: int32(link), Parent: ingressHook})
	return Request{message: r}
}

// discipline is a parsed qdisc: either one of our token buckets (tbf), or a qdisc that handles incoming traffic.
type discipline struct {
	limit   Limit
	ingress bool
}

func parseQdisc(body []byte) (discipline, bool) {
	if len(body) < nl.SizeofTcMsg {
		return discipline{}, false
	}
	header := nl.DeserializeTcMsg(body)
	attributes, err := parseAttributes(body[nl.SizeofTcMsg:])
	if err != nil {
		return discipline{}, false
	}
	d := discipline{limit: Limit{Link: int(header.Ifindex)}, ingress: header.Parent == handleIngress && parseBlocks(body[nl.SizeofTcMsg:]) == Blocks{}}
	ours := header.Parent == handleRoot && header.Handle == limitHandle
	for _, a := range attributes {
		if a.kind == nl.TCA_OPTIONS && ours {
			ours = d.limit.parse(a.value)
		}
	}
	return d, ours || d.ingress
}

// parse reads the options of a tbf qdisc into l, and reports whether they are valid. It leaves l.Burst zero if the
// bucket size does not match the queue limit, which means that another program has changed the qdisc.
func (l *Limit) parse(data []byte) bool {
	attributes, err := parseAttributes(data)
	if err != nil {
		return false
	}
	var parameters *nl.TcTbfQopt
	for _, a := range attributes {
		switch {
		case a.kind == nl.TCA_TBF_PARMS && len(a.value) >= nl.SizeofTcTbfQopt:
			parameters = nl.DeserializeTcTbfQopt(a.value)
			l.Rate = max(l.Rate, uint64(parameters.Rate.Rate))
		case a.kind == nl.TCA_TBF_RATE64 && len(a.value) >= 8:
			l.Rate = binary.NativeEndian.Uint64(a.value)
		}
	}
	if parameters == nil || l.Rate == 0 {
		return false
	}
	if waiting := queueOf(l.Rate); uint64(parameters.Limit) > waiting {
		burst := uint64(parameters.Limit) - waiting
		// Check that the reported bucket size, in ticks, matches the burst. Allow 2% for the kernel's rounding, and
		// skip the check if the size overflows the kernel's 32-bit field.
		filled := burst * 1_000_000_000 / l.Rate / tick
		if have := uint64(parameters.Buffer); filled >= 1<<32 || (have <= filled+filled/50+2 && filled <= have+have/50+2) {
			l.Burst = uint32(burst)
		}
	}
	return true
}

// parseFilter parses one of our redirect filters.
func parseFilter(body []byte) (Redirect, bool) {
	if len(body) < nl.SizeofTcMsg {
		return Redirect{}, false
	}
	header := nl.DeserializeTcMsg(body)
	if header.Info>>16 != limitFilter {
		return Redirect{}, false
	}
	d := Redirect{Link: int(header.Ifindex)}
	value := body[nl.SizeofTcMsg:]
	for _, step := range []uint16{nl.TCA_OPTIONS, nl.TCA_U32_ACT, 1, nl.TCA_ACT_OPTIONS, nl.TCA_MIRRED_PARMS} {
		attributes, err := parseAttributes(value)
		if err != nil {
			return Redirect{}, false
		}
		value = nil
		for _, a := range attributes {
			if a.kind == step {
				value = a.value
			}
		}
	}
	if len(value) < mirredSize {
		return Redirect{}, false
	}
	d.To = int(number(value[mirredSize-4:]))
	return d, d.To > 0
}
