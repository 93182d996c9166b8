package resolver

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"strings"

	"github.com/miekg/dns"
)

// Sizes on the wire (RFC 1035, sections 2.3.4, 3.2.1 and 4.1.1; RFC 6891, section 6.1.2),
// in bytes.
const (
	headerSize = 12
	maxLabel   = 63
	maxName    = 255
	recordSize = 10 // type, class, TTL and data length
	optSize    = 1 + recordSize
	maxMessage = 1<<16 - 1
)

// Bits of the second word of a header (RFC 1035, section 4.1.1; RFC 4035, section 3.2).
const (
	bitQR      = 1 << 15
	opcodeMask = 15 << 11
	bitAA      = 1 << 10
	bitTC      = 1 << 9
	bitRD      = 1 << 8
	bitRA      = 1 << 7
	bitAD      = 1 << 5
	bitCD      = 1 << 4
	rcodeMask  = 15
)

// bitDO is the DNSSEC OK bit in the flags of an OPT record (RFC 3225).
const bitDO = 1 << 15

// errMessage is the error for a message that cannot be parsed further.
var errMessage = errors.New("message is malformed")

// appendName appends a name in wire format, preserving its case. It reports false for an invalid name and for the root.
func appendName(out []byte, text string) ([]byte, bool) {
	text = strings.TrimSuffix(text, ".")
	// In wire format the name is two bytes longer: a length byte replaces each dot, the first label gets one too, and a
	// zero byte ends the name.
	if text == "" || len(text)+2 > maxName {
		return out, false
	}
	for more := true; more; {
		var label string
		label, text, more = strings.Cut(text, ".")
		if label == "" || len(label) > maxLabel {
			return out, false
		}
		out = append(out, byte(len(label)))
		out = append(out, label...)
	}
	return append(out, 0), true
}

// nameText converts a name in wire format to text, without a final dot.
func nameText(wire []byte) string {
	var out strings.Builder
	for len(wire) > 1 {
		size := 1 + int(wire[0])
		if out.Len() > 0 {
			out.WriteByte('.')
		}
		out.Write(wire[1:size])
		wire = wire[size:]
	}
	return out.String()
}

// lower converts a name in wire format to lower case, in place. Length bytes are unaffected, since they are below 'A'.
func lower(name []byte) []byte {
	for i, c := range name {
		if c >= 'A' && c <= 'Z' {
			name[i] = c + 'a' - 'A'
		}
	}
	return name
}

// skipName returns the offset just past the name that starts at off.
func skipName(msg []byte, off int) (int, error) {
	for off < len(msg) {
		switch size := int(msg[off]); {
		case size == 0:
			return off + 1, nil
		case size <= maxLabel:
			off += 1 + size
		case size >= 0xC0 && off+2 <= len(msg):
			return off + 2, nil // a compression pointer ends the name (section 4.1.4)
		default:
			return 0, errMessage
		}
	}
	return 0, errMessage
}

// rr holds the offsets of a resource record's parts in a message.
type rr struct {
	start, fixed, data, end int // fixed is the offset of the type field
	kind                    uint16
}

// recordAt locates the parts of the record that starts at off.
func recordAt(msg []byte, off int) (rr, error) {
	fixed, err := skipName(msg, off)
	if err != nil || fixed+recordSize > len(msg) {
		return rr{}, errMessage
	}
	data := fixed + recordSize
	r := rr{
		start: off, fixed: fixed, data: data,
		end:  data + int(binary.BigEndian.Uint16(msg[fixed+8:])),
		kind: binary.BigEndian.Uint16(msg[fixed:]),
	}
	if r.end > len(msg) {
		return rr{}, errMessage
	}
	return r, nil
}

// counts returns the header's four counts: questions, answers, authority and additional records.
func counts(msg []byte) (out [4]int) {
	for i := range out {
		out[i] = int(binary.BigEndian.Uint16(msg[4+2*i:]))
	}
	return out
}

func setCount(msg []byte, section, n int) {
	binary.BigEndian.PutUint16(msg[4+2*section:], uint16(n))
}

func flags(msg []byte) uint16 { return binary.BigEndian.Uint16(msg[2:]) }

func setFlags(msg []byte, f uint16) { binary.BigEndian.PutUint16(msg[2:], f) }

// query is a client's parsed DNS query. It holds copies of the name and question, and is reused between messages.
type query struct {
	client   netip.Addr // set by the transport
	gate     Gate       // filters the client's queries; nil if they are not filtered
	id       uint16
	flags    uint16
	kind     uint16 // the requested record type
	class    uint16
	question []byte // as received: name, type and class
	name     []byte // in lower case
	// size is the client's advertised UDP payload size, or 0 without EDNS.
	size uint16
	edns bool // the query has an OPT record
	do   bool
	// version is the EDNS version.
	version byte
	// raw is the client's whole message, if the message must be forwarded unchanged. That is the case if it has
	// additional records, or EDNS options that are not hop-by-hop. Otherwise raw is nil.
	raw []byte
	// forgeable is true if this query may be sent upstream from the client's own network namespace, where the client
	// could forge the answer. The value is passed to the Gate as Answer.Forgeable.
	forgeable bool
	// exists is true if the query is forwarded although the view has its name.
	exists bool

	questionBuffer [maxName + 4]byte
	nameBuffer     [maxName]byte
}

// parse fills the query from a message that has at least a header. After an error it holds enough to build an error
// reply; the question is empty if it could not be read.
func (q *query) parse(msg []byte) error {
	q.id, q.flags = binary.BigEndian.Uint16(msg), flags(msg)
	q.kind, q.class, q.size, q.version = 0, 0, 0, 0
	q.edns, q.do = false, false
	q.exists = false
	q.question, q.name, q.raw = nil, nil, nil
	number := counts(msg)
	if number[0] != 1 {
		return errMessage
	}
	end := headerSize
	for end < len(msg) && msg[end] != 0 {
		if msg[end] > maxLabel {
			return errMessage // a compression pointer is invalid in a message's first name
		}
		end += 1 + int(msg[end])
	}
	end++
	if end-headerSize > maxName || end+4 > len(msg) {
		return errMessage
	}
	q.question = append(q.questionBuffer[:0], msg[headerSize:end+4]...)
	q.name = lower(append(q.nameBuffer[:0], msg[headerSize:end]...))
	q.kind, q.class = binary.BigEndian.Uint16(msg[end:]), binary.BigEndian.Uint16(msg[end+2:])
	return q.parseRecords(msg, end+4, number)
}

// parseRecords parses the records after the question. If they are anything more than a plain OPT record, the query must
// be forwarded unchanged, so parseRecords saves the whole message in q.raw.
func (q *query) parseRecords(msg []byte, off int, number [4]int) error {
	special := false
	for section := 1; section < len(number); section++ {
		for range number[section] {
			record, err := recordAt(msg, off)
			if err != nil {
				return err
			}
			if record.kind != dns.TypeOPT {
				special = true
			} else {
				// There may be only one OPT record, for the root name, in the additional section (RFC 6891, 6.1.1).
				if section != 3 || q.edns || record.fixed != record.start+1 {
					return errMessage
				}
				more, err := q.parseOPT(msg, record)
				if err != nil {
					return err
				}
				special = special || more
			}
			off = record.end
		}
	}
	if off != len(msg) {
		return errMessage
	}
	if special {
		q.raw = msg
	}
	return nil
}

// parseOPT reads the OPT record, and reports whether it has an option that must be forwarded to the upstream.
func (q *query) parseOPT(msg []byte, record rr) (special bool, err error) {
	q.edns = true
	q.size = binary.BigEndian.Uint16(msg[record.fixed+2:])
	q.version = msg[record.fixed+5]
	q.do = binary.BigEndian.Uint16(msg[record.fixed+6:])&bitDO != 0
	for data := msg[record.data:record.end]; len(data) > 0; {
		if len(data) < 4 {
			return false, errMessage
		}
		code, size := binary.BigEndian.Uint16(data), 4+int(binary.BigEndian.Uint16(data[2:]))
		if size > len(data) {
			return false, errMessage
		}
		switch code {
		case dns.EDNS0COOKIE, dns.EDNS0TCPKEEPALIVE, dns.EDNS0PADDING:
			// Cookies, TCP keepalive and padding are hop-by-hop options (RFC 7873, RFC 7828, RFC 7830), so they need
			// not be forwarded to the upstream.
		default:
			special = true
		}
		data = data[size:]
	}
	return special, nil
}

// copyFrom makes q a deep copy of from.
func (q *query) copyFrom(from *query) {
	*q = *from
	q.question = append(q.questionBuffer[:0], from.question...)
	q.name = append(q.nameBuffer[:0], from.name...)
	if from.raw != nil {
		q.raw = append([]byte(nil), from.raw...)
	}
}

// limit returns the maximum size of a UDP answer to the client, which is at least 512 bytes (RFC 6891, section 6.2.3).
func (q *query) limit() int { return max(int(q.size), dns.MinMsgSize) }

// appendReply appends a reply's header and question, without records.
func (q *query) appendReply(out []byte, bits uint16, rcode int) []byte {
	out = binary.BigEndian.AppendUint16(out, q.id)
	bits |= bitQR | q.flags&(opcodeMask|bitRD|bitCD) | uint16(rcode)&rcodeMask
	out = binary.BigEndian.AppendUint16(out, bits)
	questions := byte(0)
	if len(q.question) > 0 {
		questions = 1
	}
	out = append(out, 0, questions, 0, 0, 0, 0, 0, 0)
	return append(out, q.question...)
}

// appendOPT appends our OPT record to the message in out, with an Extended DNS Error (RFC 8914) if why is not nil.
func appendOPT(out []byte, size uint16, do bool, extended byte, why *reason) []byte {
	out = append(out, 0, 0, byte(dns.TypeOPT))
	out = binary.BigEndian.AppendUint16(out, size)
	var bits uint16
	if do {
		bits = bitDO
	}
	out = append(out, extended, 0)
	out = binary.BigEndian.AppendUint16(out, bits)
	if why == nil {
		out = append(out, 0, 0)
	} else {
		length := 2 + len(why.text)
		out = binary.BigEndian.AppendUint16(out, uint16(4+length))
		out = binary.BigEndian.AppendUint16(out, dns.EDNS0EDE)
		out = binary.BigEndian.AppendUint16(out, uint16(length))
		out = binary.BigEndian.AppendUint16(out, why.code)
		out = append(out, why.text...)
	}
	setCount(out, 3, counts(out)[3]+1)
	return out
}

// reason is an Extended DNS Error (RFC 8914): a code and a human-readable explanation of a failure.
type reason struct {
	code uint16
	text string // keep it short: it must fit in a 512-byte datagram
}
