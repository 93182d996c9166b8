package dnet

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/docker/libnetwork/internal/runtimes/cni"
)

// Two hosts start the same Quadlet networks at once. The test sends the requests that podman sends to the plugin.
func TestPodmanCreatesOverlay(t *testing.T) {
	beside(t, 2)
	hosts := newHosts(t, 2)
	create := func(m *machine, name, members string) error {
		var out strings.Builder
		status := cni.RunNetavark(t.Context(), cni.NetavarkCall{
			Arguments: []string{"create"}, Input: strings.NewReader(fmt.Sprintf(`{"name": %q, "driver": "dnet", %s}`, name, members)), Output: &out,
			Environment: func(name string) string { return map[string]string{"DNET_HOST": "unix://" + m.socket}[name] },
		})
		if status != 0 {
			return errors.New(out.String())
		}
		return nil
	}
	refused := func(says, name, members string) {
		t.Helper()
		if err := create(hosts[0], name, members); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v; want %q", members, err, says)
		}
	}
	const overlay = `"options": {"driver": "overlay"}`
	refused("dnet cluster init", "front", overlay)
	hosts[1].dnet(joinLine(t, hosts[0].dnet("cluster", "init"))...)

	var group errgroup.Group
	for _, m := range hosts {
		for name, members := range map[string]string{
			"front": overlay,
			"back": `"subnets": [{"subnet": "10.77.0.0/24", "gateway": "10.77.0.254", "lease_range": {"start_ip": "10.77.0.1", "end_ip": "10.77.0.127"}}, {"subnet": "fd77::/64"}],
				"internal": true, "options": {"driver": "overlay", "mtu": "1300", "isolate": "true"}`,
			"mine": `"options": {"driver": "overlay", "network": "ours"}`,
		} {
			group.Go(func() error { return create(m, name, members) })
		}
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"front", "back", "ours"} {
		const format = "{{.ID}} {{.Encryption}}"
		if one, other := hosts[0].dnet("network", "inspect", "-f", format, name), hosts[1].dnet("network", "inspect", "-f", format, name); one != other || !strings.Contains(one, " encrypted") {
			t.Errorf("network %s is %q on one host, and %q on the other", name, one, other)
		}
	}
	const format = `{{.Internal}} {{index .DriverOpts "com.docker.network.driver.mtu"}}{{range .IPAM.Config}} {{.Subnet}}{{end}}`
	if got := hosts[1].dnet("network", "inspect", "-f", format, "back"); got != "true 1300 10.77.0.0/24 fd77::/64" {
		t.Errorf("network back is %s", got)
	}
	refused("different settings", "back", `"subnets": [{"subnet": "10.78.0.0/24"}], `+overlay)
	refused("different settings", "back", `"subnets": [{"subnet": "10.77.0.0/24", "gateway": "10.77.0.9"}], `+overlay)
	refused("nonsense", "other", `"options": {"driver": "overlay", "nonsense": "1"}`)
	if err := create(hosts[0], "front", `"options": {"driver": "overlay", "encrypted": ""}`); err != nil {
		t.Error(err)
	}
	hosts[0].serve("back", "db")
	hosts[1].serve("back", "web")
	hosts[1].await("a container of the other host", func() error { return hosts[1].fetch("web", "db") }, hosts[1].daemon.log)
}
