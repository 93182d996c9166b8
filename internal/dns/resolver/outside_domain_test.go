package resolver_test

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/dns/resolver"
)

// refusingGate refuses all names.
type refusingGate struct{}

func (refusingGate) Ask(string) resolver.Verdict    { return resolver.Verdict{Refused: true} }
func (refusingGate) Answered(resolver.Answer) error { return nil }

func TestAliasInOutsideDomain(t *testing.T) {
	var records []resolver.Record
	for _, name := range []string{"web", "web.app", "tasks.web", "shop.example", "shop.example.app", "tasks.example"} {
		records = append(records, resolver.Record{Name: name, Addrs: []netip.Addr{netip.MustParseAddr("10.0.0.2")}, Reverse: true})
	}
	services := []resolver.Service{{Name: "shop.example", Port: "http", Proto: "tcp", Number: 80, Targets: []string{"web"}}}
	names := resolver.OfNetwork(resolver.NewNames(records, services, []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}), "App")
	view := fixed(resolver.NewView(nil, resolver.WithDomain(names, "app", "shown")))

	const empty, missing, found = "NOERROR 0", "NXDOMAIN 0", "NOERROR 1"
	tests := []struct {
		name      string
		kind      uint16
		local     string // the response code and number of records if the query is not forwarded
		forwarded bool
	}{
		{"shop.example", dns.TypeA, found, false},
		{"shop.example", dns.TypeAAAA, empty, false},
		{"shop.example", dns.TypeMX, empty, false},
		{"_http._tcp.shop.example", dns.TypeSRV, found, false},
		{"Shop.Example", dns.TypeTXT, empty, true},
		{"shop.example", dns.TypeSOA, empty, true},
		{"shop.example", dns.TypeSRV, empty, true},
		{"shop.example", dns.TypeCAA, empty, true},
		{"tasks.example", dns.TypeTXT, empty, true},
		{"_acme-challenge.shop.example", dns.TypeTXT, missing, true},
		{"_acme-challenge.shop.example", dns.TypeA, missing, true},
		{"_xmpp-server._tcp.shop.example", dns.TypeSRV, missing, true},
		{"web", dns.TypeTXT, empty, false},
		{"tasks.web", dns.TypeTXT, empty, false},
		{"web.app", dns.TypeTXT, empty, false},
		{"web.shown", dns.TypeTXT, empty, false},
		{"shop.example.app", dns.TypeTXT, empty, false},
		{"_ldap._tcp.web", dns.TypeSRV, missing, false},
		{"_dmarc.web.app", dns.TypeTXT, missing, false},
		{"2.0.0.10.in-addr.arpa", dns.TypePTR, found, false},
		{"3.0.0.10.in-addr.arpa", dns.TypePTR, missing, false},
	}

	const fromUpstream = "NOERROR 2"
	upstreams := through(outside(t, answers(t, `shop.example. 0 TXT "one"`, `shop.example. 0 TXT "two"`)).upstream())
	for client, options := range map[string]resolver.Options{
		"free":                  {Upstreams: upstreams},
		"internal":              {Upstreams: through()},
		"internal behind relay": {Upstreams: upstreams, Isolated: func() bool { return true }},
		"confined":              {Upstreams: upstreams, Gate: func(netip.Addr) resolver.Gate { return refusingGate{} }},
	} {
		options.View = view
		options.Forwarder = forwarder(t, resolver.ForwarderOptions{})
		s := serve(t, options)
		for _, test := range tests {
			want := test.local
			if test.forwarded && client == "free" {
				want = fromUpstream
			}
			reply := s.ask(t, test.name, test.kind)
			if got := fmt.Sprint(dns.RcodeToString[reply.Rcode], " ", len(reply.Answer)); got != want {
				t.Errorf("%s client, %s of %s: got %s, want %s", client, dns.Type(test.kind), test.name, got, want)
			}
		}
	}
}

// NXDOMAIN denies all types of a name, so a caching client would forget an alias's addresses.
func TestAliasUnknownToUpstream(t *testing.T) {
	records := []resolver.Record{{Name: "db.internal", Addrs: []netip.Addr{netip.MustParseAddr("10.0.0.2")}}}
	services := []resolver.Service{{Name: "db.internal", Port: "sql", Proto: "tcp", Number: 5432, Targets: []string{"db.internal"}}}
	soa := record(t, "internal. 60 SOA ns.internal. root.internal. 1 60 60 60 60")
	upstream := outside(t, func(w dns.ResponseWriter, m *dns.Msg) {
		reply := new(dns.Msg).SetRcode(m, dns.RcodeNameError)
		reply.Ns = []dns.RR{soa} // makes the answer cacheable
		_ = w.WriteMsg(reply)
	})
	s := serve(t, resolver.Options{
		View:      fixed(resolver.NewView(nil, resolver.NewNames(records, services, nil))),
		Upstreams: through(upstream.upstream()),
		Forwarder: forwarder(t, resolver.ForwarderOptions{}),
	})

	for name, want := range map[string]int{
		"DB.internal":                 dns.RcodeSuccess,
		"_sql._tcp.db.internal":       dns.RcodeSuccess,
		"_acme-challenge.db.internal": dns.RcodeNameError,
		"none.internal":               dns.RcodeNameError,
	} {
		for _, kind := range []uint16{dns.TypeHTTPS, dns.TypeTXT, dns.TypeCNAME, dns.TypeANY} {
			for _, network := range []string{"udp", "udp", "tcp"} { // the second answer comes from the cache
				reply := s.exchange(t, network, question(name, kind).SetEdns0(1232, false))
				if reply.Rcode != want || len(reply.Answer) > 0 || reply.IsEdns0() == nil {
					t.Errorf("%s of %s by %s: want an empty %s, got\n%s", dns.Type(kind), name, network, dns.RcodeToString[want], reply)
				}
			}
		}
	}
}
