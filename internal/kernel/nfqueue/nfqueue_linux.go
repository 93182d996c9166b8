package nfqueue

import (
	"encoding/binary"
	"errors"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/nlsocket"
)

// Messages and attributes (include/uapi/linux/netfilter/nfnetlink_queue.h).
const (
	messagePacket  = unix.NFNL_SUBSYS_QUEUE << 8
	messageVerdict = unix.NFNL_SUBSYS_QUEUE<<8 | 1
	messageConfig  = unix.NFNL_SUBSYS_QUEUE<<8 | 2

	configCommand, configParameters, configLength, configMask, configFlags = 1, 2, 3, 4, 5
	commandBind, copyPacket                                                = 1, 2
	flagFailOpen, flagGSO                                                  = 1 << 0, 1 << 2

	attributeHeader, attributeVerdict, attributeMark, attributePayload = 1, 2, 3, 10
	verdictDrop, verdictAccept                                         = 0, 1

	// genericSize is the size of struct nfgenmsg, and headerSize that of struct nfqnl_msg_packet_hdr.
	genericSize, headerSize = 4, 7
)

const (
	// socketBuffer is the receive buffer size in bytes, and queueLength the most packets that wait in one queue. Each is several
	// times what the rules queue for one container in a burst.
	socketBuffer, queueLength = 64 << 20, 1 << 14
	// copiedBytes is the most that the kernel copies of a packet, and datagramSize leaves room for the other attributes.
	copiedBytes, datagramSize = 0xffff, 68 << 10
)

// Queue is a queue to bind to.
type Queue struct {
	Number uint16
	// FailOpen makes the kernel accept the packets that do not fit into the queue, instead of dropping them.
	FailOpen bool
}

// Packet is a queued packet.
type Packet struct {
	Queue uint16
	// Hook is the netfilter hook that queued the packet, such as NF_INET_PRE_ROUTING.
	Hook uint8
	Mark uint32
	// Payload starts with the IP header. It may hold several TCP segments as one, and is then cut off near 64 KiB. It is valid
	// only until the verdict is returned.
	Payload []byte
}

// Verdict says what becomes of a packet.
type Verdict struct {
	// Accept passes the packet to the next base chain, with Mark as its mark.
	Accept bool
	Mark   uint32
}

// Reader is bound to some queues. A queue can have only one reader. When that is closed, the kernel drops the waiting packets.
type Reader struct{ file *os.File }

// Open binds to queues in the calling thread's namespace.
func Open(queues ...Queue) (*Reader, error) {
	const op = "read the firewall's queue (CONFIG_NETFILTER_NETLINK_QUEUE, module nfnetlink_queue)"
	socket, err := nlsocket.Subscribe(nlsocket.Subscription{Protocol: unix.NETLINK_NETFILTER, Buffer: socketBuffer})
	if err != nil {
		return nil, errno.Wrap(op, err)
	}

	for _, q := range queues {
		if err := bind(socket, q); err != nil {
			return nil, errno.Wrap(op, errors.Join(err, socket.Close()))
		}
	}

	return &Reader{file: socket.File()}, nil
}

func bind(socket *nlsocket.Socket, q Queue) error {
	flags := uint32(flagGSO) // without it, the kernel would split a large packet, and queue each segment
	if q.FailOpen {
		flags |= flagFailOpen
	}

	request := appendHeader(nil, messageConfig, q.Number)
	request = appendAttribute(request, configCommand, commandBind<<24)
	request = appendAttribute(request, configParameters, copiedBytes, copyPacket<<24)
	request = appendAttribute(request, configLength, queueLength)
	request = appendAttribute(request, configMask, flagGSO|flagFailOpen)
	request = appendAttribute(request, configFlags, flags)
	nlsocket.Seal(request, 0, 0)
	if err := socket.Send(request); err != nil {
		return err
	}

	// The kernel has handled the request, and has replied only if it failed. Packets may be waiting already, so they must
	// stay in the socket.
	reply := make([]byte, os.Getpagesize())
	size, err := socket.Peek(reply)
	if errors.Is(err, unix.EAGAIN) || (err == nil && nlsocket.FirstType(reply) != unix.NLMSG_ERROR) {
		return nil
	}
	if err == nil {
		_ = nlsocket.EachMessage(reply[:size], func(m nlsocket.Message) { err = m.Err(0) }) // an error reply is short and whole
	}

	return err
}

// Close closes the socket, which ends Serve.
func (r *Reader) Close() error { return r.file.Close() }

// Serve passes each packet to the decide callback, in the order of their arrival, until the socket fails or is closed.
func (r *Reader) Serve(decide func(Packet) Verdict) error {
	datagram, reply := make([]byte, datagramSize), []byte(nil)
	for {
		size, err := r.file.Read(datagram)
		if errors.Is(err, unix.ENOBUFS) { // the kernel has dropped packets, which their senders will repeat
			continue
		}
		if err != nil {
			return errno.Wrap("read the firewall's queue", err)
		}

		reply = reply[:0]
		err = nlsocket.EachMessage(datagram[:size], func(m nlsocket.Message) {
			// Skip error replies. A verdict fails if the kernel has flushed the queue, as it does when a base chain is deleted.
			if p, id, ok := decode(m); ok {
				reply = appendVerdict(reply, p.Queue, id, decide(p))
			}
		})
		if err == nil && len(reply) > 0 {
			_, err = r.file.Write(reply)
		}
		if err != nil {
			return errno.Wrap("answer the firewall's queue", err)
		}
	}
}

func decode(m nlsocket.Message) (p Packet, id uint32, ok bool) {
	if m.Type != messagePacket || len(m.Body) < genericSize {
		return p, 0, false
	}

	p.Queue = binary.BigEndian.Uint16(m.Body[2:])
	_ = nlsocket.EachAttribute(m.Body[genericSize:], func(kind uint16, value []byte) error { // a malformed attribute counts as absent
		switch {
		case kind == attributeHeader && len(value) >= headerSize:
			id, p.Hook, ok = binary.BigEndian.Uint32(value), value[headerSize-1], true
		case kind == attributeMark && len(value) == 4:
			p.Mark = binary.BigEndian.Uint32(value)
		case kind == attributePayload:
			p.Payload = slices.Clip(value)
		}
		return nil
	})

	return p, id, ok
}

func appendVerdict(to []byte, queue uint16, id uint32, v Verdict) []byte {
	verdict := uint32(verdictDrop)
	if v.Accept {
		verdict = verdictAccept
	}

	start := len(to)
	to = appendHeader(to, messageVerdict, queue)
	to = appendAttribute(to, attributeVerdict, verdict, id)
	to = appendAttribute(to, attributeMark, v.Mark)
	nlsocket.Seal(to[start:], 0, 0)

	return to
}

// appendHeader starts a request, which nlsocket.Seal completes.
func appendHeader(to []byte, kind, queue uint16) []byte {
	to = binary.NativeEndian.AppendUint16(append(to, 0, 0, 0, 0), kind)
	to = append(to, make([]byte, unix.SizeofNlMsghdr-6)...)

	return binary.BigEndian.AppendUint16(append(to, unix.AF_UNSPEC, unix.NFNETLINK_V0), queue)
}

// appendAttribute appends an attribute whose value consists of big-endian words.
func appendAttribute(to []byte, kind uint16, words ...uint32) []byte {
	to = binary.NativeEndian.AppendUint16(to, uint16(unix.SizeofNlAttr+4*len(words)))
	to = binary.NativeEndian.AppendUint16(to, kind)
	for _, word := range words {
		to = binary.BigEndian.AppendUint32(to, word)
	}

	return to
}
