package rig

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// segmentLink is each host's link to the LAN, which is one Ethernet segment with the host's /24 and Subnet6.
const segmentLink = "eth0"

// Subnet6 returns the IPv6 subnet of the LAN, in which floating addresses can be.
func Subnet6() netip.Prefix { return netip.MustParsePrefix("2001:db8::/64") }

func (h *Host) mac() netstate.MAC {
	return netstate.MAC{2, 0, 0, 0, byte(h.number >> 8), byte(h.number)}
}

// Floating returns the floating addresses in the host's kernel; none while the power is off.
func (h *Host) Floating() (out []netip.Addr) {
	for _, a := range h.floating() {
		out = append(out, a.Address)
	}
	return out
}

func (h *Host) floating() []netstate.FloatingAddr {
	if m := h.machine.Load(); m != nil {
		for _, table := range m.Tables("") {
			if floating, is := table.(netstate.Floating); is {
				return floating.Addresses
			}
		}
	}
	return nil
}

// WatchSegments implements kernel.Ports.
func (p ports) WatchSegments(changed func()) (stop func(), _ error) {
	watcher := &p.machine.host.Uplink.linkWatcher
	watcher.Store(&changed)
	return func() { watcher.CompareAndSwap(&changed, nil) }, nil
}

// linkChanged tells the host's daemon of a change of its carrier or address.
func (u *Uplink) linkChanged() {
	if changed := u.linkWatcher.Load(); changed != nil {
		(*changed)()
	}
}

// Segments implements kernel.Ports. A host whose uplink is cut has no carrier; one in a partition has.
func (p ports) Segments(_ context.Context, containing netip.Addr) (out []netstate.Segment, _ error) {
	h := p.machine.host
	own6 := Subnet6().Addr().As16()
	own6[15] = byte(h.number)
	add := func(link string, prefix netip.Prefix, floating bool) {
		if !containing.IsValid() || prefix.Contains(containing) {
			out = append(out, netstate.Segment{Link: link, MAC: h.mac(), Prefix: prefix, Carrier: !h.Uplink.Cut(), Floating: floating})
		}
	}
	add(segmentLink, netip.PrefixFrom(h.Address(), 24), false)
	add(segmentLink, netip.PrefixFrom(netip.AddrFrom16(own6), Subnet6().Bits()), false)
	for _, a := range h.floating() {
		add(a.Link, netip.PrefixFrom(a.Address, a.Address.BitLen()), true)
	}
	return out, nil
}

// SetPublicDown removes or restores the carrier of the link that has the host's default route. The cluster's traffic does
// not use that link.
func (u *Uplink) SetPublicDown(down bool) {
	u.publicDown.Store(down)
	u.linkChanged()
}

// Uplink implements kernel.Ports.
func (p ports) Uplink(context.Context, netip.Addr) (netstate.Uplink, error) {
	return netstate.Uplink{Link: "public", Carrier: !p.machine.host.Uplink.publicDown.Load()}, nil
}

// electionSocket implements sys.ElectionSocket. Its machine's mu guards received.
type electionSocket struct {
	process  *process
	address  netip.Addr
	received inbox[netstate.ElectionMessage]
	wake     chan struct{}
}

// Election implements kernel.Ports.
func (p ports) Election(_ context.Context, _ netstate.Segment, address netip.Addr) (sys.ElectionSocket, error) {
	s := &electionSocket{process: p.process, address: address, wake: make(chan struct{}, 1)}
	p.machine.mu.Lock()
	defer p.machine.mu.Unlock()
	p.machine.elections = append(p.machine.elections, s)
	return s, nil
}

// deliver gives a message to the host's sockets for an address, after a delay.
func (h *Host) deliver(delay time.Duration, address netip.Addr, message netstate.ElectionMessage) {
	m := h.machine.Load()
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.elections {
		if s.address != address {
			continue
		}
		s.received.add(delay, message)
		select {
		case s.wake <- struct{}{}:
		default: // it is awake
		}
	}
}

// DropFrames makes the LAN's switch drop the probes of elections, their announcements, both or neither.
func (c *Cluster) DropFrames(probes, announcements bool) {
	c.noProbes.Store(probes)
	c.noAnnouncements.Store(announcements)
}

// neighbours returns the hosts that get a frame to a MAC address, or a broadcast.
func (s *electionSocket) neighbours(to netstate.MAC) []*Host {
	own := s.process.host
	return slices.DeleteFunc(slices.Clone(own.cluster.Hosts()), func(h *Host) bool {
		reachable := h != own && !s.process.killed.Load() && own.Uplink.reaches(&h.Uplink)
		return !reachable || (!to.IsZero() && to != h.mac())
	})
}

// Send implements sys.ElectionSocket. Each kernel that has the address answers, with or without its daemon.
func (s *electionSocket) Send(m netstate.ElectionMessage) error {
	own, to := s.process.host, m.MAC
	m.MAC = own.mac()
	if own.cluster.noProbes.Load() {
		return nil
	}
	for _, h := range s.neighbours(to) {
		roundTrip := own.Uplink.roundTrip(&h.Uplink)
		h.deliver(roundTrip/2, s.address, m)
		if slices.Contains(h.Floating(), s.address) || (h.Address() == s.address && h.Kernel() != nil) {
			own.deliver(roundTrip, s.address, netstate.ElectionMessage{MAC: h.mac()})
		}
	}
	return nil
}

// Announce implements sys.ElectionSocket.
func (s *electionSocket) Announce(mac netstate.MAC) error {
	if s.process.host.cluster.noAnnouncements.Load() {
		return nil
	}
	for _, h := range s.neighbours(netstate.MAC{}) {
		h.deliver(s.process.host.Uplink.roundTrip(&h.Uplink)/2, s.address, netstate.ElectionMessage{MAC: mac})
	}
	return nil
}

// Receive implements sys.ElectionSocket.
func (s *electionSocket) Receive(ctx context.Context, until time.Time) ([]netstate.ElectionMessage, error) {
	s.process.mu.Lock()
	if s.received.countUntil(until) > 0 {
		until = s.received[0].at
	}
	s.process.mu.Unlock()
	select {
	case <-s.wake:
	case <-ctx.Done():
	case <-time.After(time.Until(until)):
	}
	s.process.mu.Lock()
	defer s.process.mu.Unlock()
	return s.received.take(), nil
}

// IsOwn implements sys.ElectionSocket.
func (s *electionSocket) IsOwn(_ context.Context, mac netstate.MAC) bool {
	return mac == s.process.host.mac()
}

// Close implements sys.ElectionSocket.
func (s *electionSocket) Close() error {
	s.process.mu.Lock()
	defer s.process.mu.Unlock()
	s.process.elections = slices.DeleteFunc(s.process.elections, func(o *electionSocket) bool { return o == s })
	return nil
}
