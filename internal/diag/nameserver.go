package diag

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

const (
	// dnsPort is the DNS port (RFC 1035 section 4.2).
	dnsPort = 53
	// maxServers is how many name servers of a resolv.conf the C library uses.
	maxServers = 3
	// queryTime is how long a name server may be silent.
	queryTime = 1500 * time.Millisecond
)

// query is the result of a test query to a name server.
type query struct {
	// from is zero if nothing was sent.
	from, to netip.AddrPort
	// err is nil if the server has replied, and resolves is true if it knows the root zone.
	err      error
	resolves bool
}

func (q query) answered() bool { return q.err == nil }

// dialServer opens a UDP socket to a name server in a namespace.
func dialServer(namespace string, server netip.Addr) (conn *net.UDPConn, _ error) {
	inside, err := netns.Open(namespace)
	if err != nil {
		return nil, err
	}
	defer inside.Close() //nolint:errcheck // read only
	err = inside.Do(func() (err error) {
		conn, err = net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(server, dnsPort)))
		return err
	})
	return conn, err
}

// queryServers queries name servers from a namespace, side by side.
func queryServers(ctx context.Context, namespace string, servers ...netip.Addr) []query {
	out := make([]query, len(servers))
	var group sync.WaitGroup
	for i, server := range servers {
		q := &out[i]
		conn, err := dialServer(namespace, server)
		q.to, q.err = netip.AddrPortFrom(server, dnsPort), err
		if err != nil {
			continue
		}
		q.from, _ = netip.ParseAddrPort(conn.LocalAddr().String()) // a UDP socket has such an address
		group.Go(func() {
			defer conn.Close() //nolint:errcheck // nothing is buffered
			q.resolves, q.err = resolver.Ping(ctx, conn, queryTime)
		})
	}
	group.Wait()
	return out
}

func serversIn(resolvConf []byte) (out []netip.Addr) {
	for _, server := range resolvconf.Parse(resolvConf).Servers {
		out = append(out, server.Unmap())
	}
	return out[:min(len(out), maxServers)]
}

// nameServers returns the host's name servers, followed by those of systemd-resolved if the host uses that.
func (o Options) nameServers() ([]netip.Addr, error) {
	text, err := os.ReadFile(o.resolvConf())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	servers := serversIn(text)
	if slices.ContainsFunc(servers, resolvconf.IsResolvedStub) {
		text, _ = os.ReadFile(resolvconf.ResolvedPath) // an unreadable file names no servers
		servers = append(servers, slices.DeleteFunc(serversIn(text), func(a netip.Addr) bool { return slices.Contains(servers, a) })...)
	}
	return servers, nil
}

// checkResolvConf asks each of the host's name servers from the host.
func (x *examination) checkResolvConf(ctx context.Context, e engine.Inside) (out []complaint) {
	servers, err := x.options.nameServers()
	if err != nil {
		return []complaint{unchecked("%v", err)}
	}
	if len(servers) == 0 {
		if queryServers(ctx, e.HostNamespace(), netip.AddrFrom4([4]byte{127, 0, 0, 1}))[0].answered() { // the C library's default
			return nil
		}
		return []complaint{inform("add one to /etc/resolv.conf, or set one per network with --dns",
			"the host has no name server configured: containers can resolve only container names")}
	}
	all := queryServers(ctx, e.HostNamespace(), servers...)
	if !slices.ContainsFunc(all, func(q query) bool {
		return !q.to.Addr().IsLoopback() || (q.from.IsValid() && !errors.Is(q.err, syscall.ECONNREFUSED))
	}) {
		return []complaint{wrong("start the host's name server, or add another one to /etc/resolv.conf",
			"all of the host's name servers are on loopback (%s), and none is running", servers[0])}
	}
	working := slices.ContainsFunc(all, func(q query) bool { return q.resolves })
	for _, q := range all {
		if q.answered() {
			continue
		}
		say, cause := warn, x.whySilent(e, q)
		if working && (!q.from.IsValid() || (all[0].resolves && resolvconf.IsResolvedStub(servers[0]))) {
			say = inform // a server without a route costs no time, and systemd-resolved may use TLS
		}
		out = append(out, say(cause.fix, "the host's name server %s does not answer: %s", q.to.Addr(), cause.what))
	}
	if len(out) == 0 && !working {
		out = append(out, inform("if the host should have internet, check that server's access list and its upstream servers",
			"the host's name server %s answers, but does not resolve the root zone, so public names may fail", servers[0]))
	}
	return out
}

// whySilent says where the host's own query has stopped.
func (x *examination) whySilent(e engine.Inside, q query) obstacle {
	const fix = "start that server, or replace it in the host's DNS settings"
	server := q.to.Addr().WithZone("")
	if way, err := survey.RouteOf(e.HostNamespace(), "", netip.Addr{}, server); err == nil && way.Link == "" && !x.hasDefaultRoute() {
		return obstacle{"the host has no default route", fixDefaultRoute}
	}
	switch found := blockedOnHost(x.scene, x.options, server); {
	case found.what != "":
		return found
	case errors.Is(q.err, syscall.ECONNREFUSED):
		return obstacle{"nothing listens on its UDP port 53, or a firewall rejects the query", fix}
	case errors.Is(q.err, os.ErrDeadlineExceeded):
		return obstacle{fmt.Sprintf("no reply came within %s, so outside names fail or are slow", queryTime), fix}
	}
	return obstacle{q.err.Error(), fix}
}

// chosenServers returns the name servers that were set for a container, other than the daemon's own.
func (s *scene) chosenServers(e engine.Inside, sb *cnm.Sandbox) (out []netip.Addr) {
	texts := slices.Clone(sb.DNS)
	for _, ep := range s.members[sb.ID] {
		texts = append(texts, ep.DNS...)
	}
	for _, text := range texts {
		if server, err := netip.ParseAddr(text); err == nil && server != e.Config.DNS && !slices.Contains(out, server.Unmap()) {
			out = append(out, server.Unmap())
		}
	}
	return out[:min(len(out), maxServers)]
}

// blockedServers returns the first obstacle on the host, if there is one on a container's way to each of the name servers.
func blockedServers(s *scene, o Options, sb *cnm.Sandbox, servers []netip.Addr) (first obstacle) {
	for _, server := range servers {
		w := queryWalk(s, o, sb, server)
		if _, managed := w.inSubnet(server); !managed && server.IsGlobalUnicast() && w.exit(o.Engine.View()) != "" {
			w.start()
		}
		found := w.stoppedBy()
		if found.what == "" || w.noListener { // this trace does not know published services
			return obstacle{}
		}
		first = cmp.Or(first, obstacle{fmt.Sprintf("its queries do not reach its name server %s: %s", server, found.what), found.fix})
	}
	return first
}

// checkChosenServers reports the first container that the host keeps from the name servers that were set for it.
func (x *examination) checkChosenServers(e engine.Inside) []complaint {
	for _, sb := range x.records.Sandboxes {
		if found := blockedServers(x.scene, x.options, sb, x.chosenServers(e, sb)); found.what != "" {
			return []complaint{warn(found.fix, "container %q: %s", sb.Called(), found.what)}
		}
	}
	return nil
}

// reachesUpstream queries the servers that resolve outside names for the sender: the given ones of its resolv.conf, those set for it,
// or else the host's. It returns false if they are silent, and the host is found to drop the queries.
func (w *walk) reachesUpstream(ctx context.Context, servers []netip.Addr) bool {
	e, from := w.options.Engine.Inside(), w.container.NamespacePath()
	if w.sharedOnly || from == "" || cnm.EgressOf(e.View(), w.container).Selected() {
		return true
	}
	if servers == nil {
		servers = w.chosenServers(e, w.container)
	}
	own := servers
	if len(own) == 0 {
		from = e.HostNamespace()
		servers, _ = w.options.nameServers() // doctor reports the error
	}
	if len(servers) == 0 || slices.ContainsFunc(queryServers(ctx, from, servers...), query.answered) {
		return true
	}
	if found := blockedServers(w.scene, w.options, w.container, own); found.what != "" {
		w.drop(w.place(), found.what, "", found.fix)
		return false
	}
	w.step(w.place(), fmt.Sprintf("its upstream name server %s does not answer a test query, so only cached outside names can resolve", servers[0].WithZone("")), "", "")
	return true
}
