package nodeport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/portmap"
	"github.com/docker/libnetwork/internal/portmap/proxy"
)

// heldPort is a reservation of a host port, with the addresses that it was requested for.
type heldPort struct {
	*portmap.Reservation
	addresses []netip.Addr
	count     int
	relayed   bool
}

// reserve binds the services' published ports on this host, so that no other process can listen on a port whose
// connections the firewall diverts. Ports that cannot be bound are marked as closed.
func (f *Feature) reserve(ctx context.Context, wanted map[portKey]publication) (err error) {
	for key, held := range f.held {
		if p, still := wanted[key]; !still || !f.isEntry(p.hosts) || p.count != held.count || p.relayed != held.relayed || !slices.Equal(p.addresses, held.addresses) {
			held.Release()
			delete(f.held, key)
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(wanted), portKey.compare) {
		p := wanted[key]
		if f.held[key] != nil || !f.isEntry(p.hosts) || key.floating.IsValid() { // a floating address needs no reservation: host programs are unreachable there
			continue
		}
		holder := portmap.Holder{ID: "ingress", Name: fmt.Sprintf("service %q", p.name)}
		reservation, reserveErr := f.hold(ctx, holder, key.binding(key.port, p.count), p)
		// A container that is older than its service has the port until it is replaced, and its leaving queues a refresh.
		if reserveErr != nil && publishesPort(p.ownPorts, key) {
			continue
		}
		if reserveErr != nil {
			err = errors.Join(err, cnm.Wrap("other hosts publish "+holder.Name+", and this one does not", reserveErr))
			continue
		}
		f.held[key] = &heldPort{reservation, p.addresses, p.count, p.relayed}
	}
	for key, p := range wanted {
		p.closed = f.held[key] == nil && !key.floating.IsValid()
		wanted[key] = p
	}
	return err
}

// isEntry reports whether this host is one of those that publish a service's ports.
func (f *Feature) isEntry(hosts cnm.EntryHosts) bool {
	name, _ := f.Core.Hostname() // no service names a host without a name

	return hosts.Includes(f.Core.View().Self().ID, name)
}

// hold binds ports on each of p's addresses that the host currently has, or on all addresses if p names none. An address that is
// added later, as by keepalived, is served without a reservation.
func (f *Feature) hold(ctx context.Context, holder portmap.Holder, ports cnm.PortBinding, p publication) (*portmap.Reservation, error) {
	var bindings []cnm.PortBinding
	loopback := len(p.addresses) == 0 || slices.ContainsFunc(p.addresses, netip.Addr.IsLoopback)
	if loopback || p.relayed { // the firewall diverts the host's own connections to any of its addresses
		if err := f.checkFree(ctx, holder, ports); err != nil {
			return nil, err
		}
	}
	if loopback {
		bindings = append(bindings, f.loopbackBinding(ctx, ports))
	}
	addresses := p.addresses
	if len(addresses) == 0 && p.relayed {
		addresses = []netip.Addr{netip.IPv6Unspecified()}
	}
	for _, address := range addresses {
		if !address.IsLoopback() && f.has(ctx, address) {
			ports.HostIP, ports.Proxy = address, p.relayed && address.IsUnspecified()
			bindings = append(bindings, ports)
		}
	}
	reservation, err := f.Ports.Reserve(ctx, holder, slices.Collect(slices.Chunk(bindings, 1)))
	if err != nil {
		return nil, err
	}
	reservation.Balancer = func(port uint16) proxy.Balancer { return f.balancer(portKey{protocol: ports.Protocol, port: port}) }
	if err := reservation.Serve(); err != nil {
		reservation.Release()
		return nil, err
	}
	return reservation, nil
}

// loopbackBinding prepares the reservation of a service port that is published on all host addresses. Where possible,
// the returned binding includes a userland proxy on 127.0.0.1, because a backend on another host could not reply
// directly to a loopback client.
func (f *Feature) loopbackBinding(ctx context.Context, binding cnm.PortBinding) cnm.PortBinding {
	binding.HostIP = netip.IPv4Unspecified()
	if own := f.Underlay.Outside(ctx); own.Is4() && canProxy(binding) {
		binding.HostIP, binding.IP, binding.Proxy = loopback4(), own, true
	}
	return binding
}

func loopback4() netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, 1}) }

func canProxy(b cnm.PortBinding) bool {
	return netstate.Protocol(b.Protocol) != netstate.SCTP && b.Count() <= cnm.MostProxiedPorts
}

// checkFree returns an error if one of the ports is already bound on any address.
func (f *Feature) checkFree(ctx context.Context, holder portmap.Holder, binding cnm.PortBinding) error {
	protocol := netstate.Protocol(binding.Protocol)
	used, err := f.Sockets.InUse(ctx, protocol, binding.HostPorts())
	used = slices.DeleteFunc(used, func(u netstate.PortUse) bool { return f.Ports.Parked(holder, protocol, u.Address) })
	if err == nil && len(used) > 0 {
		key := portKey{protocol: binding.Protocol, port: used[0].Address.Port()}
		err = cnm.E("", cnm.Exists, fmt.Errorf("port %d is in use by %s", key.port, cmp.Or(f.publisherOf(key), used[0].Holder, "another process")))
	}
	return err
}

// publisherOf names the container that publishes a port on this host, or returns "" if none does. Looking up the
// socket's process would not help, because the daemon holds the sockets for containers' ports.
func (f *Feature) publisherOf(key portKey) string {
	v := f.Core.View()
	for _, sb := range v.Sandboxes() {
		for _, ep := range v.Members(sb.ID) {
			if slices.ContainsFunc(ep.Published, func(b cnm.PortBinding) bool {
				return b.Protocol == key.protocol && b.HostPorts().Contains(key.port)
			}) {
				return fmt.Sprintf("container %q", sb.Called())
			}
		}
	}
	return ""
}

// has reports whether the given address belongs to this host. If the check itself fails, has returns true, so that the
// caller tries to reserve the port and reports the resulting error.
func (f *Feature) has(ctx context.Context, address netip.Addr) bool {
	socket, err := f.Sockets.Bind(ctx, netstate.UDP, netip.AddrPortFrom(address, 0), false)
	if err == nil {
		_ = socket.Close() // ignore the error: the socket was never used
	}
	return !errors.Is(err, cnm.Invalid) && !errors.Is(err, cnm.Unsupported)
}
