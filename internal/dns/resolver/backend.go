package resolver

import "github.com/miekg/dns"

// Backend answers DNS queries for local names on demand. Use a Backend instead of a [View] when the names cannot be
// listed in advance. Unlike a View, a Backend allocates memory for each query.
type Backend interface {
	// Answer returns the records for the name and type in the header. If the known result is false, the query is
	// forwarded to an upstream server.
	Answer(header dns.RR_Header) (answer, extra []dns.RR, known bool)
	// Forwarded is called with each answer record that a client receives from an upstream server or the cache.
	Forwarded(dns.RR)
}

// answerLocally answers from the view or the backend. It reports false if the query must be forwarded.
func (s *Server) answerLocally(out []byte, q *query, upstreams []Upstream, ra uint16, limit int) ([]byte, bool) {
	if s.options.Backend == nil {
		var view *View
		if s.options.ViewOf != nil {
			view = s.options.ViewOf(q.client.Unmap())
		}
		if view == nil {
			view = s.options.View()
		}

		local, known := localAnswer(out, q, view, s.ttl, ra, limit)
		if known && view.yields(q) && !s.isIsolated(upstreams) {
			q.exists = flags(local)&rcodeMask == dns.RcodeSuccess
			return out, false
		}
		return local, known
	}
	var reply dns.Msg
	if err := reply.Unpack(refusal(nil, q, bitAA|ra, dns.RcodeSuccess, nil)); err != nil {
		return refusal(out, q, ra, dns.RcodeFormatError, nil), true
	}
	answer, extra, known := s.options.Backend.Answer(dns.RR_Header{Name: reply.Question[0].Name, Rrtype: q.kind, Class: dns.ClassINET, Ttl: s.ttl})
	if !known {
		return out, false
	}
	reply.Answer, reply.Extra = answer, append(extra, reply.Extra...)
	reply.Truncate(limit)
	packed, err := reply.Pack()
	if err != nil {
		s.options.Log.Warn("resolver cannot encode the backend's answer", "error", err)
		return refusal(out, q, ra, dns.RcodeServerFailure, nil), true
	}
	return append(out[:0], packed...), true
}

// reportForwarded passes the records of an upstream's answer to the backend, if there is one.
func (s *Server) reportForwarded(message []byte) {
	if s.options.Backend == nil {
		return
	}
	var reply dns.Msg
	if reply.Unpack(message) == nil {
		for _, record := range reply.Answer {
			s.options.Backend.Forwarded(record)
		}
	}
}
