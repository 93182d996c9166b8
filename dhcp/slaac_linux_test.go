package dhcp_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// TestSLAAC: a container whose interface listens to the LAN's router has an IPv6 address besides, as docs/reference/drivers/macvlan.md says.
func TestSLAAC(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	l, ctx := newLAN(t), t.Context()
	inside(t, l.far, "ip", "-6", "addr", "add", "2001:db8::1/64", "dev", "eth0", "nodad")
	dnsmasq(t, l.far, "eth0", leaseFile(t), "--no-ping", "--enable-ra", "--ra-param=eth0,4,1800", "--dhcp-range=::,constructor:eth0,ra-only")
	e := l.open(t)
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "lan", engine.WithDriver("macvlan"), engine.WithOption("parent", "eth0"), engine.WithIPAM("dhcp")))
	c := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "web", engine.WithNetwork(n, func(ep *engine.Endpoint) error {
		ep.Options = map[string]string{"com.docker.network.endpoint.sysctls": "net.ipv6.conf.IFNAME.accept_ra=2,net.ipv6.conf.IFNAME.addr_gen_mode=0,net.ipv6.conf.IFNAME.disable_ipv6=0"}
		return nil
	})))
	eventually(t, "an address by SLAAC", func() bool {
		return strings.Contains(inside(t, c.Namespace(), "ip", "-6", "addr"), "2001:db8::")
	})
	fixture.OK(t, kerneltest.Ping(c.Namespace(), netip.MustParseAddr("2001:db8::1")))
	if differences := fixture.Must[[]engine.Difference](t)(e.Repair(ctx, engine.RepairOptions{DryRun: true})); len(differences) > 0 {
		t.Errorf("a repair would change %+v", differences)
	}
}
