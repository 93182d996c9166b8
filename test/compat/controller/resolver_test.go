package controller_test

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork"
)

// oneHost is a DNSBackend that knows one name, at 10.0.0.2.
type oneHost struct {
	name      string
	forwarded atomic.Value
}

func (h *oneHost) ResolveName(name string, _ int) ([]net.IP, bool) {
	return map[string][]net.IP{h.name: {net.IPv4(10, 0, 0, 2)}}[name], false
}

func (h *oneHost) ResolveService(name string) ([]*net.SRV, []net.IP) {
	return map[string][]*net.SRV{"_http._tcp." + h.name: {{Target: h.name, Port: 80}}}[name], []net.IP{net.IPv4(10, 0, 0, 2)}
}

func (h *oneHost) ResolveIP(reversed string) string {
	return map[string]string{"2.0.0.10": h.name}[reversed]
}
func (h *oneHost) ExecFunc(f func()) error                { f(); return nil }
func (h *oneHost) NdotsSet() bool                         { return true }
func (h *oneHost) HandleQueryResp(name string, ip net.IP) { h.forwarded.Store(name + ip.String()) }

func ExampleNewResolver() {
	server := libnetwork.NewResolver("127.0.0.1", false, "example", &oneHost{name: "web."})
	server.SetupFunc(15353)()
	if err := server.Start(); err != nil {
		panic(err)
	}
	defer server.Stop()

	reply, err := dns.Exchange(new(dns.Msg).SetQuestion("web.", dns.TypeA), "127.0.0.1:15353")
	if err != nil {
		panic(err)
	}
	fmt.Println(reply.Answer[0].(*dns.A).A)
	// Output: 10.0.0.2
}

func TestStandaloneResolver(t *testing.T) {
	backend := &oneHost{name: "web."}
	upstream, server := libnetwork.NewResolver("127.0.0.1", false, "", &oneHost{name: "example.org."}), libnetwork.NewResolver("127.0.0.1", true, "", backend)
	server.SetExtServers([]libnetwork.ExtDNSEntry{{IPStr: "127.0.0.1:15354"}})
	if server.Start() == nil {
		t.Error("started without sockets")
	}
	for _, network := range []string{"udp", "tcp"} { // with a restart between them
		for i, r := range []libnetwork.Resolver{upstream, server} {
			r.SetupFunc(15354 + i)()
			if err := r.Start(); err != nil {
				t.Fatal(err)
			}
			defer r.Stop()
		}
		for question, want := range map[string]string{
			"WEB. A": "NOERROR 10.0.0.2", "web. AAAA": "NOERROR", "web. MX": "NOERROR", "short. A": "NOERROR",
			"2.0.0.10.in-addr.arpa. PTR": "NOERROR web.", "_http._tcp.web. SRV": "NOERROR 0 0 80 web. 10.0.0.2",
			"example.org. A": "NOERROR 10.0.0.2", "example.net. A": "SERVFAIL",
		} {
			name, kind, _ := strings.Cut(question, " ")
			reply, _, err := (&dns.Client{Net: network}).Exchange(new(dns.Msg).SetQuestion(name, dns.StringToType[kind]), "127.0.0.1:15355")
			if err != nil {
				t.Fatal(network, question, err)
			}
			got := dns.RcodeToString[reply.Rcode]
			for _, record := range append(reply.Answer, reply.Extra...) {
				got += " " + strings.TrimPrefix(record.String(), record.Header().String())
			}
			if got != want {
				t.Errorf("%s over %s: got %q, want %q", question, network, got, want)
			}
		}
	}
	if got := backend.forwarded.Load(); got != "example.org.10.0.0.2" {
		t.Errorf("the backend saw %q", got)
	}
}
