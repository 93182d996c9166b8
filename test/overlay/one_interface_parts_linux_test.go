package overlay_test

import (
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/bridge"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/netstate"
)

// TestGatewayOnlyByOption also covers what packets do not show: the fast path stays, and a peer's sandbox gets no default route.
func TestGatewayOnlyByOption(t *testing.T) {
	d, self := &overlay.Driver{Bridge: bridge.New(bridge.Config{})}, &cnm.Self{Underlay: cnm.Underlay{Address: netip.MustParseAddr("192.0.2.1")}}
	for value, want := range map[string]bool{"true": true, " 1 ": true, "false": false} {
		n := &cnm.Network{ID: "0123456789abcdef", Driver: "overlay", EnableIPv4: true, TunnelID: 5000, Options: map[string]string{"One_Interface": value}}
		n.Subnets4 = []cnm.Subnet{{Pool: cnm.Pool{Prefix: netip.MustParsePrefix("10.0.0.0/24")}, Gateway: netip.MustParsePrefix("10.0.0.1/24")}}
		own, err := d.Network(self, n)
		if err != nil {
			t.Fatal(err)
		}
		if n.OneInterface() != want || (len(own[0].Addrs) == 1) != want || (len(n.HostAddresses()) == 1) != want || own[0].Links[0].MTU != map[bool]int{false: 1450, true: 1500}[want] {
			t.Errorf("%q: the host has %v on %v", value, own[0].Addrs, own[0].Links[0])
		}
		if fast := netstate.FastPaths(own, func(owner string) netstate.Clearance { return netstate.Clearances(own)[owner] }); len(fast) != 1 || len(fast[0].FastPaths) != 2 {
			t.Errorf("%q: the fast path is %v, want one for the bridge and the tunnel", value, fast)
		}
		for _, kind := range []cnm.AccessKind{"", cnm.AccessPeer} {
			ep := &cnm.Endpoint{ID: "fedcba9876543210", IPv4: netip.MustParsePrefix("10.0.0.2/24"), Interface: "eth0"}
			if _, err := d.Attach(self, n, ep, &cnm.Sandbox{Namespace: cnm.Namespace{Path: "/ns"}, Access: cnm.Access{Kind: kind}}); err != nil {
				t.Fatal(err)
			}
			if routed := want && kind == ""; ep.Gateway4.IsValid() != routed || ep.SeeksGateway == routed {
				t.Errorf("%q, access %q: the gateway is %s; it seeks one: %t", value, kind, ep.Gateway4, ep.SeeksGateway)
			}
		}
	}
}
