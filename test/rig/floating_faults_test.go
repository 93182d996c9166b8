package rig_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// wantFault checks what hosts report as the address's fault. Empty means none.
func (l floatingLab) wantFault(want string, hosts []*rig.Host) {
	l.T.Helper()
	for _, h := range hosts {
		if got := h.FloatingAddresses()[0]; !strings.Contains(got.Fault, want) || (want == "" && got.Fault != "") {
			l.T.Errorf("%s reports %+v; want the fault %q", h, got, want)
		}
	}
}

// wantAnyFault checks that all hosts report some fault all the time.
func (l floatingLab) wantAnyFault(d time.Duration) {
	l.T.Helper()
	const step = 500 * time.Millisecond
	for range d / step {
		l.Advance(step)
		for _, h := range l.Hosts() {
			if got := h.FloatingAddresses()[0]; got.Fault == "" {
				l.T.Fatalf("%s reports no fault: %+v", h, got)
			}
		}
	}
}

// If only probes are dropped, the order of the hosts' timers decides when the address has two holders and when it flaps.
func TestFloatingAddressBehindFilteringSwitch(t *testing.T) {
	runFloating(t, 2, "192.0.2.100", func(l floatingLab, _ *rig.Host) {
		l.wantFault("", l.Hosts())
		l.DropFrames(true, false)
		l.Advance(time.Minute)
		l.wantAnyFault(time.Minute)
		l.DropFrames(false, false)
		l.holderAfter(70*time.Second, l.Hosts())
		l.wantFault("", l.Hosts())
	})
}

func TestFloatingAddressHasTwoHoldersOnAndOff(t *testing.T) {
	runFloating(t, 2, "192.0.2.100", func(l floatingLab, _ *rig.Host) {
		l.DropFrames(true, true)
		l.Advance(20 * time.Second)
		l.wantFault("holds the address too", l.Hosts())
		l.DropFrames(false, false)
		l.wantAnyFault(3 * time.Second)
		l.holderAfter(0, l.Hosts())
		l.wantFault("had two holders", l.Hosts())
		l.DropFrames(true, true)
		l.wantAnyFault(20 * time.Second)
		l.DropFrames(false, false)
		l.holderAfter(70*time.Second, l.Hosts())
		l.wantFault("", l.Hosts())
	})
}

func TestFloatingAddressFlaps(t *testing.T) {
	runFloating(t, 1, "192.0.2.100", func(l floatingLab, h *rig.Host) {
		own := h.Address()
		for _, want := range []string{"", "keeps changing"} {
			h.SetAddress(netip.MustParseAddr("198.51.100.1"))
			l.Advance(time.Second)
			h.SetAddress(own)
			l.holderAfter(floatingSettled, l.Hosts())
			l.wantFault(want, l.Hosts())
		}
		l.Advance(time.Minute)
		l.wantFault("", l.Hosts())
	})
}

// The record of a former holder says that it holds the address for as long as that host cannot rewrite it.
func TestFormerHolderIsNoSecondHolder(t *testing.T) {
	runFloating(t, 3, "192.0.2.100", func(l floatingLab, first *rig.Host) {
		first.Uplink.SetStoreCut(true)
		first.Uplink.SetCut(true)
		second := l.holderAfter(floatingFailover, l.Hosts())
		first.Uplink.SetCut(false)
		l.Advance(time.Minute)
		second.PowerOff()
		l.holderAfter(floatingSettled, l.Hosts())
		l.Advance(time.Minute)
		if strings.Contains(l.Trace(), "is failing") {
			l.T.Error("a host has reported a fault")
		}
	})
}

// The kernel of a host whose daemon and tunnels are dead still defends the address.
func TestFloatingHolderThatIsDown(t *testing.T) {
	runFloating(t, 3, "192.0.2.100", func(l floatingLab, holder *rig.Host) {
		holder.Kill()
		l.Advance(20 * time.Second)
		l.wantFault("", l.except(holder))
		holder.BlockTunnels(l.Hosts()...)
		l.Advance(10 * time.Second)
		l.wantFault("is down", l.except(holder))
	})
}

// A network manager that reconfigures a link removes its addresses for a moment.
func TestElectionWakesOnAddressEvents(t *testing.T) {
	runFloating(t, 1, "192.0.2.100", func(l floatingLab, h *rig.Host) {
		own := h.Address()
		h.SetAddress(netip.MustParseAddr("198.51.100.1"))
		l.Advance(time.Millisecond)
		if len(h.Floating()) > 0 {
			l.T.Error("the host keeps the address outside its segment")
		}
		l.Advance(1100 * time.Millisecond)
		h.SetAddress(own)
		l.holderAfter(800*time.Millisecond, l.Hosts())
	})
}

func TestFloatingAddressIsNoEndpointsAddress(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		l, first, second := newFloatingLab(c, "192.0.2.100"), c.Hosts()[0], c.Hosts()[1]
		lan := func(h *rig.Host) *engine.Network {
			pool := engine.PoolConfig{Pool: netip.MustParsePrefix("192.0.2.96/28"), SubPool: netip.MustParsePrefix("192.0.2.100/30"), Gateway: netip.MustParseAddr("192.0.2.97")}
			n, err := h.CreateNetwork(c.T.Context(), engine.Network{Name: "lan", Driver: "bridge", EnableIPv4: true, IPAM: engine.IPAMConfig{IPv4: []engine.PoolConfig{pool}}})
			must(c, err)
			return n
		}
		create := func(h *rig.Host, n *engine.Network, name string, address netip.Addr) (*engine.Endpoint, error) {
			draft := engine.Endpoint{Name: name, NetworkID: n.ID}
			draft.SetAddresses(address, netip.Addr{}, nil)
			return h.CreateEndpoint(c.T.Context(), draft)
		}
		near, far := lan(first), lan(second)
		early, err := create(second, far, "early", netip.Addr{})
		must(c, err)
		if _, err := l.declare(second, "web", 443); !errors.Is(err, engine.Exists) || !strings.Contains(err.Error(), `endpoint "early"`) {
			c.T.Errorf("at an endpoint's address: %v", err)
		}

		// The first host does not know that endpoint, whose own host must therefore stay out of the election.
		web, err := l.declare(first, "web", 443)
		must(c, err)
		if ep, err := create(first, near, "auto", netip.Addr{}); err != nil || ep.IPv4.Addr() != l.address.Next() {
			c.T.Errorf("an automatic address: %+v, %v", ep, err)
		}
		if _, err := create(first, near, "fixed", l.address); !errors.Is(err, engine.Exists) {
			c.T.Errorf("a fixed address: %v", err)
		}
		first.Uplink.SetCut(true)
		c.Advance(floatingSettled)
		if len(second.Floating()) > 0 {
			c.T.Error("a host has taken its own endpoint's address")
		}
		must(c, second.DeleteEndpoint(c.T.Context(), early, false))
		l.holderAfter(floatingSettled, []*rig.Host{second})

		first.Uplink.SetCut(false)
		c.Advance(30 * time.Second)
		must(c, first.DeleteEndpoint(c.T.Context(), web, false))
		if ep, err := create(first, near, "late", netip.Addr{}); err != nil || ep.IPv4.Addr() != l.address {
			c.T.Errorf("after the service: %+v, %v", ep, err)
		}
	})
}
