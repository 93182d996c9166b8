package dnet

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/docker/libnetwork/internal/plugin/protocol"
	"github.com/docker/libnetwork/internal/runtimes/docker/manage"
)

// Three hosts bring up one Compose file at once. The test sends the requests that Docker sends for its networks.
func TestPluginCreatesOverlay(t *testing.T) {
	beside(t, 3)
	hosts := newHosts(t, 3)
	for _, m := range hosts {
		m.stop(syscall.SIGTERM)
		m.arguments = append(m.arguments, "--plugin", "dnet", "--plugin-socket", m.folder+"/plugin.sock")
		m.start()
	}
	create := func(m *machine, id string, options map[string]string) error {
		return manage.Ask(t.Context(), m.folder+"/plugin.sock", protocol.CreateNetwork, protocol.CreateNetworkRequest{
			NetworkID: id, Options: map[string]any{"com.docker.network.enable_ipv6": false, "com.docker.network.generic": options},
			IPv4Data: []protocol.IPAMData{{AddressSpace: "null", Pool: "0.0.0.0/0"}},
		}, new(protocol.Empty))
	}
	refused := func(says string, options map[string]string) {
		t.Helper()
		if err := create(hosts[0], "refused", options); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%v: %v; want %q", options, err, says)
		}
	}
	refused("cluster", map[string]string{"network": "front", "driver": "overlay"})
	line := joinLine(t, hosts[0].dnet("cluster", "init"))
	for _, m := range hosts[1:] {
		m.dnet(line...)
	}

	networks := map[string]map[string]string{
		"front": {"network": "front", "driver": "overlay"},
		"back":  {"network": "back", "driver": "overlay", "subnet": "10.77.0.0/24, fd77::/64", "com.docker.network.driver.mtu": "1300"},
	}
	var group errgroup.Group
	for i, m := range hosts {
		for name, options := range networks {
			group.Go(func() error { return create(m, fmt.Sprint(name, i), options) })
		}
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	for name := range networks {
		want := hosts[0].dnet("network", "inspect", "--format", "{{.ID}} {{.Encryption}}", name)
		for _, m := range hosts[1:] {
			if got := m.dnet("network", "inspect", "--format", "{{.ID}} {{.Encryption}}", name); got != want || !strings.Contains(got, " encrypted") {
				t.Errorf("network %s is %q here, and %q on the first host", name, got, want)
			}
		}
	}
	refused("network=NAME", map[string]string{"driver": "overlay"})
	refused(`driver overlay instead of bridge`, map[string]string{"network": "front", "driver": "bridge"})
	refused(`instead of 10.78.0.0/24`, map[string]string{"network": "back", "driver": "overlay", "subnet": "10.78.0.0/24"})
	refused("nonsense", map[string]string{"network": "other", "driver": "overlay", "nonsense": "1"})

	// "compose down" on each host in turn, whichever of them created the network.
	hosts[1].serve("back", "db")
	hosts[2].serve("back", "web")
	hosts[2].await("the tunnel", func() error { return hosts[2].fetch("web", "db") }, hosts[2].daemon.log)
	for i, m := range hosts {
		err := manage.Ask(t.Context(), m.folder+"/plugin.sock", protocol.DeleteNetwork, protocol.DeleteNetworkRequest{NetworkID: fmt.Sprint("back", i)}, new(protocol.Empty))
		if err == nil {
			err = hosts[2].fetch("web", "db")
		}
		if err != nil {
			t.Error(err)
		}
	}
	if err := create(hosts[0], "again", networks["back"]); err != nil {
		t.Error(err)
	}
}
