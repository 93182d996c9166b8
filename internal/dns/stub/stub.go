// Package stub resolves host names as libc would in a container: first in a hosts file, and then with the servers and
// search domains of a resolv.conf. A [net.Resolver] cannot do that, because it always reads the files of the host.
package stub

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// Resolver looks up names for one container.
type Resolver struct {
	// Hosts and ResolvConf are the contents of the container's files.
	Hosts, ResolvConf []byte
	// Dial connects to a DNS server's IP address and port. The network is "udp" or "tcp".
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Families selects the IP versions of a lookup.
type Families struct{ IPv4, IPv6 bool }

// Has reports whether the address is of a selected version.
func (f Families) Has(address netip.Addr) bool {
	return (f.IPv4 && address.Is4()) || (f.IPv6 && address.Is6())
}

// maxServers is the number of a resolv.conf's servers that libc uses (MAXNS in resolv.conf(5)).
const maxServers = 3

var errNoSuchHost = errors.New("no such host")

// Lookup returns at least one address of the name, or a [*net.DNSError].
func (r Resolver) Lookup(ctx context.Context, name string, families Families) ([]netip.Addr, error) {
	if addresses := r.lookUpInHosts(name, families); len(addresses) > 0 {
		return addresses, nil
	}

	addresses, err := r.search(ctx, name, families)
	if err == nil {
		return addresses, nil
	}

	var failure net.Error
	isMissing := errors.Is(err, errNoSuchHost)
	return nil, &net.DNSError{
		UnwrapErr: err, Err: err.Error(), Name: name,
		IsNotFound: isMissing, IsTemporary: !isMissing, IsTimeout: errors.As(err, &failure) && failure.Timeout(),
	}
}

// lookUpInHosts returns the addresses of all lines of the hosts file that list the name.
func (r Resolver) lookUpInHosts(name string, families Families) (addresses []netip.Addr) {
	isName := func(field string) bool { return strings.EqualFold(dns.Fqdn(field), dns.Fqdn(name)) }

	for line := range strings.Lines(string(r.Hosts)) {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) < 2 || !slices.ContainsFunc(fields[1:], isName) {
			continue
		}
		if address, err := netip.ParseAddr(fields[0]); err == nil && families.Has(address.Unmap()) {
			addresses = append(addresses, address.Unmap())
		}
	}
	return addresses
}

// search tries the name with and without the search domains, and returns the first addresses that it finds.
func (r Resolver) search(ctx context.Context, name string, families Families) ([]netip.Addr, error) {
	config, err := dns.ClientConfigFromReader(bytes.NewReader(r.ResolvConf))
	if err != nil {
		return nil, err
	}
	if len(config.Servers) == 0 {
		config.Servers = []string{"127.0.0.1"}
	}

	var failure error
	for _, candidate := range config.NameList(name) {
		if _, isValid := dns.IsDomainName(candidate); !isValid {
			continue
		}

		var four, six []netip.Addr
		var err4, err6 error
		var queries sync.WaitGroup
		if families.IPv6 {
			queries.Go(func() { six, err6 = r.query(ctx, config, candidate, dns.TypeAAAA) })
		}
		if families.IPv4 {
			four, err4 = r.query(ctx, config, candidate, dns.TypeA)
		}
		queries.Wait()

		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if addresses := append(four, six...); len(addresses) > 0 {
			return addresses, nil
		}
		failure = cmp.Or(failure, err4, err6)
	}
	return nil, cmp.Or(failure, errNoSuchHost)
}

// query asks the servers in turn until one answers. It returns no error if the name or the record does not exist.
func (r Resolver) query(ctx context.Context, config *dns.ClientConfig, name string, kind uint16) (_ []netip.Addr, err error) {
	timeout := time.Duration(config.Timeout) * time.Second

	for range config.Attempts {
		for _, server := range config.Servers[:min(len(config.Servers), maxServers)] {
			question := new(dns.Msg).SetQuestion(name, kind)
			address := net.JoinHostPort(server, config.Port)

			var reply *dns.Msg
			reply, err = r.exchange(ctx, "udp", address, question, timeout)
			if reply != nil && reply.Truncated {
				reply, err = r.exchange(ctx, "tcp", address, question, timeout)
			}

			switch {
			case err != nil:
			case reply.Rcode == dns.RcodeSuccess || reply.Rcode == dns.RcodeNameError:
				return addressesIn(reply, kind), nil
			default:
				err = errors.New("the DNS server " + server + " answered " + dns.RcodeToString[reply.Rcode])
			}
		}
	}
	return nil, err
}

// exchange sends one question to one server, and waits for the reply.
func (r Resolver) exchange(ctx context.Context, network, server string, question *dns.Msg, timeout time.Duration) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	conn, err := r.Dial(ctx, network, server)
	if err != nil {
		return nil, err
	}
	defer conn.Close() //nolint:errcheck // the exchange is over

	// The client observes a context's deadline, but not its cancellation. Its own timeout must not come first.
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	client := dns.Client{Timeout: 2 * timeout}
	reply, _, err := client.ExchangeWithConn(question, &dns.Conn{Conn: conn})
	if err != nil && ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return reply, err
}

func addressesIn(reply *dns.Msg, kind uint16) (addresses []netip.Addr) {
	for _, record := range reply.Answer {
		var ip net.IP
		switch record := record.(type) {
		case *dns.A:
			ip = record.A
		case *dns.AAAA:
			ip = record.AAAA
		}
		if address, ok := netip.AddrFromSlice(ip); ok && record.Header().Rrtype == kind {
			addresses = append(addresses, address.Unmap())
		}
	}
	return addresses
}
