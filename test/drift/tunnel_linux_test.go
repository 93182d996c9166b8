package drift

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

func TestTunnel(t *testing.T) {
	kerneltest.RequireRoot(t)
	parts := []netstate.Part{{
		Owner: "network/1",
		Links: []netstate.Link{
			{Name: "br-1", Kind: netstate.Bridge, MAC: netstate.MAC{2, 1}},
			{Name: "vx-1", Kind: netstate.VXLAN, MAC: netstate.MAC{2, 2}, Master: "br-1", Tunnel: netstate.Tunnel{ID: 1, Port: 4788, Local: netip.MustParseAddr("192.0.2.1")}},
		},
		Forwards: []netstate.Forward{{Link: "vx-1", MAC: netstate.MAC{2, 5: 7}, Host: netip.MustParseAddr("192.0.2.2")}},
	}}
	for command, named := range map[string]string{
		"nomaster":                             "master",
		"type vxlan learning":                  "learning",
		"type vxlan local 192.0.2.9":           "create link vx-1",
		"type bridge_slave learning on":        "learning",
		"type bridge_slave neigh_suppress off": "neigh_suppress",
	} {
		t.Run(command, func(t *testing.T) {
			ctx, namespace, told := t.Context(), kerneltest.NewNamespace(t), make(chan []string, 100)
			host, err := kernel.Open(kernel.Options{HostNamespace: namespace, Instance: "drift"})
			check(t, err)
			defer func() { check(t, host.Close()) }()
			check(t, host.Apply(ctx, netstate.Diff(nil, parts)))
			check(t, host.Watch(ctx, func(owners []string) { told <- owners }))
			want := state(t, namespace)
			sh(t, namespace, "ip link set vx-1 "+command)
			for owners := []string{}; !slices.Contains(owners, "network/1"); {
				select {
				case owners = <-told:
				case <-time.After(kerneltest.Limit):
					t.Fatal("the change is not reported")
				}
			}
			observed, err := host.Observe(ctx, "")
			check(t, err)
			changes := netstate.Diff(observed, parts)
			if !slices.ContainsFunc(changes, func(c netstate.Change) bool { return c.Cause == named || strings.HasPrefix(c.String(), "host: "+named) }) {
				t.Errorf("no %q in %#v", named, changes)
			}
			check(t, host.Apply(ctx, changes))
			if got := state(t, namespace); got != want {
				t.Errorf("got %q\nwant %q", got, want)
			}
		})
	}
}

// A container that has moved here takes the bridge's entry for its MAC address before the tunnel's is removed.
func TestRemoveForward(t *testing.T) {
	kerneltest.RequireRoot(t)
	without := []netstate.Part{{
		Owner: "network/1",
		Links: []netstate.Link{
			{Name: "br-1", Kind: netstate.Bridge, MAC: netstate.MAC{2, 1}},
			{Name: "vx-1", Kind: netstate.VXLAN, MAC: netstate.MAC{2, 2}, Master: "br-1", Tunnel: netstate.Tunnel{ID: 1, Port: 4788, Local: netip.MustParseAddr("192.0.2.1")}},
		},
	}}
	with := slices.Clone(without)
	with[0].Forwards = []netstate.Forward{
		{Link: "vx-1", MAC: netstate.MAC{2, 5: 7}, Host: netip.MustParseAddr("192.0.2.2")},
		{Link: "vx-1", MAC: netstate.MAC{2, 5: 8}, Host: netip.MustParseAddr("192.0.2.2")},
	}
	ctx, namespace := t.Context(), kerneltest.NewNamespace(t)
	host, err := kernel.Open(kernel.Options{HostNamespace: namespace, Instance: "drift"})
	check(t, err)
	defer func() { check(t, host.Close()) }()
	check(t, host.Apply(ctx, netstate.Diff(nil, with)))
	sh(t, namespace, "ip link add moved master br-1 up type veth peer name inside && bridge fdb replace 02:00:00:00:00:07 dev moved master static")
	check(t, host.Apply(ctx, netstate.Diff(with, without)))
	sh(t, namespace, "! bridge fdb show dev vx-1 | grep 02:00:00:00:00:0[78] && bridge fdb show dev moved | grep 02:00:00:00:00:07")
}
