// Package underlay follows how this host reaches the others of a cluster: its address, the MTU that all have in common, and the subnets
// that it has routes to.
package underlay

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/datagram"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// keyUnderlay is where this host's records have the least MTU of all hosts.
	keyUnderlay = "underlay"
	// leastHostMTU is what each host on the way must be able to take (RFC 791 section 3.1). A record that says less is wrong.
	leastHostMTU = 576
)

// way is how a host reaches the others of a cluster.
type way struct {
	// Version is that of the record; the first, 0, omits it.
	Version int `json:"version,omitempty"`
	// Address is the zero Addr on a host that has none for the others.
	Address netip.Addr `json:"-"`
	// Own is the MTU of this host's way, and Least that of all hosts, in bytes.
	Own   int `json:"-"`
	Least int `json:"mtu"`
	// Path is the least path MTU to another host, if one is below Own.
	Path int `json:"path,omitempty"`
	// Aligned says that all hosts round the MTU of encrypted networks down to WireGuard's padding. Earlier releases do not.
	Aligned bool `json:"aligned,omitempty"`
}

// Underlay has the way as it is. Until Open, the host has none.
type Underlay struct {
	Core *core.Core
	Host kernel.Host
	// Address, Toward and Site are those of engine.Config.
	Address netip.Addr
	Toward  func() netip.Addr
	Site    cluster.Site
	// Describe adds to what this host publishes.
	Describe func(*cluster.Host)
	// Changed is called when this host has a new address or MTU. It must not block.
	Changed func()
	Log     *slog.Logger

	shared *store.Table
	disk   cnm.Store
	way    atomic.Pointer[way]
	paths  paths
	// subnets are those that this host has routes to.
	subnets atomic.Pointer[[]netip.Prefix]
	// link is the index of the one that linkMTU has found last.
	link int
	// wake has room for one.
	wake chan struct{}
}

// Self returns what this host publishes of itself.
func (u *Underlay) Self() cluster.Host {
	now := u.way.Load()
	if now == nil {
		return cluster.Host{}
	}
	return u.selfBy(*now)
}

// selfBy is Self for a host that reaches the others in this way.
func (u *Underlay) selfBy(now way) cluster.Host {
	out := cluster.Host{Address: now.Address, MTU: min(now.Own, cmp.Or(now.Path, now.Own))}
	if subnets := u.subnets.Load(); subnets != nil {
		out.Subnets = *subnets
	}
	if u.Describe(&out); u.Site != nil {
		u.Site.Advertise(&out)
	}
	return out
}

// Look has the other hosts looked at again. It does not wait.
func (u *Underlay) Look() {
	if u.Site != nil {
		u.Site.Look()
	}
	select {
	case u.wake <- struct{}{}:
	default: // it looks already
	}
}

// dialOutside returns a connection that shows by which address and link packets to the outside leave. It is one to
// addresses that no host has (RFC 7600 and RFC 6666), and nothing is sent.
func (u *Underlay) dialOutside(ctx context.Context) (net.Conn, error) {
	conn, err := u.Host.Ports().Dial(ctx, "udp", "192.0.0.8:9")
	if err != nil {
		conn, err = u.Host.Ports().Dial(ctx, "udp", "[100::1]:9")
	}
	return conn, err
}

// ownAddress returns the host's address for those outside; the zero Addr if there is none.
func ownAddress(outside net.Conn) netip.Addr {
	if own, err := netip.ParseAddrPort(outside.LocalAddr().String()); err == nil && !own.Addr().IsLoopback() {
		return own.Addr().Unmap()
	}
	return netip.Addr{}
}

// Outside returns the address of this host's packets to the outside, or what it would be without a VPN's exit node; the zero Addr
// without a default route.
func (u *Underlay) Outside(ctx context.Context) netip.Addr {
	if gateway, err := survey.BypassedGateway(ctx, u.Host.Namespaces().HostPath()); err == nil && gateway.IsValid() {
		if own := u.Source(ctx, gateway); own.IsValid() {
			return own
		}
	}
	conn, err := u.dialOutside(ctx)
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close() //nolint:errcheck // nothing was sent
	return ownAddress(conn)
}

// Source returns the address that this host sends to another one from; the zero Addr if it has no route.
func (u *Underlay) Source(ctx context.Context, to netip.Addr) netip.Addr {
	conn, err := u.Host.Ports().Dial(ctx, "udp", netip.AddrPortFrom(to, 9).String())
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close() //nolint:errcheck // nothing was sent
	return ownAddress(conn)
}

// leave returns by which address and with which MTU packets leave to the others. The way to the outside is asked first: what
// the kernel knows of the way to a host changes with the messages that it gets from there.
func (u *Underlay) leave(ctx context.Context) (own netip.Addr, mtu int) {
	conn, err := u.dialOutside(ctx)
	if err == nil {
		own, mtu = ownAddress(conn), datagram.PathMTU(conn)
		_ = conn.Close() // nothing was sent
	}
	other := u.toward(own)
	if !other.IsValid() {
		return own, mtu
	}
	if conn, err = u.Host.Ports().Dial(ctx, "udp", netip.AddrPortFrom(other, 9).String()); err != nil {
		return own, mtu
	}
	defer conn.Close() //nolint:errcheck // nothing was sent
	switch address := ownAddress(conn); {
	case !address.IsValid() || address == own:
		return own, mtu
	case address == other: // the route is that of the loopback
		return address, cmp.Or(u.linkMTU(address), mtu)
	default:
		return address, datagram.PathMTU(conn)
	}
}

// toward returns an address whose route shows how this host reaches the others, whatever a VPN does to the default route; the zero
// Addr if none is known. It may be this host's own.
func (u *Underlay) toward(outside netip.Addr) (lowest netip.Addr) {
	if u.Address.IsValid() {
		return u.Address
	}
	if u.Toward != nil {
		return u.Toward()
	}
	for _, h := range u.shared.Others() {
		if h.Address.IsValid() && h.Address.Is4() == outside.Is4() && (!lowest.IsValid() || h.Address.Less(lowest)) {
			lowest = h.Address
		}
	}
	return lowest
}

// linkMTU returns that of the link with an address; zero if there is none, or it is the loopback.
func (u *Underlay) linkMTU(address netip.Addr) (mtu int) {
	_ = u.Host.Ports().Do(func() error { // without an answer the MTU is that of the default route
		link, err := net.InterfaceByIndex(u.link)
		if err != nil || !hasAddress(*link, address) {
			links, _ := net.Interfaces()
			i := slices.IndexFunc(links, func(l net.Interface) bool { return hasAddress(l, address) })
			if i < 0 {
				return nil
			}
			link, u.link = &links[i], links[i].Index
		}
		if link.Flags&net.FlagLoopback == 0 {
			mtu = link.MTU
		}
		return nil
	})
	return mtu
}

func hasAddress(link net.Interface, address netip.Addr) bool {
	all, _ := link.Addrs()
	return slices.ContainsFunc(all, func(a net.Addr) bool {
		subnet, is := a.(*net.IPNet)
		return is && subnet.IP.Equal(address.AsSlice())
	})
}

// findWay returns how this host reaches the others now. What cannot be found out stays as it was.
func (u *Underlay) findWay(ctx context.Context, was way) way {
	out := was
	if u.Address.IsValid() {
		out.Address = u.Address
	}
	if own, mtu := u.leave(ctx); own.IsValid() {
		out.Own = cmp.Or(mtu, netstate.DefaultMTU)
		if !u.Address.IsValid() {
			out.Address = own
		}
	}
	out.Least, out.Path = min(out.Own, out.Least), u.paths.narrowest(was.Path)
	if hosts := u.shared.Others(); hosts != nil {
		out.Least = u.selfBy(out).MTU
		out.Aligned = !slices.ContainsFunc(hosts, func(h cluster.Host) bool { return !h.Current() })
		for _, h := range hosts {
			if h.MTU >= leastHostMTU {
				out.Least = min(out.Least, h.MTU)
			}
		}
		if out.Address.Is4() && slices.ContainsFunc(hosts, cluster.Host.UsesIPv6) {
			out.Least -= cluster.IPv6Room // which the driver of those hosts takes off
		}
	}
	return out
}

// Open finds this host's way. Until the store has answered, the least MTU is the one that was recorded: containers
// are not to send longer packets for a moment.
func (u *Underlay) Open(ctx context.Context, shared *store.Table, disk cnm.Store) {
	u.shared, u.disk = shared, disk
	found := u.findWay(ctx, way{Own: netstate.DefaultMTU})
	err := u.disk.View(ctx, func(tx cnm.Tx) error {
		value, err := tx.Get(keyUnderlay)
		if err != nil {
			return err
		}
		var stored way
		err = json.Unmarshal(value, &stored)
		if err := errors.Join(cnm.CheckVersion(stored.Version, 0), err); err != nil {
			return err
		}
		found.Least, found.Path, found.Aligned = stored.Least, stored.Path, stored.Aligned
		return nil
	})
	if err != nil && !errors.Is(err, cnm.NotFound) {
		u.Log.Warn("restore: the MTU of other hosts is not known until the store answers", "error", err)
	}
	if found.Least = min(found.Own, found.Least); found.Least == 0 {
		found.Least = found.Own
	}
	u.readSubnets(ctx)
	u.way.Store(&found)
	u.wake = make(chan struct{}, 1)
}

// Way returns this host's address on a link, the least MTU of all hosts and whether these align it; false before Open.
func (u *Underlay) Way() (address netip.Addr, mtu int, aligned, open bool) {
	now := u.way.Load()
	if now == nil {
		return address, 0, false, false
	}
	return now.Address, now.Least, now.Aligned, true
}
