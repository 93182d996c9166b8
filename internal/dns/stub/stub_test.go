package stub

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"

	"github.com/miekg/dns"
)

// dialFake serves one query on a pipe. The server 192.0.2.1 fails, 192.0.2.2 never answers, and any other knows a few names.
func dialFake(_ context.Context, network, address string) (net.Conn, error) {
	records := map[string]string{
		"db.": "A 10.0.0.1", "db.corp.": "A 10.0.0.2", "wiki.corp.": "AAAA fd00::3", "large.": "A 10.0.0.4", "listed.": "A 10.0.0.5",
	}

	client, server := net.Pipe()
	go func() {
		conn := &dns.Conn{Conn: server}
		question, err := conn.ReadMsg()
		if err != nil || address == "192.0.2.2:53" {
			return
		}

		name, reply := question.Question[0].Name, new(dns.Msg).SetReply(question)
		switch {
		case address == "192.0.2.1:53":
			reply.Rcode = dns.RcodeServerFailure
		case name == "large." && network == "udp":
			reply.Truncated = true
		case records[name] == "":
			reply.Rcode = dns.RcodeNameError
		default:
			record, _ := dns.NewRR(name + " " + records[name])
			reply.Answer = []dns.RR{record}
		}
		_ = conn.WriteMsg(reply)
	}()
	return client, nil
}

func TestLookup(t *testing.T) {
	const hosts = "# 10.9.9.9 db\n10.1.0.1 first Listed # wiki\nfd00::1\tlisted\nbad listed\n10.1.0.2\n"
	both := Families{IPv4: true, IPv6: true}

	for _, test := range []struct {
		resolvConf, name string
		families         Families
		want             string
	}{
		{"", "listed", both, "[10.1.0.1 fd00::1]"},
		{"", "listed.", Families{IPv6: true}, "[fd00::1]"},
		{"search corp\noptions ndots:0", "db", both, "[10.0.0.1]"},
		{"search corp", "db", both, "[10.0.0.2]"},
		{"search corp", "db.", both, "[10.0.0.1]"},
		{"search other corp", "wiki", both, "[fd00::3]"},
		{"search corp", "wiki", Families{IPv4: true}, "lookup wiki: no such host"},
		{"", "large", both, "[10.0.0.4]"},
		{"nameserver 192.0.2.1\nnameserver 192.0.2.3", "db", both, "[10.0.0.1]"},
		{"nameserver 192.0.2.1", "db", both, "lookup db: the DNS server 192.0.2.1 answered SERVFAIL"},
	} {
		r := Resolver{Hosts: []byte(hosts), ResolvConf: []byte(test.resolvConf), Dial: dialFake}
		addresses, err := r.Lookup(t.Context(), test.name, test.families)

		got := fmt.Sprint(addresses)
		if err != nil {
			got = err.Error()
		}
		if got != test.want {
			t.Errorf("%s with %q: got %s, want %s", test.name, test.resolvConf, got, test.want)
		}
	}
}

func TestLookupEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		defer cancel()
		return dialFake(ctx, network, address)
	}

	r := Resolver{ResolvConf: []byte("nameserver 192.0.2.2\noptions timeout:3600"), Dial: dial}
	if _, err := r.Lookup(ctx, "db", Families{IPv4: true}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's error", err)
	}
}
