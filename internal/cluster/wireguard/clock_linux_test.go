package wireguard

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/docker/libnetwork/internal/cluster"
)

func TestPeerIsResetAfterClockWasSetBack(t *testing.T) {
	for _, test := range []struct {
		handshake   time.Duration
		down, reset bool
	}{{time.Hour, true, true}, {time.Hour, false, false}, {-time.Hour, true, false}} {
		p := cluster.Peer{Key: cluster.PublicKey{1}, Endpoint: netip.MustParseAddrPort("192.0.2.1:7"), Down: test.down}
		there := &wgtypes.Device{Peers: []wgtypes.Peer{{
			PublicKey: wgtypes.Key(p.Key), Endpoint: net.UDPAddrFromAddrPort(p.Endpoint), AllowedIPs: allowedIPs(p), LastHandshakeTime: time.Now().Add(test.handshake),
		}}}
		change, differs := difference(there, cluster.Encryption{Peers: []cluster.Peer{p}}, nil)
		reset := len(change.Peers) == 2 && change.Peers[0].Remove && change.Peers[1].Endpoint != nil && len(change.Peers[1].AllowedIPs) == 1
		if differs != test.reset || reset != test.reset {
			t.Errorf("%+v: got %+v", test, change.Peers)
		}
	}
}
