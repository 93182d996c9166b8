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
)

// heldPort is a reservation of a host port, with the addresses that it was requested for.
type heldPort struct {
	*portmap.Reservation
	addresses []netip.Addr
	count     int
}

// reserve binds the services' published ports on this host, so that no other process can listen on a port whose
// connections the firewall diverts. Ports that cannot be bound are marked as closed.
func (f *Feature) reserve(ctx context.Context, wanted map[portKey]publication) (err error) {
	for key, held := range f.held {
		if p, still := wanted[key]; !still || !f.isNamed(p.hosts) || p.count != held.count || !slices.Equal(p.addresses, held.addresses) {
			held.Release()
			delete(f.held, key)
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(wanted), portKey.compare) {
		p := wanted[key]
		if f.held[key] != nil || !f.isNamed(p.hosts) || key.floating.IsValid() { // a floating address needs no reservation: host programs are unreachable there
			continue
		}
		holder := portmap.Holder{ID: "ingress", Name: fmt.Sprintf("service %q", p.name)}
		reservation, reserveErr := f.hold(ctx, holder, key.binding(key.port, p.count), p.addresses)
		if reserveErr != nil {
			err = errors.Join(err, cnm.Wrap("other hosts publish "+holder.Name+", and this one does not", reserveErr))
			continue
		}
		f.held[key] = &heldPort{reservation, p.addresses, p.count}
	}
	for key, p := range wanted {
		p.closed = f.held[key] == nil && !key.floating.IsValid()
		wanted[key] = p
	}
	return err
}

// isNamed reports whether this host's name is in hosts. An empty list means all hosts.
func (f *Feature) isNamed(hosts []string) bool {
	name, err := f.Core.Hostname()
	return len(hosts) == 0 || err == nil && slices.Contains(hosts, name)
}

// hold binds ports on each of the given addresses that the host currently has, or on all addresses if the list is
// empty. An address that is added later, as by keepalived, is served without a reservation.
func (f *Feature) hold(ctx context.Context, holder portmap.Holder, ports cnm.PortBinding, addresses []netip.Addr) (*portmap.Reservation, error) {
	var bindings []cnm.PortBinding
	if len(addresses) == 0 || slices.ContainsFunc(addresses, netip.Addr.IsLoopback) {
		binding, err := f.loopbackBinding(ctx, holder, ports)
		if err != nil {
			return nil, err
		}
		bindings = append(bindings, binding)
	}
	for _, address := range addresses {
		if !address.IsLoopback() && f.has(ctx, address) {
			ports.HostIP = address
			bindings = append(bindings, ports)
		}
	}
	reservation, err := f.Ports.Reserve(ctx, holder, slices.Collect(slices.Chunk(bindings, 1)))
	if err != nil {
		return nil, err
	}
	if err := reservation.Serve(); err != nil {
		reservation.Release()
		return nil, err
	}
	return reservation, nil
}

// loopbackBinding prepares the reservation of a service port that is published on all host addresses. Where possible,
// the returned binding includes a userland proxy on 127.0.0.1, because a backend on another host could not reply
// directly to a loopback client. loopbackBinding returns an error if the port is already bound on any address.
func (f *Feature) loopbackBinding(ctx context.Context, holder portmap.Holder, binding cnm.PortBinding) (cnm.PortBinding, error) {
	protocol := netstate.Protocol(binding.Protocol)
	binding.HostIP = netip.IPv4Unspecified()
	used, err := f.Sockets.InUse(ctx, protocol, binding.HostPorts())
	used = slices.DeleteFunc(used, func(u netstate.PortUse) bool { return f.Ports.Parked(holder, protocol, u.Address) })
	if err == nil && len(used) > 0 {
		key := portKey{protocol: binding.Protocol, port: used[0].Address.Port()}
		err = cnm.E("", cnm.Exists, fmt.Errorf("port %d is in use by %s", key.port, cmp.Or(f.publisherOf(key), used[0].Holder, "another process")))
	}
	if own := f.Underlay.Outside(ctx); own.Is4() && protocol != netstate.SCTP && binding.Count() <= cnm.MostProxiedPorts {
		binding.HostIP, binding.IP, binding.Proxy = netip.AddrFrom4([4]byte{127, 0, 0, 1}), own, true
	}
	return binding, err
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
