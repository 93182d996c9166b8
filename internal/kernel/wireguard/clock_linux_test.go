package wireguard

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/docker/libnetwork/internal/netstate"
)

func TestPeerIsResetAfterClockWasSetBack(t *testing.T) {
	for _, test := range []struct {
		handshake   time.Duration
		down, reset bool
	}{{time.Hour, true, true}, {time.Hour, false, false}, {-time.Hour, true, false}} {
		p := netstate.WireGuardPeer{Key: netstate.PublicKey{1}, Endpoint: netip.MustParseAddrPort("192.0.2.1:7"), Down: test.down, Sources: []netip.Addr{netip.IPv6Loopback()}}
		there := &wgtypes.Device{Peers: []wgtypes.Peer{{
			PublicKey: wgtypes.Key(p.Key), Endpoint: net.UDPAddrFromAddrPort(p.Endpoint), AllowedIPs: allowedIPs(p), LastHandshakeTime: time.Now().Add(test.handshake),
		}}}
		change, differs := difference(there, netstate.Encryption{Peers: []netstate.WireGuardPeer{p}}, nil)
		reset := len(change.Peers) == 2 && change.Peers[0].Remove && change.Peers[1].Endpoint != nil && len(change.Peers[1].AllowedIPs) == 1
		if differs != test.reset || reset != test.reset {
			t.Errorf("%+v: got %+v", test, change.Peers)
		}
	}
}
