package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/kernel/datagram"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/parallel"
	"github.com/docker/libnetwork/internal/util/undo"
)

// dnsPort is the standard DNS port (RFC 1035 section 4.2).
const dnsPort = 53

// resolverAddress returns the address of each container's embedded DNS server. It is a loopback address, so no other
// container can reach it.
func resolverAddress() netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, 11}) }

// sandboxDNS holds the DNS state of one sandbox: its server, upstreams and files.
type sandboxDNS struct {
	f  *Feature
	id string
	// ahead holds the sandbox's record if our server intercepts queries to Docker's DNS server, and nil otherwise.
	ahead atomic.Pointer[cnm.Sandbox]
	// exclusive is true if the container's queries go only to our DNS server, and cannot reach Docker's DNS server.
	exclusive atomic.Bool
	// gone is set when the sandbox is deleted.
	gone atomic.Bool
	// server is the sandbox's DNS server, or nil if none is running. Changing it requires the sandbox's lock.
	server atomic.Pointer[resolver.Server]
	// stopping is closed before the server of a Docker container stops, to end the wait of its first query.
	stopping atomic.Pointer[chan struct{}]
	// redirect is the rule that sends the sandbox's queries to the server's sockets.
	redirect atomic.Pointer[netstate.Redirect]
	// provisional is set while the change that starts the server may still be rolled back.
	provisional atomic.Bool
	// surroundings holds the names that the server answers locally.
	surroundings atomic.Pointer[dnsScope]
	// upstreams holds the DNS servers to which queries are forwarded when they cannot be answered locally.
	upstreams atomic.Pointer[[]resolver.Upstream]
	// trusted holds the upstream servers to query from the host's namespace, where the container cannot forge the
	// answers.
	trusted atomic.Pointer[[]resolver.Upstream]
	// asksResolved is true if the host's systemd-resolved is among the upstreams.
	asksResolved atomic.Bool
	containerFiles
}

// listen starts the sandbox's DNS server in the background while the change c is being committed. It returns a channel
// that is closed once the server is listening or has failed to start. It returns nil if the server was already running.
func (b *sandboxDNS) listen(ctx context.Context, u *undo.Stack, c *cnm.Change, sb *cnm.Sandbox) <-chan struct{} {
	if b.server.Load() != nil {
		return nil
	}

	ctx = context.WithoutCancel(ctx)
	done := make(chan struct{})

	if isDockerSandbox(sb) {
		b.ahead.Store(sb)
	}
	b.provisional.Store(true) // until the change can no longer be rolled back
	c.AfterPublish(func() { b.provisional.Store(false) })

	go func() { // the change, or its rollback, waits for this goroutine
		defer close(done)
		if packets, streams := b.open(ctx, sb); packets != nil {
			b.serve(sb, packets, streams)
		}
	}()

	u.Push("stop the DNS server", func(context.Context) error {
		<-done
		b.end()
		b.provisional.Store(false)
		return nil
	})
	c.BeforePublish(func(context.Context) error { <-done; return nil })
	return done
}

// serves reports whether the sandbox has a DNS server whose start can no longer be rolled back. Call serves before
// writing resolv.conf outside a commit. Otherwise the file could name a server that a rollback then stops.
func (b *sandboxDNS) serves() bool {
	server := b.server.Load()
	return server != nil && !b.provisional.Load() && b.server.Load() == server
}

// open creates the sockets of the sandbox's DNS server. On failure it logs the error and returns nil; the container
// still gets its networks, and uses its original DNS servers directly.
func (b *sandboxDNS) open(ctx context.Context, sb *cnm.Sandbox) (packets net.PacketConn, streams net.Listener) {
	var err error
	if isDockerSandbox(sb) { // Docker's DNS server shares the address; writeRedirect diverts the queries later
		packets, streams, err = b.f.Host.Container().ListenAhead(ctx, sb.NamespacePath(), resolverAddress())
	} else {
		packets, streams, err = b.f.Host.Container().Listen(ctx, sb.Namespace.Path, netip.AddrPortFrom(resolverAddress(), dnsPort))
	}
	if err != nil {
		b.f.Log.Error("start the embedded DNS server", "container", sb.ContainerID, "error", err)
		return nil, nil
	}

	// The socket store keeps the sockets open while the daemon restarts.
	if b.f.Sockets != nil {
		if err := b.f.Sockets.Keep(b.id, packets, streams); err != nil {
			b.f.Log.Warn("the container's DNS will fail while this program restarts", "container", sb.ContainerID, "error", err)
		}
	}
	return packets, streams
}

// serve starts the sandbox's DNS server on the given UDP and TCP sockets, and records the rule that redirects the
// container's queries to them.
func (b *sandboxDNS) serve(sb *cnm.Sandbox, packets net.PacketConn, streams net.Listener) {
	upstreams := b.nameServers
	if sb.Access.Kind != "" { // not a container, but a client's access to networks
		upstreams = b.f.hostUpstreams
	}

	redirect := netstate.RedirectTo(netip.AddrPortFrom(resolverAddress(), dnsPort), packets.LocalAddr(), streams.Addr())
	b.redirect.Store(&redirect)

	options := resolver.Options{
		View: b.currentView, Upstreams: upstreams, Forwarder: b.f.forwarder,
		Log:  b.f.Log.With("container", sb.ContainerID),
		Gate: b.gate, TrustedUpstreams: b.trustedServers, SplitDomains: b.splitDomains, SplitUpstreams: b.f.hostUpstreams,
	}

	if isDockerSandbox(sb) {
		path := sb.NamespacePath()
		stopping := make(chan struct{})
		b.stopping.Store(&stopping)
		options.View = b.viewAfterDockerReport(path, stopping)
		options.Postponed = b.postponedNames
		b.forwardToDocker(path, &options)
	} else {
		// The redirect rule was written together with the sockets. Hold restores it if another program changes it.
		b.f.Core.Hold(core.Scope{Kind: kindRedirect, ID: sb.ID}, core.InSandbox(sb, redirect))
		if sb.Access.Kind == "" {
			// Do not forward queries that the container's own firewall would block. The zero address means any server.
			options.Detained = b.detained(sb, netip.Addr{})
		}
	}
	b.server.Store(resolver.Serve(datagram.New(packets), streams, options))
}

// detained returns a function that reports whether the sandbox's own firewall or VPN route blocks DNS queries to the
// given server. The host must not send blocked queries on the sandbox's behalf. A zero server address means any
// external server. If the check itself fails, the function reports true.
func (b *sandboxDNS) detained(sb *cnm.Sandbox, server netip.Addr) func(context.Context) bool {
	return func(ctx context.Context) bool {
		// Treat queries as not blocked if the sandbox has an egress policy. The host then sends all upstream queries
		// anyway. Also, a policy in audit mode would record the probe packet that Detains sends.
		v := b.f.Core.View()
		if now := v.Sandbox(b.id); now != nil && cnm.EgressOf(v, now).Selected() {
			return false
		}
		detains, err := b.f.Host.Container().Detains(ctx, sb.Namespace.Path, netip.AddrPortFrom(server, dnsPort))
		if err != nil {
			b.f.Log.Debug("check a container's route to its name server", "container", sb.ContainerID, "error", err)
		}
		return detains || err != nil
	}
}

func (b *sandboxDNS) gate(netip.Addr) resolver.Gate {
	return b.f.Flows.Gate(b.id)
}

func (b *sandboxDNS) trustedServers() []resolver.Upstream {
	if upstreams := b.trusted.Load(); upstreams != nil {
		return *upstreams
	}
	return nil
}

// kindRedirect is the core.Scope.Kind of a sandbox's DNS redirect rule. [core.Core.Keep] installs that rule, and
// restores it if it is changed.
const kindRedirect = "the DNS redirect of a container"

// ServerAddresses returns the UDP and TCP addresses on which a sandbox's DNS server listens. Both are zero if the
// sandbox has no DNS server.
func (f *Feature) ServerAddresses(sandboxID string) (udp, tcp netip.AddrPort) {
	if b := f.known(sandboxID); b != nil && b.serves() {
		r := b.redirect.Load()
		return netip.AddrPortFrom(r.Address.Addr(), r.UDP), netip.AddrPortFrom(r.Address.Addr(), r.TCP)
	}
	return udp, tcp
}

// Resume restarts the DNS servers of existing sandboxes. It runs at startup, before any change is committed, because
// running containers are waiting for answers. If a server fails to start, the repair of its sandbox tries again.
func (f *Feature) Resume(ctx context.Context) {
	f.readHostDomains()
	f.takeOutside() // adopts the previous process's sockets for the host-facing DNS server

	v := f.Core.View()
	sandboxes := v.Sandboxes()
	parallel.Each(len(sandboxes), func(i int) {
		sb := sandboxes[i]
		if !f.wantsServer(ctx, v, sb) {
			return
		}

		if isDockerSandbox(sb) {
			b := f.box(sb.ID)
			b.ahead.Store(sb)
			b.resume(ctx, v, sb)
			_ = b.writeRedirect(ctx, f.Core.View) // it logs its own errors
			return
		}

		// After a reboot the namespace is missing; the later repair handles that case.
		if alive, err := core.Alive(ctx, f.Host.Namespaces(), sb.Namespace); err == nil && alive {
			f.box(sb.ID).resume(ctx, v, sb)
		}
	})
}

func (b *sandboxDNS) resume(ctx context.Context, v *cnm.View, sb *cnm.Sandbox) {
	packets, streams := b.takeSockets(ctx, sb)
	if packets == nil {
		if packets, streams = b.open(ctx, sb); packets == nil {
			return
		}
	}
	b.updateScope(v)
	if _, file, err := b.origin(v, sb); err == nil { // an error is reported when the files are written
		b.setNameServers(v, sb, file.Internal(resolverAddress(), resolverNdots, b.place(v)))
	}
	b.serve(sb, packets, streams)
}

// takeSockets returns the sandbox's DNS sockets from the previous daemon process. Queries may be waiting on them. It
// returns nil if no usable sockets were kept.
func (b *sandboxDNS) takeSockets(ctx context.Context, sb *cnm.Sandbox) (net.PacketConn, net.Listener) {
	if b.f.Sockets == nil {
		return nil, nil
	}

	// A Docker container's sockets need no check, because Docker never reuses a namespace path.
	packets, streams := b.f.Sockets.Take(sb.ID)
	if packets == nil || isDockerSandbox(sb) {
		return packets, streams
	}

	address := netip.AddrPortFrom(resolverAddress(), dnsPort)
	err := b.f.Host.Container().Resume(ctx, sb.Namespace.Path, address, packets, streams)
	if err == nil {
		return packets, streams
	}

	// The sockets are unusable, so discard them.
	err = errors.Join(err, packets.Close(), streams.Close(), b.f.Sockets.Remove(sb.ID))
	b.f.Log.Warn("cannot reuse the sockets of a container's DNS server", "container", sb.ContainerID, "error", err)
	return nil, nil
}

// stop ends the sandbox's DNS server, and reports whether there was one.
func (b *sandboxDNS) stop() bool {
	server := b.server.Swap(nil)
	if server == nil {
		return false
	}
	b.f.Core.Hold(core.Scope{Kind: kindRedirect, ID: b.id}, core.Kept{})
	if stopping := b.stopping.Swap(nil); stopping != nil {
		close(*stopping)
	}
	_ = server.Close() // never fails
	b.f.forwarder.Forget(b.id)
	return true
}

// end stops the sandbox's DNS server permanently, and removes its sockets from the socket store.
func (b *sandboxDNS) end() {
	if b.stop() && b.f.Sockets != nil {
		if err := b.f.Sockets.Remove(b.id); err != nil {
			b.f.Log.Warn("the sockets of a stopped DNS server are still kept, and the container's namespace with them", "sandbox", b.id, "error", err)
		}
	}
}

// nameServers returns the upstream DNS servers, which resolve external names. It returns none if all of the sandbox's
// networks are internal.
func (b *sandboxDNS) nameServers() []resolver.Upstream {
	if upstreams := b.upstreams.Load(); upstreams != nil {
		return *upstreams
	}
	return nil
}

// place returns the facts that package resolvconf needs to choose a container's DNS servers. They are the container's
// IP families, and functions that report whether a DNS server's address is on this host.
func (b *sandboxDNS) place(v *cnm.View) resolvconf.Container {
	place := resolvconf.Container{Local: b.f.hasAddress, Ours: b.f.servesHost}
	for _, ep := range v.Members(b.id) {
		place.IPv4 = place.IPv4 || ep.IPv4.IsValid()
		place.IPv6 = place.IPv6 || ep.IPv6.IsValid()
	}
	return place
}

// ownFor is how long the list of the host's IP addresses is cached. The cache avoids repeated lookups when many
// containers start at once.
const ownFor = time.Second

// hasAddress reports whether an address is the host's own.
func (f *Feature) hasAddress(address netip.Addr) bool {
	f.asking.Lock()
	defer f.asking.Unlock()
	if time.Since(f.askedAt) > ownFor {
		f.own, f.askedAt = make(map[netip.Addr]bool), time.Now()
	}
	own, known := f.own[address]
	if !known {
		own = f.askAddress(address)
		f.own[address] = own
	}
	return own
}

// askAddress reports whether address is local, by checking whether the kernel picks it as the source for a socket
// connected to it. Nothing is sent.
func (f *Feature) askAddress(address netip.Addr) bool {
	conn, err := f.Host.Ports().Dial(context.Background(), "udp", netip.AddrPortFrom(address, dnsPort).String())
	if err != nil {
		return false
	}
	defer conn.Close() //nolint:errcheck // nothing was sent
	from, err := netip.ParseAddrPort(conn.LocalAddr().String())
	return err == nil && from.Addr().Unmap() == address.Unmap()
}

// setNameServers makes the sandbox's DNS server forward to the name servers in the sandbox's original resolv.conf. A
// container can forge answers that arrive in its own namespace, so those are cached for that container only. Answers
// that arrive in the host's namespace are cached for all containers.
func (b *sandboxDNS) setNameServers(v *cnm.View, sb *cnm.Sandbox, outside resolvconf.Outside) {
	if sb.Access.Kind != "" {
		return
	}
	inside := !slices.ContainsFunc(v.Members(b.id), func(ep *cnm.Endpoint) bool {
		n := v.Network(ep.NetworkID)
		return n != nil && !n.Internal
	})
	upstreams := make([]resolver.Upstream, 0, len(outside.Servers))
	var trusted []resolver.Upstream
	path, container, ports := sb.Namespace.Path, b.f.Host.Container(), b.f.Host.Ports()
	for _, server := range outside.Servers {
		host := resolver.Upstream{
			Address: netip.AddrPortFrom(server.Addr, dnsPort), Dial: ports.Dial,
			Stream: outside.Stream, Timeout: outside.Timeout,
		}
		if server.Host || server.Addr.IsGlobalUnicast() { // the host cannot query a server on the container's loopback or link-local address
			trusted = append(trusted, host)
		}
		u := host
		if !server.Host {
			u.Key, u.Dial = b.id, func(ctx context.Context, network, address string) (net.Conn, error) {
				return container.Dial(ctx, path, network, address)
			}
		}
		if server.Fallback {
			host.Barred = b.detained(sb, server.Addr)
			u.Fallback = &host
		}
		upstreams = append(upstreams, u)
	}
	if inside {
		upstreams = nil
	}
	b.asksResolved.Store(slices.ContainsFunc(outside.Servers, func(s resolvconf.External) bool { return s.Host && resolvconf.IsResolvedStub(s.Addr) }))
	b.trusted.Store(&trusted)
	b.upstreams.Store(&upstreams)
}
