package kernel

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// floating holds the state of the nftables table that restricts traffic to the host's floating (failover) addresses.
type floating struct {
	mu      sync.Mutex // protects the field below; held while addresses change
	guarded netstate.Floating
}

func (f *firewall) floatingTable() string { return f.table() + "-floating" }

// isFloating reports whether an address is a floating address that this engine added. We recognize these addresses by
// their metric, which has no effect on their routing. The address's protocol field cannot serve as the marker, because
// kernels before 5.18 do not store it. Nor can its label, because only IPv4 addresses have labels.
func (h *host) isFloating(a rtnl.Addr) bool { return a.Metric == h.group && a.Prefix.IsSingleIP() }

// Segments implements Ports. It returns the host's global unicast addresses on Ethernet links that we did not create,
// and on the loopback link.
func (p ports) Segments(ctx context.Context, containing netip.Addr) (out []netstate.Segment, err error) {
	const op = "read the host's addresses"
	host, err := p.h.space("")
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	defer host.release()
	addrs, err := host.conn.Addrs(ctx)
	if err != nil {
		return nil, errno.Wrap(op, err)
	}
	for _, a := range addrs {
		s := netstate.Segment{Prefix: a.Prefix, Floating: p.h.isFloating(a)}
		switch address := a.Prefix.Addr(); {
		case a.Link == rtnl.LoopbackIndex:
			s.Link, s.Prefix = netstate.LoopbackLink, netip.PrefixFrom(address, address.BitLen())
		case address.Is6() && s.Prefix.IsSingleIP() && !s.Floating: // assume /64, because DHCPv6 gives no prefix length
			s.Prefix = netip.PrefixFrom(address, 64)
		}
		if a.Protocol == rtnl.Protocol || !s.Prefix.Addr().IsGlobalUnicast() || (containing.IsValid() && !s.Prefix.Contains(containing)) {
			continue
		}
		if a.Link == rtnl.LoopbackIndex {
			out = append(out, s)
			continue
		}
		var link rtnl.Link
		if err := host.conn.Execute(ctx, rtnl.GetLinkByIndex(a.Link, &link)); gone(err) {
			continue
		} else if err != nil {
			return nil, errno.Wrap(op, err)
		}
		_, ours := p.h.owner(link)
		if s.MAC, err = netstate.MACFrom(link.MAC); err == nil && link.Ethernet && !link.NoARP && !ours {
			s.Link, s.Carrier = link.Name, link.Carrier
			out = append(out, s)
		}
	}
	return out, nil
}

// Uplink implements Ports.
func (p ports) Uplink(ctx context.Context, source netip.Addr) (netstate.Uplink, error) {
	const op = "look up the host's default route"
	host, err := p.h.space("")
	if err != nil {
		return netstate.Uplink{}, cnm.Wrap(op, err)
	}
	defer host.release()
	var index int
	if err := host.conn.Execute(ctx, rtnl.GetDefaultLink(source, &index)); rtnl.IsNoRoute(err) {
		return netstate.Uplink{}, nil
	} else if err != nil {
		return netstate.Uplink{}, errno.Wrap(op, err)
	}
	var link rtnl.Link
	if err := host.conn.Execute(ctx, rtnl.GetLinkByIndex(index, &link)); err != nil && !gone(err) {
		return netstate.Uplink{}, errno.Wrap(op, err)
	}
	return netstate.Uplink{Link: link.Name, Carrier: link.Carrier}, nil
}

// floatingAddrs returns the floating addresses that the kernel has, with the indexes of their links.
func (h *host) floatingAddrs(ctx context.Context, conn *rtnl.Conn) (map[netstate.FloatingAddr]int, error) {
	addrs, err := conn.Addrs(ctx)
	if err != nil {
		return nil, err
	}
	out := make(map[netstate.FloatingAddr]int)
	for _, a := range addrs {
		if !h.isFloating(a) {
			continue
		}
		var link rtnl.Link
		if err := conn.Execute(ctx, rtnl.GetLinkByIndex(a.Link, &link)); err == nil {
			out[netstate.FloatingAddr{Link: link.Name, Address: a.Prefix.Addr()}] = a.Link
		} else if !gone(err) {
			return nil, err
		}
	}
	return out, nil
}

// setFloating adds and removes floating addresses so that the host has exactly those in want. An address is never
// assigned without the firewall rules that restrict it.
func (f *firewall) setFloating(ctx context.Context, want netstate.Floating) error {
	if f.options.Backend == NoFirewall && len(want.Addresses) > 0 {
		return cnm.E("", cnm.Unsupported, errors.New("the firewall is disabled; choose the backend nftables or iptables"))
	}
	host, err := f.h.space("")
	if err != nil {
		return err
	}
	defer host.release()
	f.floating.mu.Lock()
	defer f.floating.mu.Unlock()
	have, err := f.h.floatingAddrs(ctx, host.conn)
	if err != nil {
		return errno.Wrap("read the host's addresses", err)
	}
	for a, link := range have {
		if slices.Contains(want.Addresses, a) {
			continue
		}
		if err := host.conn.Execute(ctx, rtnl.RemoveAddr(link, netip.PrefixFrom(a.Address, a.Address.BitLen()))); err != nil && !gone(err) {
			return errno.Wrap(fmt.Sprintf("remove %s from link %q", a.Address, a.Link), err)
		}
	}
	if err := f.guardFloating(want); err != nil {
		return err
	}
	for _, a := range want.Addresses {
		if _, there := have[a]; there {
			continue
		}
		var link rtnl.Link
		err := host.conn.Execute(ctx, rtnl.GetLink(a.Link, &link))
		if err == nil {
			err = host.conn.Execute(ctx, rtnl.AddFloatingAddr(link.Index, a.Address, f.h.group))
		}
		if err != nil {
			return errno.Wrap(fmt.Sprintf("add %s to link %q", a.Address, a.Link), err)
		}
		awaitLocal(ctx, host.conn, a.Address)
		f.connections.gain(a.Address, want.Mask)
	}
	return nil
}

// awaitLocal waits briefly until packets to a new address are delivered locally. Linux adds an IPv6 address's local route
// in the background.
func awaitLocal(ctx context.Context, conn *rtnl.Conn, address netip.Addr) {
	const attempts, pause = 100, time.Millisecond
	for i := 0; address.Is6() && i < attempts; i++ {
		var link int
		err := conn.Execute(ctx, rtnl.GetOutputLink(netip.AddrPortFrom(address, 1), &link))
		if (err == nil && link == rtnl.LoopbackIndex) || backoff.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// guardFloating writes the nftables table that closes the floating addresses to all but published services. The caller
// holds f.floating.mu.
func (f *firewall) guardFloating(want netstate.Floating) error {
	if f.options.Backend == NoFirewall {
		return nil
	}
	return f.inside(func() error {
		closeSocket, err := nft.GuardFloating(f.floatingTable(), want)
		container{f.h}.closeLater(closeSocket)
		if err == nil {
			f.floating.guarded = want
		}
		return err
	})
}

func (f *firewall) guardsFloating(want netstate.Floating) (same bool, err error) {
	err = f.inside(func() (err error) {
		same, err = nft.GuardsFloating(f.floatingTable(), want)
		return err
	})
	return same, err
}

// holdsFloating reports whether the firewall rules for the floating addresses are in place. It does not check the
// addresses themselves: another host may have taken a missing one, so only the election may restore it.
func (f *firewall) holdsFloating(want netstate.Floating) (bool, error) {
	f.floating.mu.Lock()
	defer f.floating.mu.Unlock()
	return f.guardsFloating(want)
}

// restoreFloating rewrites the firewall rules for the floating addresses if another program removed any. It returns 1
// if it rewrote them, and 0 otherwise.
func (f *firewall) restoreFloating() (int, error) {
	f.floating.mu.Lock()
	defer f.floating.mu.Unlock()
	if len(f.floating.guarded.Addresses) == 0 {
		return 0, nil
	}
	if same, err := f.guardsFloating(f.floating.guarded); same || err != nil {
		return 0, err
	}
	return 1, f.guardFloating(f.floating.guarded)
}
