package rtnl

import (
	"bytes"
	"context"
	"encoding/binary"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Netlink attributes and the special link index for shared tc blocks (include/uapi/linux/rtnetlink.h).
const (
	attributeIngressBlock = 13
	attributeEgressBlock  = 14
	anyLinkOfBlock        = -1 // TCM_IFINDEX_MAGIC_BLOCK
)

// Blocks holds the indexes of the shared tc blocks of a link's clsact qdisc; zero means not shared. All links with a
// block share its filters, which are deleted with the last such link.
type Blocks struct{ Ingress, Egress uint32 }

// AddBlocks returns a request that adds a clsact qdisc with shared blocks to a link. It fails with EEXIST if the link
// has a clsact or ingress qdisc.
func AddBlocks(link int, b Blocks) Request {
	r := qdisc(unix.RTM_NEWQDISC, unix.NLM_F_CREATE|unix.NLM_F_EXCL, link, handleIngress, ingressMajor, "clsact")
	if b.Ingress != 0 {
		r.AddData(nl.NewRtAttr(attributeIngressBlock, nl.Uint32Attr(b.Ingress)))
	}
	r.AddData(nl.NewRtAttr(attributeEgressBlock, nl.Uint32Attr(b.Egress)))
	return Request{message: r}
}

// RemoveBlocks returns a request that deletes a link's clsact qdisc.
func RemoveBlocks(link int) Request {
	return Request{message: qdisc(unix.RTM_DELQDISC, 0, link, handleIngress, ingressMajor, "clsact")}
}

// Blocks returns the tc blocks of all links that have a clsact or ingress qdisc, by link index.
func (c *Conn) Blocks(ctx context.Context) (map[int]Blocks, error) {
	out := make(map[int]Blocks)
	return out, c.Dump(ctx, allQdiscs(), func() { clear(out) }, func(body []byte) {
		if len(body) >= nl.SizeofTcMsg && nl.DeserializeTcMsg(body).Parent == handleIngress {
			out[int(nl.DeserializeTcMsg(body).Ifindex)] = parseBlocks(body[nl.SizeofTcMsg:])
		}
	})
}

func parseBlocks(data []byte) Blocks {
	return Blocks{number(findAttribute(data, attributeIngressBlock)), number(findAttribute(data, attributeEgressBlock))}
}

// SetProgram returns a request that installs an eBPF program as our filter in a shared block. Some link must already
// use the block.
func SetProgram(block uint32, fd int, name string) Request {
	r := nl.NewNetlinkRequest(unix.RTM_NEWTFILTER, unix.NLM_F_CREATE|unix.NLM_F_REPLACE)
	all := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	r.AddData(&nl.TcMsg{Ifindex: anyLinkOfBlock, Parent: block, Handle: 1, Info: limitFilter<<16 | uint32(all)})
	r.AddData(nl.NewRtAttr(nl.TCA_KIND, nl.ZeroTerminated("bpf")))
	options := nl.NewRtAttr(nl.TCA_OPTIONS, nil)
	options.AddRtAttr(nl.TCA_BPF_FD, nl.Uint32Attr(uint32(fd)))
	options.AddRtAttr(nl.TCA_BPF_NAME, nl.ZeroTerminated(name))
	options.AddRtAttr(nl.TCA_BPF_FLAGS, nl.Uint32Attr(nl.TCA_BPF_FLAG_ACT_DIRECT))
	r.AddData(options)
	return Request{message: r}
}

// Program returns the ID of the eBPF program that the named filter in a shared tc block runs, or zero if there is no
// such filter.
func (c *Conn) Program(ctx context.Context, block uint32, name string) (id uint32, err error) {
	r := nl.NewNetlinkRequest(unix.RTM_GETTFILTER, 0)
	r.AddData(&nl.TcMsg{Ifindex: anyLinkOfBlock, Parent: block})
	err = c.Dump(ctx, Request{message: r}, func() { id = 0 }, func(body []byte) {
		options := findAttribute(body[min(nl.SizeofTcMsg, len(body)):], nl.TCA_OPTIONS)
		if bytes.Equal(findAttribute(options, nl.TCA_BPF_NAME), nl.ZeroTerminated(name)) {
			id = number(findAttribute(options, nl.TCA_BPF_ID))
		}
	})
	return id, err
}
