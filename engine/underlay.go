package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	overlaydriver "github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/intervals"
	"github.com/docker/libnetwork/internal/kernel/datagram"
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
}

// underlay has the way as it is, and wakes who follows it.
type underlay struct {
	way atomic.Pointer[way]
	// handovers are the tunnels by which hosts hand over packets for services.
	handovers atomic.Pointer[[]cluster.Handover]
	// subnets are those that this host has routes to.
	subnets atomic.Pointer[[]netip.Prefix]
	// wake has room for one.
	wake chan struct{}
}

func (u *underlay) look() {
	select {
	case u.wake <- struct{}{}:
	default: // it looks already
	}
}

// dialOutside returns a connection that shows by which address and link packets to the outside leave. It is one to
// addresses that no host has (RFC 7600 and RFC 6666), and nothing is sent.
func (e *Engine) dialOutside(ctx context.Context) (net.Conn, error) {
	conn, err := e.host.Ports().Dial(ctx, "udp", "192.0.0.8:9")
	if err != nil {
		conn, err = e.host.Ports().Dial(ctx, "udp", "[100::1]:9")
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

// Source returns the address that this host sends to another one from; the zero Addr if it has no route.
func (e Inside) Source(ctx context.Context, to netip.Addr) netip.Addr {
	conn, err := e.host.Ports().Dial(ctx, "udp", netip.AddrPortFrom(to, 9).String())
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close() //nolint:errcheck // nothing was sent
	return ownAddress(conn)
}

// leave returns by which address and with which MTU packets leave to the others. The way to the outside is asked first: what
// the kernel knows of the way to a host changes with the messages that it gets from there.
func (e *Engine) leave(ctx context.Context) (own netip.Addr, mtu int) {
	conn, err := e.dialOutside(ctx)
	if err == nil {
		own, mtu = ownAddress(conn), datagram.PathMTU(conn)
		_ = conn.Close() // nothing was sent
	}
	if e.config.Toward == nil {
		return own, mtu
	}
	other := e.config.Toward()
	if !other.IsValid() {
		return own, mtu
	}
	if conn, err = e.host.Ports().Dial(ctx, "udp", netip.AddrPortFrom(other, 9).String()); err != nil {
		return own, mtu
	}
	defer conn.Close() //nolint:errcheck // nothing was sent
	if address := ownAddress(conn); address.IsValid() && address != own {
		return address, datagram.PathMTU(conn)
	}
	return own, mtu
}

// findWay returns how this host reaches the others now. What cannot be found out stays as it was.
func (e *Engine) findWay(ctx context.Context, was way) way {
	out := was
	if e.config.Address.IsValid() {
		out.Address = e.config.Address
	}
	if own, mtu := e.leave(ctx); own.IsValid() {
		out.Own = cmp.Or(mtu, netstate.DefaultMTU)
		if !e.config.Address.IsValid() {
			out.Address = own
		}
	}
	out.Least = min(out.Own, out.Least)
	if e.shared == nil {
		return out
	}
	if hosts := e.shared.Others(); hosts != nil {
		out.Least = e.selfBy(out).MTU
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

// openUnderlay finds this host's way. Until the store has answered, the least MTU is the one that was recorded: containers
// are not to send longer packets for a moment.
func (e opening) openUnderlay(ctx context.Context) {
	found := e.findWay(ctx, way{Own: netstate.DefaultMTU})
	err := e.store.View(ctx, func(tx cnm.Tx) error {
		value, err := tx.Get(keyUnderlay)
		if err != nil {
			return err
		}
		var stored way
		err = json.Unmarshal(value, &stored)
		if err := errors.Join(cnm.CheckVersion(stored.Version, 0), err); err != nil {
			return err
		}
		found.Least = stored.Least
		return nil
	})
	if err != nil && !errors.Is(err, cnm.NotFound) {
		e.log.Warn("restore: the MTU of other hosts is not known until the store answers", "error", err)
	}
	if found.Least = min(found.Own, found.Least); found.Least == 0 {
		found.Least = found.Own
	}
	e.readSubnets(ctx)
	e.reach.way.Store(&found)
	e.reach.wake = make(chan struct{}, 1)
	e.openHandovers(ctx)
}

// underlay says how this host reaches the others, for the driver.
func (e *Engine) underlay() overlaydriver.Config {
	now := e.reach.way.Load()
	if now == nil {
		return overlaydriver.Config{}
	}
	return overlaydriver.Config{Address: now.Address, MTU: now.Least, Encrypted: e.encrypted(), Handovers: e.handovers(), Host: e.id}
}

// followUnderlay has networks and other hosts follow when this host gets another address, or a host another MTU.
func (e *Engine) followUnderlay(ctx context.Context) {
	for failed := false; ; {
		was := *e.reach.way.Load()
		if is := e.findWay(ctx, was); is != was || failed {
			if is != was {
				e.log.Info("hosts reach each other in another way", "address", is.Address, "before", was.Address, "mtu", is.Least, "mtu before", was.Least)
			}
			e.reach.way.Store(&is)
			e.selfChanged()
			err := errors.Join(e.saveWay(ctx, is), e.repairTunnels(ctx))
			if failed = err != nil; failed && ctx.Err() == nil {
				e.log.Error("networks of several hosts do not follow this host's address or MTU; it is tried again", "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-e.reach.wake:
		case <-time.After(intervals.Get().Underlay):
		}
	}
}

func (e *Engine) saveWay(ctx context.Context, w way) error {
	value, err := json.Marshal(w)
	if err != nil {
		return err
	}
	return e.store.Update(ctx, func(tx cnm.Tx) error { return tx.Put(keyUnderlay, value) })
}

// repairTunnels makes the networks that lead to other hosts, and the containers there, what they are to be now.
func (e *Engine) repairTunnels(ctx context.Context) error {
	v := e.View()
	var networks []*cnm.Network
	var sandboxes []*cnm.Sandbox
	there := make(map[string]bool)
	for _, n := range v.Networks() {
		if n.TunnelID == 0 {
			continue
		}
		networks = append(networks, n)
		for _, ep := range v.EndpointsOf(n.ID) {
			if sb := v.Sandbox(ep.SandboxID); sb != nil && sb.Namespace.Entered() && !there[sb.ID] {
				there[sb.ID], sandboxes = true, append(sandboxes, sb)
			}
		}
	}
	return e.core.RepairSome(ctx, &core.Repair{}, networks, sandboxes)
}
