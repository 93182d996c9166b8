package resolver

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/miekg/dns"
)

// Query asks the DNS server at the other end of a UDP socket for a name's addresses of one family.
func Query(ctx context.Context, conn net.Conn, name string, ipv6 bool) (out []netip.Addr, _ error) {
	kind := dns.TypeA
	if ipv6 {
		kind = dns.TypeAAAA
	}
	request := new(dns.Msg).SetQuestion(dns.Fqdn(name), kind).SetEdns0(dns.DefaultMsgSize, false)
	reply, _, err := new(dns.Client).ExchangeWithConnContext(ctx, request, &dns.Conn{Conn: conn})
	if err != nil {
		return nil, err
	}
	for _, record := range reply.Answer {
		var ip net.IP
		switch r := record.(type) {
		case *dns.A:
			ip = r.A
		case *dns.AAAA:
			ip = r.AAAA
		}
		if address, ok := netip.AddrFromSlice(ip); ok {
			out = append(out, address.Unmap())
		}
	}
	return out, nil
}

// Ping tests the DNS server at the other end of a UDP socket. It returns an error if no reply comes within the limit.
// Otherwise it reports whether the server can resolve the root zone. A forwarder without internet access may not answer that
// query at all, so the retries also ask for names that a server answers locally.
func Ping(ctx context.Context, conn net.Conn, limit time.Duration) (resolves bool, err error) {
	const interval = 250 * time.Millisecond
	questions := []dns.Question{
		{Name: ".", Qtype: dns.TypeNS, Qclass: dns.ClassINET},
		{Name: "localhost.", Qtype: dns.TypeA, Qclass: dns.ClassINET},
		{Name: "version.bind.", Qtype: dns.TypeTXT, Qclass: dns.ClassCHAOS},
	}
	c, id := &dns.Conn{Conn: conn, UDPSize: dns.DefaultMsgSize}, dns.Id()
	for try := range max(int(limit/interval), 1) {
		for i, q := range questions[:min(try+1, len(questions))] {
			if err := c.WriteMsg(&dns.Msg{MsgHdr: dns.MsgHdr{Id: id + uint16(i), RecursionDesired: true}, Question: []dns.Question{q}}); err != nil {
				return false, err
			}
		}
		if err := errors.Join(ctx.Err(), conn.SetReadDeadline(time.Now().Add(interval))); err != nil {
			return false, err
		}
		var reply *dns.Msg
		if reply, err = c.ReadMsg(); reply != nil {
			return reply.Id == id && (reply.Rcode == dns.RcodeSuccess || reply.Rcode == dns.RcodeNameError), nil
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
	}
	return false, err
}
