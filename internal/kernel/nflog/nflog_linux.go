package nflog

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
)

// Messages and attributes (include/uapi/linux/netfilter/nfnetlink_log.h).
const (
	messagePacket = unix.NFNL_SUBSYS_ULOG << 8
	messageConfig = unix.NFNL_SUBSYS_ULOG<<8 | 1

	configCommand, configBuffer, configTimeout, configFlags = 1, 3, 4, 6
	commandBind, flagSequence                               = 1, 1

	attributePortIn, attributePortOut                    = 6, 7
	attributePayload, attributePrefix, attributeSequence = 9, 10, 12

	// genericSize is the size of struct nfgenmsg, which precedes the attributes.
	genericSize = 4
)

const (
	// socketBuffer is the receive buffer size in bytes, enough for a second or two at the highest rate that the rules
	// log.
	socketBuffer = 4 << 20
	// The kernel sends a batch when it has batchBytes, or batchTime hundredths of a second after its first packet.
	batchBytes, batchTime = 16 << 10, 1
	// longestBatch is batchTime, and the two ticks by which the timer can be late on a kernel with 100 Hz.
	longestBatch = (batchTime + 2) * 10 * time.Millisecond
)

// Reader reads the packets of an nflog group. A group can have only one reader.
type Reader struct {
	conn  *netlink.Conn
	names names
	// next is the sequence number that the next packet has if none is lost.
	next uint32

	// acknowledged has the sequence numbers of the acknowledgements that the last Read has received.
	acknowledged []uint32
	// flushes maps the sequence number of each waiting Flush to the channel that ends its wait.
	flushes  sync.Map
	sequence atomic.Uint32
	closed   chan struct{}
}

// Open binds to an nflog group in the calling thread's namespace.
func Open(group uint16) (*Reader, error) {
	const op = "read the firewall's log (CONFIG_NETFILTER_NETLINK_LOG, module nfnetlink_log)"
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil, errno.Wrap(op, err)
	}
	config := netlink.NewAttributeEncoder()
	config.ByteOrder = binary.BigEndian
	config.Uint8(configCommand, commandBind)
	config.Uint32(configBuffer, batchBytes)
	config.Uint32(configTimeout, batchTime)
	config.Uint16(configFlags, flagSequence)
	attributes, err := config.Encode()
	// Turn off ENOBUFS reporting. While it is on, an overrun makes the kernel discard all packets until the buffer is
	// empty. Losses are detected from gaps in the sequence numbers instead.
	if err = errors.Join(err, conn.SetReadBuffer(socketBuffer), conn.SetOption(netlink.NoENOBUFS, true)); err == nil {
		_, err = conn.Execute(netlink.Message{
			Header: netlink.Header{Type: messageConfig, Flags: netlink.Request | netlink.Acknowledge},
			Data:   append(binary.BigEndian.AppendUint16([]byte{unix.AF_UNSPEC, unix.NFNETLINK_V0}, group), attributes...),
		})
	}
	if err != nil {
		return nil, errno.Wrap(op, errors.Join(err, conn.Close()))
	}
	return &Reader{conn: conn, closed: make(chan struct{})}, nil
}

// Close closes the socket, which interrupts Read.
func (r *Reader) Close() error {
	close(r.closed)
	return r.conn.Close()
}

// Flush waits until the caller of Read has handled the packets that were logged before the call, and has called Read again.
// The kernel cannot be asked to send its batch, so Flush first waits for the batch's timer. It then sends a request, whose
// acknowledgement queues up behind the packets.
func (r *Reader) Flush(ctx context.Context) error {
	sequence, done := r.sequence.Add(1), make(chan struct{})
	r.flushes.Store(sequence, done)
	defer r.flushes.Delete(sequence)

	// Repeat the request, because a full socket buffer drops the acknowledgement too.
	for {
		select {
		case <-done:
			return nil
		case <-r.closed:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(longestBatch):
		}

		header := netlink.Header{Type: netlink.Noop, Flags: netlink.Request | netlink.Acknowledge, Sequence: sequence}
		if _, err := r.conn.Send(netlink.Message{Header: header}); err != nil {
			return errno.Wrap("flush the firewall's log", err)
		}
	}
}

// Read waits for packets and returns them, with the number of packets that the kernel dropped before them.
func (r *Reader) Read() (packets []netstate.LoggedPacket, lost uint64, err error) {
	for _, sequence := range r.acknowledged {
		if done, waits := r.flushes.LoadAndDelete(sequence); waits {
			close(done.(chan struct{}))
		}
	}
	r.acknowledged = nil

	messages, err := r.conn.Receive()
	for _, m := range messages {
		if m.Header.Type == netlink.Error {
			r.acknowledged = append(r.acknowledged, m.Header.Sequence)
		}
		if m.Header.Type != messagePacket || len(m.Data) < genericSize {
			continue
		}
		p, sequence, valid := r.decode(m.Data[genericSize:])
		lost += uint64(sequence - r.next)
		r.next = sequence + 1
		if valid {
			packets = append(packets, p)
		}
	}
	return packets, lost, err
}

func (r *Reader) decode(attributes []byte) (p netstate.LoggedPacket, sequence uint32, valid bool) {
	sequence = r.next
	d, err := netlink.NewAttributeDecoder(attributes)
	if err != nil {
		return p, sequence, false
	}
	for d.ByteOrder = binary.BigEndian; d.Next(); {
		switch d.Type() {
		case attributePrefix:
			p.Reason = netstate.LogReason(d.String())
		case attributeSequence:
			sequence = d.Uint32()
		case attributePortIn:
			p.In = r.name(d.Uint32())
		case attributePortOut:
			p.Out = r.name(d.Uint32())
		case attributePayload:
			d.Do(func(packet []byte) error { valid = parse(packet, &p); return nil })
		}
	}
	return p, sequence, valid
}
