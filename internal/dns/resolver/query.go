package resolver

import (
	"context"
	"net"
	"net/netip"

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
