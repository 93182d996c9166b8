package resolver_test

import (
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/resolver"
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

func (g *lateGate) Answered(name string, records []resolver.Resolved) error {
	if g.answered.Add(int64(len(records))); name == "full.example" {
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
