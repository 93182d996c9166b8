package kernel

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/conntrack"
	"github.com/docker/libnetwork/internal/netstate"
)

func TestBusyCleanupForgetsADepartedBackend(t *testing.T) {
	withBackend := func(target string) *netstate.Ingress {
		return &netstate.Ingress{Mask: 0xff00, Ports: []netstate.IngressPort{{
			Protocol: netstate.UDP,
			Port:     53,
			IPv4:     make([]netstate.IngressSlot, 1),
			Backends: []netstate.IngressBackend{{Target: netip.MustParseAddrPort(target)}},
		}}}
	}
	first := withBackend("10.0.0.1:53")
	second := withBackend("10.0.0.2:53")

	c := connections{idle: make(chan struct{})} // the worker is busy, so both changes form one batch
	c.followIngress(nil, first)
	c.followIngress(first, second)

	for address, want := range map[string]bool{"10.0.0.1": false, "10.0.0.2": true} {
		kept := slices.ContainsFunc(c.added, func(p conntrack.Publication) bool { return p.Target.String() == address })
		if kept != want {
			t.Errorf("the flows to %s are kept: %v, want %v", address, kept, want)
		}
	}
}
