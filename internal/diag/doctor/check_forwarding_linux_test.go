package doctor_test

import (
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

func output(t *testing.T, namespace, script string) string {
	t.Helper()
	var out []byte
	fixture.OK(t, kerneltest.Do(namespace, func() (err error) {
		out, err = exec.Command("sh", "-ec", script).Output()
		return err
	}))
	return strings.TrimSpace(string(out))
}

// IPv6 forwarding costs the host no advertised route, and lets no container advertise one.
func TestAdvertisedRoutes(t *testing.T) {
	lan := kerneltest.NewLan(t)
	p := &diagtest.Host{Machine: diagtest.NewMachine(t, lan.Host, engine.Config{}), LAN: lan}
	advertise := func(from *kerneltest.Tap) {
		from.Send(kerneltest.Frame([6]byte{0x33, 0x33, 0, 0, 0, 1}, from.MAC,
			kerneltest.RouterAdvert(netip.MustParseAddr("fe80::99"), netip.MustParseAddr("ff02::1"), netip.MustParsePrefix("2001:db8:99::/64"))))
	}
	routed := func(link string) bool { return output(t, p.Namespace, "ip -6 route show default dev "+link) != "" }
	learn := func(router, link string) {
		t.Helper()
		tap := kerneltest.NewTap(t, router, "eth0")
		for end := time.Now().Add(kerneltest.Limit); !routed(link); advertise(tap) {
			if time.Now().After(end) {
				t.Fatalf("%s learns no route", link)
			}
		}
	}
	uplink := func(link string) string {
		router := kerneltest.NewNamespace(t)
		diagtest.Shell(t, p.Namespace, "ip link add "+link+" up type veth peer name eth0 netns "+router)
		diagtest.Shell(t, router, "ip link set eth0 up")
		return router
	}
	deaf := uplink("deaf0")
	diagtest.Shell(t, p.Namespace, "sysctl net.ipv6.conf.deaf0.accept_ra=0")
	learn(lan.Neighbor, "lan0")
	p.Network = p.CreateNetwork(t, engine.Network{Name: "web", EnableIPv6: true})
	if !routed("lan0") {
		t.Fatal("the default route is gone")
	}

	diagtest.Shell(t, p.Namespace, "sysctl net.ipv6.conf.lan0.accept_ra=1 net.ipv6.conf.all.forwarding=0; ip -6 route del default")
	learn(lan.Neighbor, "lan0")
	if fix := p.Examine(t)["ip-forwarding"][0].Fix; fix != "dnet repair" {
		t.Fatalf("doctor advises %q, which would forward for all links", fix)
	}
	fixture.Must[[]engine.Difference](t)(p.Engine.Repair(t.Context(), engine.RepairOptions{}))
	if output(t, p.Namespace, "sysctl -n net.ipv6.conf.all.forwarding") != netstate.ForwardingForContainers || !routed("lan0") {
		t.Fatal("doctor's command to enable forwarding removes the default route")
	}
	diagtest.Shell(t, p.Namespace, "sysctl net.ipv6.conf.lan0.accept_ra=1; ip -6 route del default")
	found := p.Examine(t)["ip-forwarding"]
	if !diagtest.HasFinding(found, httpapi.LevelWarning, "ignores router advertisements") {
		t.Fatalf("with accept_ra=1: %+v", found)
	}
	diagtest.Shell(t, p.Namespace, found[0].Fix)
	learn(lan.Neighbor, "lan0")

	sb, ep := p.Attach(t, p.Network, "web")
	container, veth := kerneltest.NewTap(t, p.Engine.Key(sb), "eth0"), "veth"+ep.ID[:11]
	advertise(container)
	p.Engine.Close() // or it would put the link back
	diagtest.Shell(t, p.Namespace, "ip link set "+veth+" nomaster")
	advertise(container)
	advertise(kerneltest.NewTap(t, deaf, "eth0"))
	learn(uplink("later0"), "later0")
	for _, link := range []string{p.Bridge(), veth, "deaf0"} {
		if routed(link) {
			t.Errorf("%s accepts advertisements", link)
		}
	}
}
