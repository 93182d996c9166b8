package resolver_test

import (
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/dns/resolver"
)

// lateGate is undecided when it is first asked for each query, and then decides by the name.
type lateGate struct{ asked, answered atomic.Int64 }

func (g *lateGate) Ask(name string) resolver.Verdict {
	if g.asked.Add(1)%2 == 1 {
		decided := make(chan struct{})
		close(decided)
		return resolver.Verdict{Undecided: decided}
	}
	return resolver.Verdict{Refused: name == "refused.example", Trusted: true}
}

func (g *lateGate) Answered(a resolver.Answer) error {
	g.answered.Add(int64(len(a.Records)))
	if a.Name == "full.example" {
		return errors.New("no room")
	}
	return nil
}

func TestUndecidedGate(t *testing.T) {
	handler := func(w dns.ResponseWriter, m *dns.Msg) {
		reply := new(dns.Msg).SetReply(m)
		reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: m.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.IPv4(192, 0, 2, 1)}}
		_ = w.WriteMsg(reply)
	}
	usual, trusted, gate := outside(t, handler), outside(t, handler), new(lateGate)
	s := serve(t, resolver.Options{
		View: fixed(resolver.NewView(nil)), Forwarder: forwarder(t, resolver.ForwarderOptions{}), Upstreams: through(usual.upstream()),
		TrustedUpstreams: through(trusted.upstream()), Gate: func(netip.Addr) resolver.Gate { return gate },
	})
	for name, rcode := range map[string]int{"allowed.example": dns.RcodeSuccess, "Refused.example": dns.RcodeNameError, "full.example": dns.RcodeServerFailure} {
		for _, network := range []string{"udp", "tcp"} {
			if reply := s.exchange(t, network, question(name, dns.TypeA).SetEdns0(1232, false)); reply.Rcode != rcode || (len(reply.Answer) > 0) != (rcode == dns.RcodeSuccess) {
				t.Errorf("%s by %s: %v", name, network, reply)
			}
		}
	}
	if counts := s.Statistics(); usual.udp.Load() != 0 || gate.answered.Load() != 4 || counts.Refused != 2 || counts.Waiting != 0 {
		t.Errorf("%d queries to the usual upstream, %d records to the gate, %+v", usual.udp.Load(), gate.answered.Load(), counts)
	}
}

func TestProbe(t *testing.T) {
	upstream := outside(t, func(w dns.ResponseWriter, m *dns.Msg) { _ = w.WriteMsg(new(dns.Msg).SetRcode(m, dns.RcodeNameError)) })
	for _, gate := range []resolver.Gate{nil, new(lateGate)} {
		s := serve(t, resolver.Options{
			View: fixed(resolver.NewView(nil)), Forwarder: forwarder(t, resolver.ForwarderOptions{}), Upstreams: through(upstream.upstream()),
			Gate: func(netip.Addr) resolver.Gate { return gate },
		})
		conn, err := net.Dial("udp", s.address)
		if err != nil {
			t.Fatal(err)
		}
		gated, err := resolver.Probe(t.Context(), conn)
		if err = errors.Join(err, conn.Close()); err != nil || gated != (gate != nil) {
			t.Errorf("with gate %v: got %t, %v", gate, gated, err)
		}
	}
}

// silentGate never decides.
type silentGate struct{ lateGate }

func (*silentGate) Ask(string) resolver.Verdict {
	return resolver.Verdict{Undecided: make(chan struct{}), Lenient: true}
}

func TestLenientGateForwardsInTheEnd(t *testing.T) {
	t.Parallel()
	upstream := outside(t, func(w dns.ResponseWriter, m *dns.Msg) { _ = w.WriteMsg(new(dns.Msg).SetReply(m)) })
	s := serve(t, resolver.Options{
		View: fixed(resolver.NewView(nil)), Forwarder: forwarder(t, resolver.ForwarderOptions{Wait: time.Minute}), Upstreams: through(upstream.upstream()),
		Gate: func(netip.Addr) resolver.Gate { return new(silentGate) },
	})
	if reply := s.exchange(t, "udp", question("example.org", dns.TypeA)); reply.Rcode != dns.RcodeSuccess || upstream.udp.Load() == 0 {
		t.Errorf("%d queries to the upstream: %v", upstream.udp.Load(), reply)
	}
}

// bareGate allows each name, and keeps the last answer.
type bareGate struct {
	last atomic.Pointer[resolver.Answer]
}

func (*bareGate) Ask(string) resolver.Verdict { return resolver.Verdict{Bare: true} }

func (g *bareGate) Answered(a resolver.Answer) error {
	g.last.Store(&a)
	return nil
}

func TestBareQueries(t *testing.T) {
	text := func(name string) dns.RR {
		return &dns.TXT{Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeTXT, Class: dns.ClassINET}, Txt: []string{"secret"}}
	}
	upstream, gate := outside(t, func(w dns.ResponseWriter, m *dns.Msg) {
		if strings.Contains(m.String(), "secret") {
			t.Errorf("the upstream got %v", m)
		}
		reply := new(dns.Msg).SetReply(m)
		reply.Answer = []dns.RR{text(m.Question[0].Name)}
		_ = w.WriteMsg(reply)
	}), new(bareGate)
	s := serve(t, resolver.Options{
		View: fixed(resolver.NewView(nil)), Forwarder: forwarder(t, resolver.ForwarderOptions{}), Upstreams: through(upstream.upstream()),
		Gate: func(netip.Addr) resolver.Gate { return gate },
	})
	query := question("example.org", dns.TypeTXT)
	query.Extra = []dns.RR{text("extra.")}
	if reply := s.exchange(t, "udp", query); len(reply.Answer) != 1 || gate.last.Load().Type != "TXT" {
		t.Errorf("the gate got %+v, and the client %v", gate.last.Load(), reply)
	}
}
