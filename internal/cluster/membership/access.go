package membership

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/connlimit"
)

// directLead is how long to wait for a direct connection to an etcd member before also trying a tunnel through another
// host.
const directLead = 500 * time.Millisecond

// maxTunnels limits how many etcd connections a host forwards for other hosts.
const maxTunnels = 1024

// Access holds the TLS configuration and dialer with which a host connects to the etcd members.
type Access struct {
	TLS *tls.Config
	// Known returns the newest etcd membership that the host has seen. Clients send it with each request.
	Known  func() lineage.Known
	client Client
	host   *Host
}

// Access returns the TLS configuration and dialer with which a host connects to etcd. A host behind 1:1 NAT dials its
// own etcd member on loopback, because it may be unable to reach its own public address. Two kinds of host fall back to
// a tunnel through a join server: hosts that accept no inbound connections, and hosts that could not reach any member
// directly when they joined.
func (c Client) Access(host *Host) (Access, error) {
	configuration, err := c.TLS()
	if err != nil {
		return Access{}, err
	}
	return Access{TLS: configuration, Known: func() lineage.Known { return host.Known }, client: c, host: host}, nil
}

// Metadata returns the gRPC metadata of a request to etcd.
func (a Access) Metadata() map[string]string { return a.Known().Metadata() }

// Knowing returns a copy of a that sends known with each request. An etcd member refuses the request unless it is at least as up to date
// as known (see [lineage.Known.SucceededBy]). The zero Known turns this check off.
func (a Access) Knowing(known lineage.Known) Access {
	a.Known = func() lineage.Known { return known }
	return a
}

// Dial opens a plain connection to the etcd member at the given IP:port address. The caller runs TLS on top of it.
func (a Access) Dial(ctx context.Context, address string) (net.Conn, error) {
	at, err := netip.ParseAddrPort(address)
	switch {
	case err != nil:
		return nil, err
	case at.Addr() == a.host.Address && (a.host.Translated() || a.client.listensOnLoopback()):
		return a.client.Network.Dial(ctx, netip.AddrPortFrom(LoopbackAddress(), at.Port()).String())
	case a.host.NAT || a.host.Detour:
		return a.client.dialOrTunnel(ctx, at)
	}
	return a.client.Network.Dial(ctx, address)
}

// listensOnLoopback reads Host.Loopback, which changes while clients are open.
func (f Directory) listensOnLoopback() bool {
	host, err := f.Load()
	return err == nil && host.Loopback
}

// dialOrTunnel returns the first connection that succeeds: the direct one, or one through a join server.
func (c Client) dialOrTunnel(ctx context.Context, member netip.AddrPort) (net.Conn, error) {
	host, err := c.Load() // reload, since the member list changes
	if err != nil {
		return nil, err
	}
	type result struct {
		conn net.Conn
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, failed := make(chan result), make(chan struct{})
	report := func(conn net.Conn, err error) {
		select {
		case results <- result{conn, err}:
		case <-ctx.Done():
			if err == nil {
				_ = conn.Close() // no longer needed: another connection succeeded first
			}
		}
	}
	go func() {
		conn, err := c.Network.Dial(ctx, member.String())
		if err != nil {
			close(failed)
		}
		report(conn, err)
	}()
	servers := host.joinServers()
	for _, server := range servers {
		go func() {
			select {
			case <-ctx.Done():
				return
			case <-failed:
			case <-time.After(directLead):
			}
			report(c.tunnel(ctx, server, member))
		}()
	}
	for range len(servers) + 1 {
		select {
		case <-ctx.Done():
			return nil, cmp.Or(err, ctx.Err())
		case r := <-results:
			if r.err == nil {
				return r.conn, nil
			}
			err = cmp.Or(err, r.err)
		}
	}
	return nil, err
}

// joinServers returns the addresses of the join servers that this host can try. They are the preferred server,
// h.JoinServer, and the servers on the etcd members' hosts, because those hosts may have the CA key. This host's own
// server is omitted.
func (h *Host) joinServers() []netip.AddrPort {
	servers := []netip.AddrPort{h.JoinServer}
	for _, store := range h.Stores {
		if at := netip.AddrPortFrom(store.Addr(), JoinPort); !slices.Contains(servers, at) {
			servers = append(servers, at)
		}
	}
	return slices.DeleteFunc(servers, func(at netip.AddrPort) bool { return at.Addr() == h.Address })
}

// joinServerTLS returns the client TLS configuration with which a cluster host connects to a join server.
func (f Directory) joinServerTLS() (*tls.Config, error) {
	trusted, err := f.trusted()
	if err != nil {
		return nil, err
	}
	pair, err := tls.LoadX509KeyPair(f.CertificateFile(), f.KeyFile())
	if err != nil {
		return nil, cnm.E("", cnm.Invalid, err)
	}
	configuration := ca.ClientTLS(trusted)
	configuration.Certificates = []tls.Certificate{pair}
	return configuration, nil
}

// tunnel returns a connection to a member through a join server, by HTTP CONNECT.
func (c Client) tunnel(ctx context.Context, server, member netip.AddrPort) (net.Conn, error) {
	configuration, err := c.joinServerTLS()
	if err != nil {
		return nil, err
	}
	conn, err := dialTLS(ctx, c.Network, server.String(), configuration)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	var answer *http.Response
	if _, err = fmt.Fprintf(conn, "CONNECT %s HTTP/1.1\r\nHost: %[1]s\r\n\r\n", member); err == nil {
		// Buffering loses nothing: the server sends no data after the response until the client has written.
		answer, err = http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxHeaderSize)), &http.Request{Method: http.MethodConnect}) //nolint:bodyclose // it is the connection
	}
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("the host at %s does not reach the etcd member at %s", server.Addr(), member.Addr())
	}
	if !stop() || err != nil {
		_ = conn.Close()
		return nil, cmp.Or(ctx.Err(), err)
	}
	return conn, nil
}

// serveTunnel handles HTTP CONNECT: it forwards a cluster host's connection to an etcd member, and refuses any other
// target. The etcd member checks the host's permissions itself.
func (d *JoinServer) serveTunnel(w http.ResponseWriter, r *http.Request) {
	member, err := d.dialMember(r)
	if err != nil {
		writeError(w, err)
		return
	}
	defer member.Close() //nolint:errcheck // the ends of the tunnel notice what is lost
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close() //nolint:errcheck // as above
	end := func() { _, _ = member.Close(), conn.SetDeadline(time.Now()) }
	from, _ := netip.ParseAddrPort(r.RemoteAddr)
	place, _ := d.tunnels.Enter(from.Addr(), connlimit.NewestFirst, end)
	if place == nil {
		return
	}
	defer place.Leave()
	releaseJoinSlot(conn)
	_ = conn.SetDeadline(time.Time{})
	defer context.AfterFunc(r.Context(), end)()
	if _, err := io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n"); err != nil {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = io.Copy(member, conn)
		end()
	}()
	_, _ = io.Copy(conn, member)
	end()
	<-done
}

func (d *JoinServer) dialMember(r *http.Request) (net.Conn, error) {
	host, err := d.client.Load()
	if err != nil {
		return nil, err
	}
	if at, err := netip.ParseAddrPort(r.Host); !certified(r) || err != nil || !slices.Contains(host.Stores, at) {
		return nil, cnm.E("", cnm.Forbidden, errors.New("only hosts of the cluster may connect, and only to its etcd members"))
	}
	access, err := d.client.Access(host)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), callbackTimeout)
	defer cancel()
	conn, err := access.Dial(ctx, r.Host)
	if err != nil {
		return nil, cnm.E("", cnm.Unavailable, err)
	}
	return conn, nil
}

// releaseJoinSlot stops counting conn against the join server's connection limit. That limit is meant for short
// requests, and conn has become a long-lived tunnel or stream.
func releaseJoinSlot(conn net.Conn) {
	if secured, is := conn.(*tls.Conn); is {
		if bounded, is := secured.NetConn().(*boundedConn); is {
			bounded.place.Leave()
		}
	}
}
