package resolver

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"github.com/miekg/dns"
)

// answer is an upstream's answer, or the failure to get one. It is immutable, because clients and the cache share it.
type answer struct {
	wire  []byte   // the message, without its OPT record
	opt   []byte   // the upstream's raw OPT record, or nil
	ttls  []uint16 // offsets of the TTL fields in wire
	end   int      // offset of the question's end in wire
	rcode int      // including the extended bits from the OPT record
	// verbatim is true if the answer is sent to the client unchanged, including its OPT record.
	verbatim bool
	// failed is true for the SERVFAIL that is generated when no upstream answered.
	failed bool
	// life is how long the answer may be cached, counted from its arrival. Zero means not at all.
	life time.Duration
	// came is when the answer arrived.
	came time.Time
}

// size returns the approximate memory that the answer uses, in bytes.
func (a *answer) size() int { return len(a.wire) + len(a.opt) + 2*len(a.ttls) + 256 }

// sameQuestion reports whether a reply repeats the question, ignoring case (RFC 4343). An error reply may omit the
// question.
func sameQuestion(msg, question []byte) bool {
	switch counts(msg)[0] {
	case 0:
		switch int(flags(msg) & rcodeMask) {
		case dns.RcodeFormatError, dns.RcodeNotImplemented, dns.RcodeRefused, dns.RcodeServerFailure:
			return len(msg) == headerSize
		}
		return false
	case 1:
	default:
		return false
	}
	if len(msg) < headerSize+len(question) {
		return false
	}
	got := msg[headerSize : headerSize+len(question)]
	name := len(question) - 4
	return bytes.Equal(got[name:], question[name:]) && equalFold(got[:name], question[:name])
}

// equalFold compares two names in wire format, ignoring ASCII case.
func equalFold(a, b []byte) bool {
	for i, c := range a {
		if c == b[i] {
			continue
		}
		// The two cases of a letter differ in one bit. Other bytes must match exactly.
		if letter := c | 0x20; c^b[i] != 0x20 || letter < 'a' || letter > 'z' {
			return false
		}
	}
	return true
}

// parseAnswer parses an upstream's reply, which must have passed sameQuestion. It copies the data that it keeps.
func parseAnswer(msg, question []byte, verbatim bool) (*answer, error) {
	a := &answer{rcode: int(flags(msg) & rcodeMask), verbatim: verbatim, came: time.Now()}
	if counts(msg)[0] == 0 {
		// The upstream's reply has no question section. Build a new message from the reply's header and our own
		// question, without any records.
		a.wire = append(slices.Clip(bytes.Clone(msg[:4])), 0, 1, 0, 0, 0, 0, 0, 0)
		a.wire = append(a.wire, question...)
		a.end = len(a.wire)
		return a, nil
	}
	a.end = headerSize + len(question)
	facts := facts{kind: binary.BigEndian.Uint16(question[len(question)-4:])}
	number := counts(msg)
	off, opt := a.end, rr{}
	kept := number[3] // number of additional records to keep
	for section := 1; section < len(number); section++ {
		for i := range number[section] {
			record, err := recordAt(msg, off)
			if err != nil {
				return nil, err
			}
			off = record.end
			switch {
			case record.kind == dns.TypeOPT:
				if section != 3 || opt.end > 0 || record.fixed != record.start+1 {
					return nil, errMessage
				}
				opt, kept = record, i
			case record.kind == dns.TypeTSIG || (opt.end > 0 && !verbatim):
				// Do not adjust the TTL of a TSIG record, or of a record that follows the OPT record. A TSIG record has
				// no real TTL. Records after the OPT record will be dropped, because removing the OPT record could
				// break their compression pointers. DNS allows dropping them, since they are in the additional section.
			default:
				a.ttls = append(a.ttls, uint16(record.fixed+4))
				facts.add(msg, section, record)
			}
		}
	}
	if opt.end > 0 {
		a.rcode |= int(msg[opt.fixed+4]) << 4
	}
	if opt.end > 0 && !verbatim {
		a.opt = bytes.Clone(msg[opt.start:opt.end])
		off = opt.start
	}
	a.wire = bytes.Clone(msg[:off])
	if a.opt != nil {
		setCount(a.wire, 3, kept)
	}
	a.life = facts.life(a.rcode, a.truncated())
	return a, nil
}

func (a *answer) truncated() bool { return flags(a.wire)&bitTC != 0 }

// negative reports whether the answer says that there is no such name, or no such record.
func (a *answer) negative() bool {
	return a.rcode == dns.RcodeNameError || (a.rcode == dns.RcodeSuccess && counts(a.wire)[1] == 0)
}

// facts collects the properties of an answer that decide how long it may be cached.
type facts struct {
	kind     uint16 // the query's record type
	any      bool   // a record was seen
	ttl      uint32 // the lowest TTL
	positive bool   // the answer section has a record of the query's type
	soa      bool
	minimum  uint32 // the SOA record's MINIMUM field
}

func (f *facts) add(msg []byte, section int, r rr) {
	ttl := binary.BigEndian.Uint32(msg[r.fixed+4:])
	if ttl > 1<<31-1 {
		ttl = 0 // a TTL with the top bit set counts as zero (RFC 2181, section 8)
	}
	if !f.any || ttl < f.ttl {
		f.any, f.ttl = true, ttl
	}
	if section == 1 && (r.kind == f.kind || f.kind == dns.TypeANY) {
		f.positive = true
	}
	// An SOA record's data is two names and five 32-bit numbers. The last number is the MINIMUM field.
	if section == 2 && r.kind == dns.TypeSOA && r.end-r.data >= 2+20 {
		f.soa = true
		f.minimum = binary.BigEndian.Uint32(msg[r.end-4:])
	}
}

// failureLife is how long a failed lookup is cached. RFC 9520, section 3.2, requires at least one second. RFC 2308,
// section 7.1, allows up to 5 minutes.
const failureLife = time.Second

// life returns how long an answer may be cached. A negative answer is cached for the time that its SOA record gives. A
// negative answer without an SOA record is not cached (RFC 2308, section 5).
func (f *facts) life(rcode int, truncated bool) time.Duration {
	switch {
	case truncated:
		return 0
	case rcode != dns.RcodeSuccess && rcode != dns.RcodeNameError:
		return failureLife
	case rcode == dns.RcodeSuccess && f.positive:
		return time.Duration(f.ttl) * time.Second
	case f.soa:
		return time.Duration(min(f.ttl, f.minimum)) * time.Second
	}
	return 0
}

// failure returns a SERVFAIL answer with the reason as an Extended DNS Error.
func failure(q *query, why *reason) *answer {
	a := &answer{rcode: dns.RcodeServerFailure, failed: true, life: failureLife, came: time.Now()}
	a.wire = q.appendReply(nil, bitRA, a.rcode)
	a.end = len(a.wire)
	whole := appendOPT(bytes.Clone(a.wire), ownSize, false, 0, why)
	a.opt = whole[a.end:]
	return a
}

// appendTo renders the answer for one client into the empty buffer out, in at most limit bytes.
func (a *answer) appendTo(out []byte, q *query, limit int, now time.Time) []byte {
	out = append(out, a.wire...)
	binary.BigEndian.PutUint16(out, q.id)
	copy(out[headerSize:a.end], q.question)
	if a.rcode > rcodeMask && !q.edns {
		// An extended response code needs the OPT record for its upper bits. This client does not use EDNS, so send
		// SERVFAIL instead.
		setFlags(out, flags(out)&^rcodeMask|dns.RcodeServerFailure)
	}
	if age := now.Sub(a.came) / time.Second; age > 0 {
		for _, at := range a.ttls {
			ttl := binary.BigEndian.Uint32(out[at:])
			binary.BigEndian.PutUint32(out[at:], ttl-min(ttl, uint32(age)))
		}
	}
	opt := a.opt
	if !q.edns || a.verbatim {
		opt = nil
	}
	room := 0
	if q.edns {
		room = max(optSize, len(opt))
	}
	if a.verbatim {
		room = 0
	}
	cut := len(out)+room > limit
	if cut {
		// The answer is too long. Drop its EDNS options first, and drop records only if it is still too long. An OPT
		// record without options is added back below.
		opt, room = nil, 0
		if q.edns {
			room = optSize
		}
		out = truncate(out, a.end, limit-room)
	}
	switch {
	case !q.edns || (a.verbatim && !cut):
	case opt == nil:
		out = appendOPT(out, ownSize, q.do, byte(a.rcode>>4), nil)
	default:
		at := len(out)
		out = append(out, opt...)
		binary.BigEndian.PutUint16(out[at+3:], ownSize)
		setCount(out, 3, counts(out)[3]+1)
	}
	return out
}

// truncate cuts a message after the last record that fits, for clients that accept a partial answer. It sets the TC bit
// unless only additional records are lost (RFC 2181, section 9).
func truncate(msg []byte, question, limit int) []byte {
	number := counts(msg)
	off := question
	var kept [4]int
	kept[0] = 1
	full := true
	for section := 1; section < len(number) && full; section++ {
		for range number[section] {
			record, err := recordAt(msg, off)
			if err != nil || record.end > limit || record.kind == dns.TypeOPT {
				full = false
				break
			}
			off = record.end
			kept[section]++
		}
	}
	if kept[1] < number[1] || kept[2] < number[2] {
		setFlags(msg, flags(msg)|bitTC)
	}
	for section, n := range kept {
		setCount(msg, section, n)
	}
	return msg[:off]
}
