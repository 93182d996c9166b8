package wireguard_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/wireguard"
	"github.com/docker/libnetwork/internal/netstate"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

func newKey(t *testing.T) (netstate.Secret, netstate.PublicKey) {
	t.Helper()
	key, err := wgtypes.GeneratePrivateKey()
	if err != nil {
		t.Fatal(err)
	}
	return netstate.Secret(key[:]), netstate.PublicKey(key.PublicKey())
}

func peer(t *testing.T, endpoint string) netstate.WireGuardPeer {
	t.Helper()
	_, key := newKey(t)
	return netstate.WireGuardPeer{Name: endpoint, Key: key, Sources: []netip.Addr{key.Address()}, Endpoint: netip.MustParseAddrPort(endpoint)}
}

// TestSet: a link gets what it is to have, and what it has already is left alone.
func TestSet(t *testing.T) {
	kerneltest.NeedWireGuard(t)
	host := kerneltest.NewHost(t)
	part := netstate.Part{Owner: "parent/wg-1", Links: []netstate.Link{{Name: "wg-1", Kind: netstate.WireGuard, MTU: 1400}}}
	if program, err := exec.LookPath("dnet-wireguard"); err == nil {
		// An earlier process was killed before it had marked the link.
		err := host.Ports().Do(func() error { return exec.Command(program, "wg-1").Run() })
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := host.Apply(t.Context(), netstate.Diff(nil, []netstate.Part{part})); err != nil {
		t.Fatal(err)
	}
	var client *wgctrl.Client
	if err := host.Ports().Do(func() (err error) { client, err = wgctrl.New(); return err }); err != nil {
		t.Fatal(err)
	}
	defer client.Close() //nolint:errcheck // nothing is open any more
	key, _ := newKey(t)
	encrypter := wireguard.New(host.Ports().Do)
	one, two, three := peer(t, "192.0.2.1:7"), peer(t, "192.0.2.2:7"), peer(t, "[2001:db8::3]:7")
	set := func(peers ...netstate.WireGuardPeer) *wgtypes.Device {
		t.Helper()
		if err := encrypter.Set(t.Context(), netstate.Encryption{Link: "wg-1", Key: key, Port: 4787, Peers: peers}); err != nil {
			t.Fatal(err)
		}
		device, err := client.Device("wg-1")
		if err != nil {
			t.Fatal(err)
		}
		if device.PrivateKey != wgtypes.Key([]byte(key)) || device.ListenPort != 4787 || len(device.Peers) != len(peers) {
			t.Errorf("the link has another key, or port %d and %d peers", device.ListenPort, len(device.Peers))
		}
		return device
	}
	endpoints := func(device *wgtypes.Device) map[netstate.PublicKey]string {
		out := make(map[netstate.PublicKey]string)
		for _, p := range device.Peers {
			own := netstate.PublicKey(p.PublicKey).Address().String() + "/128"
			if len(p.AllowedIPs) != 1 || p.AllowedIPs[0].String() != own {
				t.Errorf("a peer may send from %v, want %s", p.AllowedIPs, own)
			}
			out[netstate.PublicKey(p.PublicKey)] = p.Endpoint.String()
		}
		return out
	}
	if got := endpoints(set(one, two)); got[one.Key] != "192.0.2.1:7" || got[two.Key] != "192.0.2.2:7" {
		t.Errorf("endpoints %v", got)
	}
	// A peer has moved, which the link found out by itself; and somebody has let in another one.
	intruder := wgtypes.PeerConfig{PublicKey: wgtypes.Key(peer(t, "192.0.2.9:7").Key)}
	moved := wgtypes.PeerConfig{PublicKey: wgtypes.Key(one.Key), UpdateOnly: true, Endpoint: &net.UDPAddr{IP: net.IPv4(198, 51, 100, 1), Port: 8}}
	if err := client.ConfigureDevice("wg-1", wgtypes.Config{Peers: []wgtypes.PeerConfig{intruder, moved}}); err != nil {
		t.Fatal(err)
	}
	wanted := netstate.Encryption{Link: "wg-1", Key: key, Port: 4787, Peers: []netstate.WireGuardPeer{one, three}}
	if got, err := encrypter.Compare(t.Context(), wanted); got != `peer "[2001:db8::3]:7", unknown peers` {
		t.Errorf("the differences are %q: %v", got, err)
	}
	if got := endpoints(set(one, three)); got[one.Key] != "198.51.100.1:8" || got[three.Key] != "[2001:db8::3]:7" {
		t.Errorf("endpoints %v", got)
	}
	if got, err := encrypter.Compare(t.Context(), wanted); got != "" || err != nil {
		t.Errorf("the differences are %q: %v", got, err)
	}
	one.Endpoint = netip.MustParseAddrPort("192.0.2.77:7")
	if got := endpoints(set(one)); got[one.Key] != "192.0.2.77:7" {
		t.Errorf("endpoints %v", got)
	}
	taken, err := host.Ports().Bind(t.Context(), netstate.UDP, netip.MustParseAddrPort("0.0.0.0:4790"), false)
	if err != nil {
		t.Fatal(err)
	}
	if err := encrypter.Set(t.Context(), netstate.Encryption{Link: "wg-1", Key: key, Port: 4790}); !errors.Is(err, cnm.Exists) {
		t.Errorf("a port that is taken: %v", err)
	}
	if err := taken.Close(); err != nil {
		t.Error(err)
	}
	if err := encrypter.Set(t.Context(), netstate.Encryption{Link: "wg-2"}); !errors.Is(err, cnm.NotFound) {
		t.Errorf("a link that is not there: %v", err)
	}
}

// TestSilence: a program that takes connections and never answers holds nobody up for long.
func TestSilence(t *testing.T) {
	host := kerneltest.NewHost(t)
	const folder = "/var/run/wireguard" // which is the test's own
	if err := os.MkdirAll(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("unix", filepath.Join(folder, "wg-3.sock"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close() //nolint:errcheck // nothing was sent
	encrypter := wireguard.New(host.Ports().Do)
	for range 3 {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		if err := encrypter.Set(ctx, netstate.Encryption{Link: "wg-3"}); !errors.Is(err, cnm.Timeout) {
			t.Errorf("error %v, want a time-out", err)
		}
		cancel()
	}
}
