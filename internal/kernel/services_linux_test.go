package kernel_test

import (
	"io"
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// vipScene is a container with VIPs, their backend on its link eth0, and a client that it forwards for on its link tun0.
type vipScene struct {
	t                          *testing.T
	host                       kernel.Host
	container, backend, client string
}

func newVIPScene(t *testing.T) vipScene {
	s := vipScene{t, kerneltest.NewHost(t), kerneltest.NewNamespace(t), kerneltest.NewNamespace(t), kerneltest.NewNamespace(t)}
	const up = `up() { ip link set lo up; ip link set $1 up; ip address add 10.0.$2.$3/24 dev $1; ip address add fd00:$2::$3/64 dev $1 nodad; }
		via() { ip route add $1 via 10.0.$3.1; ip route add $2 via fd00:$3::1; }
		echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad; `
	s.shell(s.container, up+`ip link add eth0 type veth peer name eth0 netns `+s.backend+`; ip link add tun0 type veth peer name eth0 netns `+s.client+`
		up eth0 1 1; up tun0 2 1; echo 1 >/proc/sys/net/ipv4/ip_forward; echo 1 >/proc/sys/net/ipv6/conf/all/forwarding`)
	s.shell(s.backend, up+`up eth0 1 2; via 10.0.2.0/24 fd00:2::/64 1; via 10.0.1.201 fd00:1::201 1`)
	s.shell(s.client, up+`up eth0 2 2; via default default 2`)
	return s
}

func (s vipScene) shell(namespace, script string) {
	s.t.Helper()
	var out []byte
	if err := kerneltest.Do(namespace, func() (err error) { out, err = exec.Command("sh", "-ec", script).CombinedOutput(); return err }); err != nil {
		s.t.Fatalf("%s: %v: %s", script, err, out)
	}
}

func (s vipScene) apply(table netstate.Table) {
	s.t.Helper()
	check(s.t, s.host.Apply(s.t.Context(), netstate.Diff(nil, []netstate.Part{{Namespace: s.container, Tables: []netstate.Table{table}}})))
}

// sceneVIPs has VIPs that end in 200 for the backend, and in 201 for the container itself.
func sceneVIPs() netstate.Balancers {
	slots := make(map[netip.Addr][]netip.Addr)
	for vip, backend := range map[string]string{"10.0.1.200": "10.0.1.2", "fd00:1::200": "fd00:1::2", "10.0.1.201": "10.0.1.1", "fd00:1::201": "fd00:1::1"} {
		slots[netip.MustParseAddr(vip)] = []netip.Addr{netip.MustParseAddr(backend)}
	}
	return netstate.Balancers{Groups: []*netstate.BalancerGroup{{Backends: slots}}}
}

func TestForwardedVIP(t *testing.T) {
	s := newVIPScene(t)
	kerneltest.Serve(t, s.backend, "backend", 80)
	for _, address := range []string{"10.0.1.1:80", "[fd00:1::1]:80"} { // a wildcard socket would answer UDP from the address of tun0
		stop, err := kerneltest.StartServer(s.container, "container", address)
		check(t, err)
		t.Cleanup(stop)
	}
	s.apply(sceneVIPs())
	// An earlier version left the table without this chain.
	s.shell(s.container, "nft 'flush chain inet libnetwork-services forwarded; delete chain inet libnetwork-services forwarded'")
	s.apply(sceneVIPs())
	for _, protocol := range []string{"tcp", "udp"} {
		for vip, want := range map[string]string{"10.0.1.200:80": "backend", "[fd00:1::200]:80": "backend", "10.0.1.201:80": "container", "[fd00:1::201]:80": "container"} {
			if answer, err := kerneltest.Ask(s.client, protocol, vip, kerneltest.Limit); !strings.HasPrefix(answer, want) {
				t.Errorf("%s %s answers the client %q, %v; want %s", protocol, vip, answer, err, want)
			}
		}
	}
	for _, vip := range []string{"10.0.1.201:80", "[fd00:1::201]:80"} {
		if answer, err := kerneltest.Ask(s.backend, "tcp", vip, 200*time.Millisecond); err == nil {
			t.Errorf("a neighbour that routes %s through the container gets %q", vip, answer)
		}
	}
}

func TestSegmentOutsideWindow(t *testing.T) {
	gateway := netstate.Gateway{Link: "tun0", Address: netip.MustParseAddr("10.0.2.1"), Subnets: []netip.Prefix{netip.MustParsePrefix("10.0.1.0/24")}}
	t.Run("VIP", func(t *testing.T) {
		s := newVIPScene(t)
		s.apply(sceneVIPs())
		s.wantSurvives(s.container, "10.0.1.200:80")
	})
	t.Run("host access", func(t *testing.T) {
		s := newVIPScene(t)
		s.apply(gateway)
		s.wantSurvives(s.client, "10.0.1.2:80")
	})
}

// wantSurvives has the backend send one segment far beyond the window, and then exchange data as usual.
func (s vipScene) wantSurvives(from, to string) {
	t := s.t
	var listener net.Listener
	var client net.Conn
	tap := kerneltest.NewTap(t, s.backend, "eth0")
	check(t, kerneltest.Do(s.backend, func() (err error) { listener, err = net.Listen("tcp", ":80"); return err }))
	defer func() { check(t, listener.Close()) }()
	check(t, kerneltest.Do(from, func() (err error) { client, err = net.DialTimeout("tcp", to, kerneltest.Limit); return err }))
	defer func() { check(t, client.Close()) }()
	server, err := listener.Accept()
	check(t, err)
	defer func() { check(t, server.Close()) }()
	send := func(from, to net.Conn, text string) {
		t.Helper()
		_, err := io.WriteString(from, text)
		check(t, err)
		check(t, to.SetReadDeadline(time.Now().Add(kerneltest.Limit)))
		_, err = io.ReadFull(to, make([]byte, len(text)))
		check(t, err)
	}
	send(client, server, "request")
	var frame []byte
	for range kerneltest.Poll(kerneltest.Limit) {
		if frame = tap.Frame("request"); frame != nil {
			break
		}
	}
	source, destination, sequence, acknowledged := kerneltest.Next(frame)
	const pushAck, ahead = 0x18, 3_000_000
	tap.Send(kerneltest.Frame(netstate.MAC(frame[6:12]), tap.MAC, kerneltest.Segment(destination, source, sequence+ahead, acknowledged, pushAck, "early")))
	send(server, client, "reply")
	send(client, server, "thanks")
}
