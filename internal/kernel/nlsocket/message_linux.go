package nlsocket

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// Offsets of the fields of struct nlmsghdr after its length (include/uapi/linux/netlink.h).
const offsetType, offsetFlags, offsetSequence, offsetSender = 4, 6, 8, 12

// Message is a netlink message (RFC 3549 section 2.3). Body is not a copy: it shares memory with the receive buffer.
type Message struct {
	Type, Flags uint16
	Sequence    uint32
	// Sender is the port ID in the header. In a notification, it identifies the socket that made the change.
	Sender uint32
	Body   []byte
}

// Align rounds a length up to the alignment of messages and attributes.
func Align(n int) int { return (n + unix.NLMSG_ALIGNTO - 1) &^ (unix.NLMSG_ALIGNTO - 1) }

// EachMessage passes every message of a datagram to the callback, up to the first malformed one. The last message needs
// no padding.
func EachMessage(datagram []byte, each func(Message)) error {
	for len(datagram) >= unix.SizeofNlMsghdr {
		size := binary.NativeEndian.Uint32(datagram)
		if size < unix.SizeofNlMsghdr || uint64(size) > uint64(len(datagram)) {
			return fmt.Errorf("netlink message of %d bytes in a datagram with %d left", size, len(datagram))
		}
		each(Message{
			Type: binary.NativeEndian.Uint16(datagram[offsetType:]), Flags: binary.NativeEndian.Uint16(datagram[offsetFlags:]),
			Sequence: binary.NativeEndian.Uint32(datagram[offsetSequence:]), Sender: binary.NativeEndian.Uint32(datagram[offsetSender:]),
			Body: datagram[unix.SizeofNlMsghdr:size],
		})
		datagram = datagram[min(Align(int(size)), len(datagram)):]
	}
	return nil
}

// ErrTruncated is returned for an attribute that is longer than its message.
var ErrTruncated = errors.New("netlink attributes: cut off")

// EachAttribute passes the type (without flags) and the value of every attribute to the callback, until the callback
// returns an error. The last attribute needs no padding.
func EachAttribute(data []byte, each func(kind uint16, value []byte) error) error {
	for len(data) >= unix.SizeofNlAttr {
		size := int(binary.NativeEndian.Uint16(data))
		if size < unix.SizeofNlAttr || size > len(data) {
			return ErrTruncated
		}
		kind := binary.NativeEndian.Uint16(data[2:]) &^ (unix.NLA_F_NESTED | unix.NLA_F_NET_BYTEORDER)
		if err := each(kind, data[unix.SizeofNlAttr:size]); err != nil {
			return err
		}
		data = data[min(Align(size), len(data)):]
	}
	return nil
}

// Text returns the value of a string attribute; empty if there is none.
func Text(attributes []byte, kind uint16) (text string) {
	_ = EachAttribute(attributes, func(found uint16, value []byte) error { // a malformed attribute counts as absent
		if found == kind {
			text = string(bytes.TrimRight(value, "\x00"))
		}
		return nil
	})
	return text
}

// Seal fills in the length and sequence number of an encoded request, and adds NLM_F_REQUEST and the given flags.
func Seal(request []byte, sequence uint32, flags uint16) {
	binary.NativeEndian.PutUint32(request, uint32(len(request)))
	binary.NativeEndian.PutUint16(request[offsetFlags:], binary.NativeEndian.Uint16(request[offsetFlags:])|unix.NLM_F_REQUEST|flags)
	binary.NativeEndian.PutUint32(request[offsetSequence:], sequence)
}

// FirstType returns the type of a datagram's first message.
func FirstType(datagram []byte) uint16 { return binary.NativeEndian.Uint16(datagram[offsetType:]) }

// RequestError is the kernel's refusal of a request.
type RequestError struct {
	// Index is the position of the request in its batch.
	Index int
	// Errno is the kernel's error number. Text is the kernel's explanation from the extended ACK, if there is one.
	Errno unix.Errno
	Text  string
}

// Error returns the errno's text, and the kernel's explanation if there is one.
func (e *RequestError) Error() string {
	if e.Text != "" {
		return fmt.Sprintf("%s (%s)", e.Errno, e.Text)
	}
	return e.Errno.Error()
}

// Unwrap returns the errno.
func (e *RequestError) Unwrap() error { return e.Errno }

// Err returns the *RequestError that an NLMSG_ERROR or NLMSG_DONE message carries, or nil if it reports success. index
// is the request's position in its batch.
func (m Message) Err(index int) error {
	const errnoSize = 4
	if len(m.Body) < errnoSize {
		return fmt.Errorf("netlink error message of %d bytes", len(m.Body))
	}
	number := int32(binary.NativeEndian.Uint32(m.Body))
	if number == 0 {
		return nil
	}
	refused, rest := &RequestError{Index: index, Errno: unix.Errno(-number)}, m.Body[errnoSize:]
	if m.Flags&unix.NLM_F_ACK_TLVS == 0 || len(rest) < unix.SizeofNlMsghdr {
		return refused
	}
	// Skip the echoed request to reach the error's attributes. With NLM_F_CAPPED, the kernel echoes only the request's
	// header.
	request := uint64(unix.SizeofNlMsghdr)
	if m.Flags&unix.NLM_F_CAPPED == 0 {
		request = uint64(binary.NativeEndian.Uint32(rest))
	}
	if request <= uint64(len(rest)) {
		refused.Text = Text(rest[min(Align(int(request)), len(rest)):], unix.NLMSGERR_ATTR_MSG)
	}
	return refused
}
