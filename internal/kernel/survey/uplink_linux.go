package survey

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// Bridged returns the veth interfaces of a container whose other ends are ports of the host's bridges.
func Bridged(ctx context.Context, host, container string) (out []BridgedLink, err error) {
	var links []rtnl.Link
	var addresses []rtnl.Addr
	var routes []rtnl.Route
	err = withConn(container, func(conn *rtnl.Conn) error {
		var errs [3]error
		links, errs[0] = conn.Links(ctx)
		addresses, errs[1] = conn.Addrs(ctx)
		routes, errs[2] = conn.Routes(ctx)
		return errors.Join(errs[:]...)
	})
	if err != nil {
		return nil, cnm.Wrap("inspect namespace", err)
	}
	err = withConn(host, func(conn *rtnl.Conn) error {
		subnets, err := conn.Addrs(ctx)
		if err != nil {
			return err
		}
		for _, link := range links {
			var port, bridge rtnl.Link
			if link.Kind != "veth" || !link.HasPeerNamespace {
				continue
			}
			// Look up the peer's interface index on the host, and check that the link found has this link as its peer.
			// The check is needed because the real peer may be in a third namespace. The index then matches an
			// unrelated host link, or none.
			if conn.Execute(ctx, rtnl.GetLinkByIndex(link.Peer, &port)) != nil || port.Kind != "veth" || port.Peer != link.Index || port.Master == 0 {
				continue
			}
			if err := conn.Execute(ctx, rtnl.GetLinkByIndex(port.Master, &bridge)); err != nil {
				return err
			}
			var mac netstate.MAC
			copy(mac[:], link.MAC)
			out = append(out, BridgedLink{
				Port: port.Name, Bridge: bridge.Name, MAC: mac, Addresses: within(addresses, link.Index, subnets, bridge.Index), Host: firstAddress(subnets, bridge.Index),
				Subnets: subnetsOf(subnets, bridge.Index),
				Default: slices.ContainsFunc(routes, func(r rtnl.Route) bool { return r.Link == link.Index && r.Destination.Bits() == 0 }),
			})
		}
		return ctx.Err()
	})
	return out, cnm.Wrap("inspect the host's bridges", err)
}

func firstAddress(addresses []rtnl.Addr, link int) netip.Addr {
	for _, a := range addresses {
		if a.Link == link && !a.Prefix.Addr().IsLinkLocalUnicast() {
			return a.Prefix.Addr()
		}
	}
	return netip.Addr{}
}

func subnetsOf(addresses []rtnl.Addr, link int) (out []netip.Prefix) {
	for _, a := range addresses {
		if a.Link == link && !a.Prefix.Addr().IsLinkLocalUnicast() {
			out = append(out, a.Prefix.Masked())
		}
	}
	return out
}

// within returns those addresses of a link that lie in one of a bridge's subnets. The link and bridge parameters are
// interface indexes. Link-local addresses and the bridge's own addresses are left out.
func within(addresses []rtnl.Addr, link int, subnets []rtnl.Addr, bridge int) (out []netip.Addr) {
	for _, a := range addresses {
		address := a.Prefix.Addr()
		if a.Link == link && !address.IsLinkLocalUnicast() && slices.ContainsFunc(subnets, func(s rtnl.Addr) bool {
			return s.Link == bridge && s.Prefix.Contains(address) && s.Prefix.Addr() != address
		}) {
			out = append(out, address)
		}
	}
	return out
}

func withConn(path string, do func(*rtnl.Conn) error) error {
	namespace, err := netns.Open(path)
	if err != nil {
		return err
	}
	defer namespace.Close() //nolint:errcheck // read only
	return namespace.Do(func() error {
		conn, err := rtnl.Dial()
		if err != nil {
			return err
		}
		return errors.Join(do(conn), conn.Close())
	})
}

// Exits returns the container's interfaces that lead to the host or beyond. It maps each name to the name of the veth
// peer on the host, or to "" if the interface is not a veth. Veth pairs with no end on the host are omitted, as are
// loopback and other links that do not leave the container.
func Exits(ctx context.Context, host, container string) (map[string]string, error) {
	var links []rtnl.Link
	if err := withConn(container, func(conn *rtnl.Conn) (err error) { links, err = conn.Links(ctx); return err }); err != nil {
		return nil, cnm.Wrap("inspect namespace", err)
	}
	out := make(map[string]string)
	err := withConn(host, func(conn *rtnl.Conn) error {
		for _, link := range links {
			var port rtnl.Link
			switch {
			case link.Kind != "veth" && (link.HasPeerNamespace || (link.Kind == "" && !link.Loop)):
				out[link.Name] = ""
			case link.Kind != "veth" || !link.HasPeerNamespace:
			case conn.Execute(ctx, rtnl.GetLinkByIndex(link.Peer, &port)) == nil && port.Kind == "veth" && port.Peer == link.Index:
				out[link.Name] = port.Name
			}
		}
		return ctx.Err()
	})
	return out, cnm.Wrap("inspect the host's bridges", err)
}

// Subnets returns the subnets of a link's addresses.
func Subnets(ctx context.Context, namespace, name string) (out []netip.Prefix, err error) {
	err = withConn(namespace, func(conn *rtnl.Conn) error {
		var link rtnl.Link
		if err := conn.Execute(ctx, rtnl.GetLink(name, &link)); err != nil {
			return err
		}
		addresses, err := conn.Addrs(ctx)
		for _, a := range addresses {
			if a.Link == link.Index {
				out = append(out, a.Prefix.Masked())
			}
		}
		return err
	})
	return out, cnm.Wrap("inspect link "+name, err)
}

// Addresses returns the addresses of all links of a namespace.
func Addresses(ctx context.Context, namespace string) (out []netip.Addr, err error) {
	err = withConn(namespace, func(conn *rtnl.Conn) error {
		addresses, err := conn.Addrs(ctx)
		for _, a := range addresses {
			out = append(out, a.Prefix.Addr())
		}
		return err
	})
	return out, cnm.Wrap("list addresses", err)
}
