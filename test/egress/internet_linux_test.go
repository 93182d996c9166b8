package egress

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// shortTTL is the TTL of the internet's records, and how often their addresses change.
const shortTTL = 5 * time.Second

// internet has the servers for real programs: DNS on the neighbour, and HTTP and statsd on the remote machine.
type internet struct {
	*kerneltest.Lan
	start time.Time
	// metrics counts statsd's counters. strays counts the queries, requests and datagrams that a policy should have stopped.
	metrics, strays atomic.Int64
}

func newInternet(t *testing.T) *internet {
	t.Helper()
	n := &internet{Lan: newLan(t), start: time.Now()}
	serveDNS(t, n.Neighbor, n.zone)
	var (
		web, otherPort net.Listener
		statsd         net.PacketConn
	)
	fixture.OK(t, kerneltest.Do(n.Remote, func() error {
		var errs [3]error
		web, errs[0] = net.Listen("tcp", ":8080")
		otherPort, errs[1] = net.Listen("tcp", ":8081")
		statsd, errs[2] = net.ListenPacket("udp", ":8125")
		return errors.Join(errs[:]...)
	}))
	files := testhost.Repositories(t)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery == "stray" {
			n.strays.Add(1)
		}
		files.ServeHTTP(w, r)
	})}
	t.Cleanup(func() { _, _ = server.Close(), statsd.Close() })
	for _, listener := range []net.Listener{web, otherPort} {
		// Keep-alive probes would keep the address of an idle connection in use.
		go func() { _ = server.Serve(withoutKeepAlive{listener}) }()
	}
	go n.countMetrics(statsd)
	return n
}

type withoutKeepAlive struct{ net.Listener }

func (l withoutKeepAlive) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return conn, conn.(*net.TCPConn).SetKeepAlive(false)
}

func (n *internet) countMetrics(statsd net.PacketConn) {
	buffer := make([]byte, 64)
	for size, _, err := statsd.ReadFrom(buffer); err == nil; size, _, err = statsd.ReadFrom(buffer) {
		if string(buffer[:size]) == "builds:1|c" {
			n.metrics.Add(1)
		} else {
			n.strays.Add(1)
		}
	}
}

// zone gives each host an address of its own, and another one after each TTL. deb.example.org has only an SRV record.
func (n *internet) zone(q dns.Question) []dns.RR {
	header := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET, Ttl: uint32(shortTTL.Seconds())}
	label, _, _ := strings.Cut(q.Name, ".")
	if label == "other" {
		n.strays.Add(1)
	}
	host := slices.Index([]string{"www", "git", "mirror", "api", "db", "idle", "statsd", "other"}, label) + 1
	turn := int(time.Since(n.start)/shortTTL)%250 + 1
	switch {
	case q.Qtype == dns.TypeSRV && q.Name == "_http._tcp.deb.example.org.":
		return []dns.RR{&dns.SRV{Hdr: header, Port: 8080, Target: "mirror.example.org."}}
	case q.Qtype == dns.TypeA && host > 0:
		return []dns.RR{&dns.A{Hdr: header, A: net.ParseIP(fmt.Sprintf("198.18.%d.%d", host, turn))}}
	case q.Qtype == dns.TypeAAAA && host > 0:
		return []dns.RR{&dns.AAAA{Hdr: header, AAAA: net.ParseIP(fmt.Sprintf("2001:db8:9::%d:%d", host, turn))}}
	}
	return nil
}
