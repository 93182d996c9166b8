package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/kernel/datagram"
	"github.com/docker/libnetwork/internal/util/filewatch"
)

// bindAgain is the retry interval for binding an address that the host does not have yet, such as that of a bridge
// which Docker creates when it starts.
const bindAgain = time.Second

// ServeOutside runs a DNS server on the host address Options.Outside until ctx is done. It resolves the container names
// of all networks for host processes, and those of its own networks for a sandbox. Other queries are forwarded to the
// host's DNS servers.
func (f *Feature) ServeOutside(ctx context.Context) {
	address := f.Outside
	packets, streams := f.keptPackets, f.keptStreams
	if packets == nil {
		packets, streams = f.listenOutside(ctx, netip.AddrPortFrom(address, dnsPort))
	}
	if packets == nil {
		return
	}
	var servers atomic.Pointer[[]resolver.Upstream]
	read := func() {
		var upstreams []resolver.Upstream
		for _, server := range HostNames().Servers {
			if server != address { // do not forward to ourselves: the host's resolv.conf may list our own address
				upstreams = append(upstreams, resolver.Upstream{Address: netip.AddrPortFrom(server, dnsPort), Dial: f.Host.Ports().Dial})
			}
		}
		servers.Store(&upstreams)
	}
	read()
	all := &hostView{f: f}
	server := resolver.Serve(datagram.New(packets), streams, resolver.Options{
		View: all.currentView, ViewOf: all.viewFor, Gate: f.Flows.GateAt,
		Upstreams: func() []resolver.Upstream { return *servers.Load() },
		Forwarder: f.forwarder, Log: f.Log.With("address", address),
	})
	f.Log.Info("serving DNS for container names", "address", address)
	filewatch.Watch(ctx, hostResolvConf, read)
	_ = server.Close() // never fails
}

// outsideID is the key under which f.Sockets keeps the host-facing DNS server's sockets open across a restart. The
// other keys are sandbox IDs.
const outsideID = "host"

// takeOutside adopts the sockets of the host-facing DNS server, if the previous process left them open in f.Sockets. If
// the listen address has changed since then, takeOutside closes the sockets instead.
func (f *Feature) takeOutside() {
	if f.Sockets == nil || f.Silent || !f.Outside.IsValid() {
		return
	}
	packets, streams := f.Sockets.Take(outsideID)
	if packets == nil {
		return
	}
	if packets.LocalAddr().String() == netip.AddrPortFrom(f.Outside.Unmap(), dnsPort).String() {
		f.keptPackets, f.keptStreams = packets, streams
	} else if err := errors.Join(packets.Close(), streams.Close(), f.Sockets.Remove(outsideID)); err != nil {
		f.Log.Warn("release the previous address of the DNS server", "error", err)
	}
}

func (f *Feature) keepOutside(packets net.PacketConn, streams net.Listener) {
	if f.Sockets == nil {
		return
	}
	if err := f.Sockets.Keep(outsideID, packets, streams); err != nil {
		f.Log.Warn("DNS on the host's address will fail while this program restarts", "error", err)
	}
}

// OutsideError returns the reason why ServeOutside cannot listen, or nil if it is listening.
func (f *Feature) OutsideError() error {
	if err := f.outsideError.Load(); err != nil {
		return *err
	}
	return nil
}

// listenOutside opens UDP and TCP sockets on at, retrying until it succeeds. It returns nil sockets if ctx is done
// first.
func (f *Feature) listenOutside(ctx context.Context, at netip.AddrPort) (packets net.PacketConn, streams net.Listener) {
	var config net.ListenConfig
	said := ""
	for {
		err := f.Host.Ports().Do(func() (err error) {
			if packets, err = config.ListenPacket(ctx, "udp", at.String()); err != nil {
				return err
			}
			if streams, err = config.Listen(ctx, "tcp", at.String()); err != nil {
				_ = packets.Close() // ignore the error: the socket was never used
			}
			return err
		})
		f.outsideError.Store(&err)
		if err == nil {
			f.keepOutside(packets, streams)
			return packets, streams
		}
		if ctx.Err() == nil && err.Error() != said {
			said = err.Error()
			f.Log.Warn("cannot serve DNS for container names; retrying every second", "address", at, "error", err)
		}
		select {
		case <-ctx.Done():
			return nil, nil
		case <-time.After(bindAgain):
		}
	}
}

// hostView provides the names that the host-facing DNS server (ServeOutside) resolves: those of all networks.
type hostView struct {
	f   *Feature
	now atomic.Pointer[moment]
}

// moment caches the DNS names of all networks. The cache is valid until the next commit.
type moment struct {
	commits uint64
	box     sandboxDNS
	// clients maps the source address of a sandbox's DNS queries to the sandbox's ID.
	clients map[netip.Addr]string
}

func (e *hostView) currentView() *resolver.View { return e.moment().box.currentView() }

// viewFor returns the DNS names to serve to a sandbox with the given address: those of its own networks. It returns nil if no
// sandbox has the address.
func (e *hostView) viewFor(client netip.Addr) *resolver.View {
	m := e.moment()
	id, is := m.clients[client.Unmap()]
	if !is {
		return nil
	}

	v := e.f.Core.View()
	sb, b := v.Sandbox(id), e.f.known(id)
	switch {
	case sb == nil || b == nil || b.surroundings.Load() == nil: // the sandbox is being created or deleted
		return resolver.NewView(nil)
	case sb.Tap != nil:
		return b.currentView()
	case sb.Namespace.Kind != cnm.Handover:
		// A VM that shares the sandbox's interface, as in Kata, bypasses the sandbox's rules for VIPs.
		scope := *b.surroundings.Load()
		scope.outside = sb.Runtime.Namespace == ""
		return e.f.viewOf(&scope, e.f.docker.Load(), false)
	}

	// Docker's DNS server forwards only the names that it does not know itself.
	var own []*resolver.Names
	members := v.Members(id)
	for _, n := range m.box.surroundings.Load().networks {
		if slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool { return ep.NetworkID == n.id }) {
			own = append(own, e.f.current(n, sb.Runtime.Namespace == ""))
		}
	}
	return resolver.NewView(nil, own...)
}

func (e *hostView) moment() *moment {
	m := e.now.Load()
	if commits := e.f.commits.Load(); m == nil || m.commits != commits {
		v := e.f.Core.View()
		m = &moment{commits: commits, box: sandboxDNS{f: e.f}, clients: make(map[netip.Addr]string)}
		for _, sb := range v.Sandboxes() {
			if sb.Access.Kind == cnm.AccessHost { // its queries are those of the host's processes
				continue
			}
			sources := sb.Runtime.Uplink.Addresses()
			for _, ep := range v.Members(sb.ID) {
				if !ep.SeeksGateway {
					sources = append(sources, cnm.Addresses(ep)...)
				}
			}
			for _, address := range sources {
				m.clients[address] = sb.ID
			}
		}
		s := &dnsScope{outside: true}
		for _, n := range slices.SortedFunc(slices.Values(v.Networks()), func(a, b *cnm.Network) int { return strings.Compare(a.Name, b.Name) }) {
			s.networks = append(s.networks, e.f.network(n.ID))
		}
		m.box.surroundings.Store(s)
		e.now.Store(m) // a concurrent query may overwrite this with an older snapshot; the next query then rebuilds it
	}
	return m
}
