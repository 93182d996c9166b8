package dhcp_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// The server first offers an address that is in use. The lease has a route and an MTU.
func TestConflictRoutesAndMTU(t *testing.T) {
	for _, driver := range []string{"macvlan", "bridge"} {
		t.Run(driver, func(t *testing.T) {
			if driver == "macvlan" {
				kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
			}
			l, ctx, link := newLAN(t), t.Context(), engine.WithOption("parent", "eth0")
			if driver == "bridge" {
				l.apply(t, netstate.Part{Owner: "lan/bridge", Links: []netstate.Link{{Name: "br0", Kind: netstate.Bridge}}})
				l.tell(t, "ip", "link", "set", "eth0", "master", "br0")
				link = engine.WithOption("com.docker.network.bridge.name", "br0")
			}
			// dnsmasq does not offer its own addresses, so another machine's is only answered for.
			const used, behind = "198.51.100.20", "203.0.113.9"
			inside(t, l.far, "ip", "route", "add", "local", used, "dev", "eth0")
			inside(t, l.far, "ip", "address", "add", behind+"/32", "dev", "lo")
			// Nobody has the default router's address.
			s := dnsmasq(t, l.far, "eth0", leaseFile(t), "--no-ping", "--dhcp-host=web,"+used, "--dhcp-option=option:router,198.51.100.254",
				"--dhcp-option=option:classless-static-route,203.0.113.0/24,"+farAddress, "--dhcp-option=option:mtu,1400")
			e := l.open(t)
			n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "lan", engine.WithDriver(driver), link, engine.WithIPAM("dhcp")))
			c := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "web", engine.WithNetwork(n)))
			s.await(t, "DHCPDECLINE")
			if c.Addresses()[0].String() == used {
				t.Errorf("the container has %s, too", used)
			}
			fixture.OK(t, kerneltest.Ping(c.Namespace(), netip.MustParseAddr(behind)))
			if shown := inside(t, c.Namespace(), "ip", "link", "show", "eth0"); !strings.Contains(shown, "mtu 1400") {
				t.Errorf("the interface is %s", shown)
			}
			if differences := fixture.Must[[]engine.Difference](t)(e.Repair(ctx, engine.RepairOptions{DryRun: true})); len(differences) > 0 {
				t.Errorf("the kernel differs from the records: %v", differences)
			}
		})
	}
}
