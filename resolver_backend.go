package libnetwork

import (
	"net"
	"strings"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/types"
)

// DNSBackend answers a Resolver's lookups of local names. Its methods are called concurrently and must not block. Names
// are passed to them in lower case, with the trailing dot.
type DNSBackend interface {
	// ResolveName returns a name's addresses in one family, types.IPv4 or types.IPv6. If the name exists but has no
	// address in that family, it returns an empty list and true. The query is then not forwarded.
	ResolveName(name string, family int) ([]net.IP, bool)
	// ResolveIP returns the name for a reversed address, such as "2.0.0.10" for 10.0.0.2, or "".
	ResolveIP(reversed string) string
	// ResolveService returns a service's targets, and the address of each.
	ResolveService(name string) ([]*net.SRV, []net.IP)
	// ExecFunc runs f in the network namespace of the resolver's clients.
	ExecFunc(f func()) error
	// NdotsSet reports whether the user has set ndots. If so, unknown names without a dot are not forwarded.
	NdotsSet() bool
	// HandleQueryResp is called for each address in an upstream server's answer.
	HandleQueryResp(name string, ip net.IP)
}

// dnsAdapter adapts a legacy DNSBackend to the resolver.Backend interface.
type dnsAdapter struct{ DNSBackend }

func (b dnsAdapter) Answer(header dns.RR_Header) (answer, extra []dns.RR, known bool) {
	name := dns.CanonicalName(header.Name)
	switch header.Rrtype {
	case dns.TypeA, dns.TypeAAAA:
		family := types.IPv4
		if header.Rrtype == dns.TypeAAAA {
			family = types.IPv6
		}
		ips, exists := b.ResolveName(name, family)
		for _, ip := range ips {
			if record := addressRecord(header, header.Name, ip); record.Header().Rrtype == header.Rrtype {
				answer = append(answer, record)
			}
		}
		return answer, nil, exists || len(ips) > 0 || dns.CountLabel(name) == 1 && b.NdotsSet()
	case dns.TypePTR:
		if reversed := strings.TrimSuffix(strings.TrimSuffix(name, ".in-addr.arpa."), ".ip6.arpa."); reversed != name {
			if host := b.ResolveIP(reversed); host != "" {
				answer = append(answer, &dns.PTR{Hdr: header, Ptr: dns.Fqdn(host)})
			}
		}
	case dns.TypeSRV:
		targets, ips := b.ResolveService(name)
		for i, t := range targets {
			answer = append(answer, &dns.SRV{Hdr: header, Priority: t.Priority, Weight: t.Weight, Port: t.Port, Target: dns.Fqdn(t.Target)})
			if i < len(ips) {
				extra = append(extra, addressRecord(header, dns.Fqdn(t.Target), ips[i]))
			}
		}
	}
	return answer, extra, len(answer) > 0 || b.knows(name)
}

// knows reports whether the backend knows the name, in either address family. A query for such a name is never
// forwarded upstream, even if it asks for a record type other than A or AAAA.
func (b dnsAdapter) knows(name string) bool {
	v4, exists4 := b.ResolveName(name, types.IPv4)
	v6, exists6 := b.ResolveName(name, types.IPv6)
	return exists4 || exists6 || len(v4)+len(v6) > 0
}

func addressRecord(header dns.RR_Header, name string, ip net.IP) dns.RR {
	header.Name, header.Rrtype = name, dns.TypeA
	if ip.To4() != nil {
		return &dns.A{Hdr: header, A: ip}
	}
	header.Rrtype = dns.TypeAAAA
	return &dns.AAAA{Hdr: header, AAAA: ip}
}

func (b dnsAdapter) Forwarded(record dns.RR) {
	switch record := record.(type) {
	case *dns.A:
		b.HandleQueryResp(dns.CanonicalName(record.Hdr.Name), record.A)
	case *dns.AAAA:
		b.HandleQueryResp(dns.CanonicalName(record.Hdr.Name), record.AAAA)
	}
}
