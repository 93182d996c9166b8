package attacks

import (
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// falsePrefix is what the false router advertises.
var falsePrefix = netip.MustParsePrefix("2001:db8:bad:1::/64")

// advertise says that the link is a router.
func advertise(from *kerneltest.Tap) {
	all := netip.MustParseAddr("ff02::1")
	from.Send(kerneltest.Frame([6]byte{0x33, 0x33, 0, 0, 0, 1}, from.MAC, kerneltest.RouterAdvert(linkLocal(from.MAC), all, falsePrefix)))
}

// believes reports whether a namespace has an address or a route of the false router.
func believes(t *testing.T, path string) bool {
	t.Helper()
	var found bool
	err := kerneltest.Do(path, func() error {
		for _, file := range []string{"if_inet6", "ipv6_route"} {
			text, err := os.ReadFile("/proc/thread-self/net/" + file)
			if err != nil {
				return err
			}
			found = found || strings.Contains(string(text), "20010db80bad0001")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// A container that may send what it likes makes itself a router. Neither the host nor its
// neighbours take an address or a route from it, in a network of any kind.
func TestFalseRouter(t *testing.T) {
	kerneltest.RequireRoot(t)
	for _, kind := range []struct {
		name, driver string
		options      []libnetwork.NetworkOption
	}{
		{"IPv4 only", "bridge", nil},
		{"internal", "bridge", []libnetwork.NetworkOption{libnetwork.NetworkOptionInternalNetwork()}},
		{"with IPv6", "bridge", []libnetwork.NetworkOption{libnetwork.NetworkOptionEnableIPv6(true)}},
		{"macvlan", "macvlan", []libnetwork.NetworkOption{libnetwork.NetworkOptionDriverOpts(map[string]string{"parent": kerneltest.LanLink})}},
		{"macvlan with IPv6", "macvlan", []libnetwork.NetworkOption{
			libnetwork.NetworkOptionDriverOpts(map[string]string{"parent": kerneltest.LanLink}), libnetwork.NetworkOptionEnableIPv6(true),
		}},
	} {
		t.Run(kind.name, func(t *testing.T) {
			lan := kerneltest.NewLan(t)
			c := fixture.Must[libnetwork.NetworkController](t)(libnetwork.New(
				config.OptionHostNamespace(lan.Host), config.OptionDataDir(t.TempDir()), config.OptionExecRoot(t.TempDir())))
			t.Cleanup(func() { end(t, c) })
			n := fixture.Must[libnetwork.Network](t)(c.NewNetwork(kind.driver, "n", "", kind.options...))
			var unchecked map[string]interface{}
			if kind.driver == "bridge" {
				unchecked = map[string]interface{}{"com.docker.network.endpoint.source_check": "false"}
			}
			evil, victim := join(t, c, n, "evil", unchecked), join(t, c, n, "victim", nil)
			attacker, seen := kerneltest.NewTap(t, evil, "eth0"), kerneltest.NewTap(t, victim, "eth0")
			if !eventually(kerneltest.Limit, func() bool { advertise(attacker); return seen.Saw(string(falsePrefix.Addr().AsSlice())) }) {
				t.Fatal("the advertisement does not arrive")
			}
			// The kernel takes an address while it reads the packet, which it hands out first.
			time.Sleep(100 * time.Millisecond)
			for name, path := range map[string]string{"host": lan.Host, "container": victim} {
				if believes(t, path) {
					t.Errorf("the %s has an address or a route of the false router", name)
				}
			}
			// A link that listens to routers shows that the advertisement is one.
			believe(t, victim)
			if !eventually(kerneltest.Limit, func() bool { advertise(attacker); return believes(t, victim) }) {
				t.Error("a link that believes routers takes nothing from the advertisement: the test shows nothing")
			}
		})
	}
}

// believe has the container's link listen to routers.
func believe(t *testing.T, path string) {
	t.Helper()
	err := kerneltest.Do(path, func() error {
		for name, value := range map[string]string{"disable_ipv6": "0", "accept_ra": "2"} {
			if err := os.WriteFile("/proc/thread-self/root/proc/sys/net/ipv6/conf/eth0/"+name, []byte(value), 0); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
