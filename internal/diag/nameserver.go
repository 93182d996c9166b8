package diag

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/netns"
)

const (
	// DNSPort is the DNS port (RFC 1035 section 4.2).
	DNSPort = 53
	// maxServers is how many name servers of a resolv.conf the C library uses.
	maxServers = 3
	// QueryTime is the timeout for a test query to a name server.
	QueryTime = 1500 * time.Millisecond
)

// Query is the result of a test query to a name server.
type Query struct {
	// From is zero if nothing was sent.
	From, To netip.AddrPort
	// Err is nil if the server has replied, and resolves is true if it knows the root zone.
	Err      error
	Resolves bool
}

// Answered reports whether the server has replied.
func (q Query) Answered() bool { return q.Err == nil }

// DialServer opens a UDP socket to a name server in a namespace.
func DialServer(namespace string, server netip.Addr) (conn *net.UDPConn, _ error) {
	inside, err := netns.Open(namespace)
	if err != nil {
		return nil, err
	}
	defer inside.Close() //nolint:errcheck // read only
	err = inside.Do(func() (err error) {
		conn, err = net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(server, DNSPort)))
		return err
	})
	return conn, err
}

// QueryServers queries name servers from a namespace, side by side.
func QueryServers(ctx context.Context, namespace string, servers ...netip.Addr) []Query {
	out := make([]Query, len(servers))
	var group sync.WaitGroup
	for i, server := range servers {
		q := &out[i]
		conn, err := DialServer(namespace, server)
		q.To, q.Err = netip.AddrPortFrom(server, DNSPort), err
		if err != nil {
			continue
		}
		q.From, _ = netip.ParseAddrPort(conn.LocalAddr().String()) // a UDP socket has such an address
		group.Go(func() {
			defer conn.Close() //nolint:errcheck // nothing is buffered
			q.Resolves, q.Err = resolver.Ping(ctx, conn, QueryTime)
		})
	}
	group.Wait()
	return out
}

// ServersIn returns the name servers of a resolv.conf that the C library would use.
func ServersIn(resolvConf []byte) (out []netip.Addr) {
	for _, server := range resolvconf.Parse(resolvConf).Servers {
		out = append(out, server.Unmap())
	}
	return out[:min(len(out), maxServers)]
}

// NameServers returns the host's name servers, followed by systemd-resolved's upstream servers if the host uses it.
func (o Options) NameServers() ([]netip.Addr, error) {
	text, err := os.ReadFile(o.ResolvConfPath())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	servers := ServersIn(text)
	if slices.ContainsFunc(servers, resolvconf.IsResolvedStub) {
		text, _ = os.ReadFile(resolvconf.ResolvedPath) // an unreadable file names no servers
		servers = append(servers, slices.DeleteFunc(ServersIn(text), func(a netip.Addr) bool { return slices.Contains(servers, a) })...)
	}
	return servers, nil
}

// ChosenServers returns the name servers that were set for a container, other than the daemon's own.
func (s *Scene) ChosenServers(e *engine.Engine, sb *cnm.Sandbox) (out []netip.Addr) {
	texts := slices.Clone(sb.DNS)
	for _, ep := range s.Members[sb.ID] {
		texts = append(texts, ep.DNS...)
	}
	for _, text := range texts {
		if server, err := netip.ParseAddr(text); err == nil && server != e.Config.DNS && !slices.Contains(out, server.Unmap()) {
			out = append(out, server.Unmap())
		}
	}
	return out[:min(len(out), maxServers)]
}

// EmbeddedServer returns the address of the DNS server that dnet or Docker runs in a container.
func EmbeddedServer() netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, 11}) }

// OutsideServers returns the host's name servers that run on other machines, IPv4 first.
func (s *Scene) OutsideServers(o Options) []netip.Addr {
	servers, _ := o.NameServers() // the check resolv-conf reports the error
	slices.SortStableFunc(servers, func(a, b netip.Addr) int { return cmp.Compare(a.BitLen(), b.BitLen()) })
	return slices.DeleteFunc(servers, func(a netip.Addr) bool {
		way, _ := s.Machine.Host.Way(a)
		return !a.IsGlobalUnicast() || s.Machine.Host.Local(a) || s.Bridges[way.Link] != nil || s.Holder(a) != nil
	})
}

// FirstAnswering returns the first of the servers that answers the host, or zero.
func FirstAnswering(ctx context.Context, e *engine.Engine, servers []netip.Addr) netip.Addr {
	all := QueryServers(ctx, e.HostNamespace(), servers...)
	if i := slices.IndexFunc(all, Query.Answered); i >= 0 {
		return servers[i]
	}
	return netip.Addr{}
}
