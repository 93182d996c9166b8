package bridge_test

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/datastore/bolt"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

// Settings that say what the host holds for networks.
func settings() []map[string]any {
	off := func(names ...string) map[string]any {
		out := make(map[string]any)
		for _, name := range names {
			out[name] = false
		}
		return out
	}
	return []map[string]any{
		nil, off("EnableIPTables"), off("EnableIPTables", "EnableIP6Tables"), off("EnableSourceCheck"),
		{"EnableUserlandProxy": true}, off("EnableIPForwarding"),
	}
}

// A restart with other settings leads to what a start with them from the beginning gives: no
// network keeps the rules, or the lack of them, that it was made with.
func TestRestartWithOtherSettings(t *testing.T) {
	filters := func(i int) bool { return settings()[i]["EnableIPTables"] == nil }
	for to := range settings() {
		want := map[bool]string{false: afterSettings(t, to, to, false)}
		if filters(to) {
			want[true] = afterSettings(t, to, to, true)
		}
		for from := range settings() {
			publish := filters(from) && filters(to)
			if diff := cmp.Diff(want[publish], afterSettings(t, from, to, publish)); diff != "" {
				t.Errorf("made with %v and restarted with %v (-made with these +restarted):\n%s", settings()[from], settings()[to], diff)
			}
		}
	}
}

// names are ids, MAC addresses and what is made of these: they are random.
var names = regexp.MustCompile(`for \d+$|fe80::[0-9a-f:]+|[0-9a-f]{11,64}|([0-9a-f]{2}:){5}[0-9a-f]{2}`)

// afterSettings makes a container in two networks with the first settings, restarts with the
// second, and returns what the host holds then. Without a packet filter no port can be
// published.
func afterSettings(t *testing.T, from, to int, publish bool) string {
	t.Helper()
	host, path, run := kerneltest.NewFake(), filepath.Join(t.TempDir(), "db"), t.TempDir()
	open := func(i int) libnetwork.NetworkController {
		store, err := bolt.Open(path, bolt.Options{})
		fixture.OK(t, err)
		c, err := fixture.OpenWith(host, store, config.OptionExecRoot(run), config.OptionAnnounce(0, 0),
			config.OptionDriverConfig("bridge", map[string]any{netlabel.GenericData: settings()[i]}))
		fixture.OK(t, err)
		return c
	}
	c := open(from)
	var ports []types.PortBinding
	if publish {
		// SCTP needs no proxy, which the fake host has no sockets for.
		ports = append(ports, types.PortBinding{Proto: types.SCTP, Port: 80, HostPort: 8080})
	}
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("c", libnetwork.OptionPortMapping(ports)))
	for i, options := range [][]libnetwork.NetworkOption{{libnetwork.NetworkOptionEnableIPv6(true)}, {libnetwork.NetworkOptionInternalNetwork()}} {
		name := fmt.Sprint("net", i)
		subnet := []*libnetwork.IpamConf{{PreferredPool: fmt.Sprintf("10.%d.0.0/24", i)}}
		options = append(options, libnetwork.NetworkOptionIpam("", "", subnet, nil, nil),
			libnetwork.NetworkOptionDriverOpts(map[string]string{bridgeOption + "name": name}))
		n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", name, "", options...))
		fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("e")).Join(sb))
	}
	c.Stop()
	c = open(to)
	defer c.Stop()
	if found, err := c.(libnetwork.Inspector).RepairWith(context.Background(), libnetwork.RepairOptions{DryRun: true}); err != nil || len(found) > 0 {
		t.Errorf("after a restart there is more to repair: %v, %v", found, err)
	}
	parts, err := host.Observe(context.Background(), "", sb.Key())
	fixture.OK(t, err)
	lines := strings.Split(strings.ReplaceAll(kerneltest.Picture(parts), run, ""), "\n")
	for _, p := range parts {
		for _, i := range p.Intents {
			lines = append(lines, p.Owner+": "+i.String())
		}
	}
	for i := range lines {
		lines[i] = names.ReplaceAllString(lines[i], "X")
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
