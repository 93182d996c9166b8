package resolver

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// Gate decides which names are forwarded for one client, and sees the answers before the client does. Names are in lower case
// without a final dot, and unusual bytes in them are escaped with a backslash.
type Gate interface {
	// Ask returns the verdict for a name. It must not block.
	Ask(name string) Verdict
	// Answered is called with each upstream answer that has records, before it is sent to the client. If it returns an
	// error, the client gets SERVFAIL.
	Answered(Answer) error
}

// Answer is the summary of an upstream's DNS answer that is passed to [Gate.Answered].
type Answer struct {
	Name string
	// Type is the record type that was asked for, such as "SRV"; empty for A and AAAA.
	Type string
	// Records lists the CNAME records that lead from the queried name to its canonical name, followed by the canonical
	// name's addresses.
	Records []Resolved
	// Forgeable is true if the upstream may have been queried from the client's own network namespace. The client could
	// have forged such an answer.
	Forgeable bool
}

// Verdict is a Gate's decision. The zero Verdict forwards the query as usual.
type Verdict struct {
	// Refused makes the query fail with NXDOMAIN. That code is used instead of REFUSED because it makes libc go on to
	// its next search domain.
	Refused bool
	// Trusted is true if the query must go to Options.TrustedUpstreams, whose answers the client cannot forge.
	Trusted bool
	// PreferTrusted is like Trusted, but conditional. It has no effect if any of the query's usual upstream servers can
	// be reached only from the client's network namespace.
	PreferTrusted bool
	// Bare is true if the query must be forwarded without extra records and EDNS options, which a client could use to
	// smuggle data out.
	Bare bool
	// NoServiceBinding is true if a query for HTTPS or SVCB records gets an answer without data. Such records enable Encrypted
	// Client Hello, which hides the name that the client connects to.
	NoServiceBinding bool
	// Undecided is non-nil if the Gate cannot decide yet. The server then holds the query until the channel is closed,
	// and calls Gate.Ask again.
	Undecided <-chan struct{}
	// Lenient says what happens to a query that the Gate is slow to decide on. If Lenient is true, the query is forwarded
	// after lenientWait. Otherwise the query fails when the client's timeout expires.
	Lenient bool
}

// lenientWait is how long a query waits for a lenient Gate's verdict before it is forwarded anyway. Docker's resolver
// waits 4 seconds for our answer, so this leaves half of that time for the upstream server.
const lenientWait = 2 * time.Second

// Resolved is a record of an answer: an address, or the target of a CNAME.
type Resolved struct {
	Address netip.Addr
	Alias   string
	TTL     time.Duration
}

// maxChain is the maximum number of CNAME records that are followed in one answer.
const maxChain = 16

// probeName is the name that Probe queries, which cannot exist (RFC 6761 section 6.4). A Server refuses this name to
// any client whose queries are filtered by a Gate, and sends whyRefused as the Extended DNS Error text.
const probeName, whyRefused = "egress-probe.invalid", "no egress policy allows this name"

// Probe reports whether the DNS server on conn filters this client's queries with a Gate. It finds out by querying a
// name that every filtering server refuses. If the server answers without filtering, Probe returns false and a nil
// error.
func Probe(ctx context.Context, conn net.Conn) (gated bool, _ error) {
	query := new(dns.Msg).SetQuestion(probeName+".", dns.TypeA).SetEdns0(ownSize, false)
	reply, _, err := (&dns.Client{Timeout: clientTimeout}).ExchangeWithConnContext(ctx, query, &dns.Conn{Conn: conn})
	if err != nil {
		return false, err
	}
	if reply.Rcode == dns.RcodeServerFailure {
		return false, errors.New("the server has failed")
	}
	opt := reply.IsEdns0()
	return opt != nil && slices.ContainsFunc(opt.Option, func(o dns.EDNS0) bool { why, is := o.(*dns.EDNS0_EDE); return is && why.ExtraText == whyRefused }), nil
}

func plainName(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// text returns the queried name in lower case and without a final dot, the form that a Gate receives.
func (q *query) text() string {
	name, _, _ := dns.UnpackDomainName(q.name, 0) // cannot fail: query.parse has validated the name
	return plainName(name)
}

// gated handles a query for an external name from a client whose queries are filtered by a Gate. If the Gate gives a
// verdict at once, gated either refuses the query or passes it to Server.outside for forwarding. Otherwise gated
// returns a waiter, which the caller uses to wait for the verdict.
func (s *Server) gated(out []byte, q *query, upstreams []Upstream, stream bool) ([]byte, *waiter) {
	v := Verdict{Refused: true}
	if name := q.text(); name != probeName {
		v = q.gate.Ask(name)
	}
	if v.Undecided == nil {
		upstreams, refused := s.admitted(q, v, upstreams)
		if refused != nil {
			s.failedFor(refused)
			return s.finish(out, refused, q, stream, time.Now()), nil
		}
		return s.outside(out, q, upstreams, stream)
	}
	if s.waiting.Add(1) > int64(s.options.MaxConcurrent) {
		s.waiting.Add(-1)
		s.limited.Add(1)
		return refusal(out, q, bitRA, dns.RcodeServerFailure, whyBusy()), nil
	}
	w := &waiter{verdict: v, upstreams: upstreams, until: time.Now().Add(s.options.Forwarder.options.Wait)}
	w.query.copyFrom(q)
	return nil, w
}

// admitted applies a Gate's verdict to a query. It returns the upstreams to forward the query to, or else the error
// answer to send to the client.
func (s *Server) admitted(q *query, v Verdict, usual []Upstream) ([]Upstream, *answer) {
	if v.Refused {
		return nil, blocked(q, dns.RcodeNameError, whyRefused)
	}
	if v.NoServiceBinding && (q.kind == dns.TypeHTTPS || q.kind == dns.TypeSVCB) {
		return nil, blocked(q, dns.RcodeSuccess, "an egress policy checks server names, and so withholds records of this type")
	}
	if v.Bare {
		q.raw = nil
	}
	trusted := v.Trusted || (v.PreferTrusted && !slices.ContainsFunc(usual, func(u Upstream) bool { return u.Key != "" && u.Fallback == nil }))
	if trusted && s.options.TrustedUpstreams != nil && !s.isSplit(q) {
		usual = s.options.TrustedUpstreams()
	}
	q.forgeable = !trusted && slices.ContainsFunc(usual, func(u Upstream) bool { return u.Key != "" })
	if len(usual) == 0 {
		return nil, failure(q, whyNoUpstream())
	}
	return usual, nil
}

// blocked returns an answer without records to a query that a Gate does not let through.
func blocked(q *query, rcode int, why string) *answer {
	a := failure(q, &reason{code: dns.ExtendedErrorCodeBlocked, text: why})
	a.rcode = rcode
	setFlags(a.wire, flags(a.wire)&^rcodeMask|uint16(rcode))
	return a
}

// failedFor counts a query that was refused or failed without being forwarded.
func (s *Server) failedFor(a *answer) {
	switch a.rcode {
	case dns.RcodeSuccess: // the name is allowed, and nothing has failed
	case dns.RcodeNameError:
		s.refused.Add(1)
	default:
		s.failed.Add(1)
	}
}

// decide waits until the Gate has decided whether a query may be forwarded. If the query is allowed, decide starts the
// upstream query, stores it in w.flight and returns nil. If the query is refused, or the late channel fires first,
// decide returns the error answer for the client. If the server is closed meanwhile, it returns nil.
func (s *Server) decide(w *waiter, late <-chan time.Time) *answer {
	q, v := &w.query, w.verdict
	patience := time.After(lenientWait)
	for v.Undecided != nil {
		var lenient <-chan time.Time
		if v.Lenient {
			lenient = patience
		}
		select {
		case <-lenient:
			v = Verdict{}
		case <-v.Undecided:
			v = q.gate.Ask(q.text())
		case <-late:
			return failure(q, &reason{code: dns.ExtendedErrorCodeNotReady, text: "the container's egress policies are not known yet"})
		case <-s.ctx.Done():
			return nil
		}
	}
	upstreams, refused := s.admitted(q, v, w.upstreams)
	if refused != nil {
		return refused
	}
	if upstreams = s.permitted(upstreams); len(upstreams) == 0 {
		return failure(q, whyDetained())
	}
	var key []byte
	if q.raw == nil {
		key = appendKey(nil, newUpstreamSet(upstreams), q)
	}
	if w.flight = s.options.Forwarder.ask(key, q, upstreams, &s.load); w.flight == nil {
		return failure(q, whyBusy())
	}
	return nil
}

// throughGate passes an upstream's answer to Gate.Answered. It returns the message unchanged, or a SERVFAIL reply if
// the gate returns an error.
func (s *Server) throughGate(message []byte, q *query) []byte {
	var reply dns.Msg
	if counts(message)[1] == 0 || reply.Unpack(message) != nil {
		return message
	}
	name := q.text()
	seen := Answer{Name: name, Records: chainOf(name, reply.Answer), Forgeable: q.forgeable}
	if q.kind != dns.TypeA && q.kind != dns.TypeAAAA {
		seen.Type = dns.Type(q.kind).String()
	}
	if err := q.gate.Answered(seen); err != nil {
		s.options.Log.Debug("resolver cannot allow the addresses of a name", "name", name, "error", err)
		return refusal(message[:0], q, bitRA, dns.RcodeServerFailure, &reason{code: dns.ExtendedErrorCodeOther, text: "the firewall cannot allow the name's addresses"})
	}
	return message
}

// chainOf returns the CNAME records that lead from name to its canonical name, and the address records of the names in
// that chain. It ignores all other records.
func chainOf(name string, records []dns.RR) (out []Resolved) {
	for range maxChain {
		next := ""
		for _, record := range records {
			header := record.Header()
			if header.Class != dns.ClassINET || plainName(header.Name) != name {
				continue
			}
			one := Resolved{TTL: time.Duration(header.Ttl) * time.Second}
			switch r := record.(type) {
			case *dns.A:
				one.Address, _ = netip.AddrFromSlice(r.A.To4())
			case *dns.AAAA:
				one.Address, _ = netip.AddrFromSlice(r.AAAA)
			case *dns.CNAME:
				next = plainName(r.Target)
				one.Alias = next
			}
			if one.Address.IsValid() || one.Alias != "" {
				out = append(out, one)
			}
		}
		if name = next; name == "" {
			break
		}
	}
	return out
}
