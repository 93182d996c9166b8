package bridge_test

import (
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

var updateDocs = flag.Bool("update", false, "regenerate the tables of testdata/reachability.md")

// scene is a network with its policy. Each is played with all back ends of the packet
// filter, which must agree.
type scene struct {
	title   string
	options map[string]string // of the network
	network []libnetwork.NetworkOption
	proxy   bool
	private bool // nothing can be published
}

const bridgeOption = "com.docker.network.bridge."

func modes(mode string) map[string]string {
	return map[string]string{bridgeOption + "gateway_mode_ipv4": mode, bridgeOption + "gateway_mode_ipv6": mode}
}

func scenes() []scene {
	internal := []libnetwork.NetworkOption{libnetwork.NetworkOptionInternalNetwork()}
	return []scene{
		{title: "Gateway mode `nat`, the default"},
		{title: "Gateway mode `nat`, with the userland proxy", proxy: true},
		{title: "Gateway mode `nat-unprotected`", options: modes("nat-unprotected")},
		{title: "Gateway mode `nat-unprotected`, with the userland proxy", options: modes("nat-unprotected"), proxy: true},
		{title: "Gateway mode `routed`", options: modes("routed")},
		{title: "Inter-container communication off", options: map[string]string{bridgeOption + "enable_icc": "false"}},
		{title: "Inter-container communication off, with the userland proxy", options: map[string]string{bridgeOption + "enable_icc": "false"}, proxy: true},
		{title: "Internal network", network: internal, private: true},
		{title: "Internal network, gateway mode `isolated`", options: modes("isolated"), network: internal, private: true},
	}
}

// Ports of the scenes. The server publishes its port 80 everywhere and on the loopback.
const (
	portWeb       = 80
	portHidden    = 81
	portPublished = 8080
	portLoopback  = 8081
	portOutside   = 9090
)

// probe is a way to try: from where, to what, and at which address and port.
type probe struct {
	from, to string
	path     string // of the namespace
	address  netip.Addr
	port     uint16
}

// stage is a machine with a scene on it.
type stage struct {
	*fixture.LAN
	server, peer, other libnetwork.Sandbox
	names               map[netip.Addr]string // machines by address
	probes              []probe
}

// set attaches two containers to the scene's network, and one to another.
func (s scene) set(t *testing.T, b backend) (*stage, libnetwork.NetworkController) {
	t.Helper()
	l := fixture.NewLAN(t)
	b.prepare(t, l)
	options := []config.Option{config.OptionFirewallBackend(b.name), config.OptionDisableFastPath(b.fullPath), func(c *config.Config) { c.Daemon.FlowCache = b.flowCache }}
	if s.proxy {
		options = append(options, config.OptionDriverConfig("bridge", map[string]interface{}{"EnableUserlandProxy": true}))
	}
	c := l.Open(t, options...)
	ipv6 := libnetwork.NetworkOptionEnableIPv6(true)
	generic := libnetwork.NetworkOptionDriverOpts(s.options)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "scene", "", append(s.network, ipv6, generic)...))
	elsewhere := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "elsewhere", "", ipv6))
	attach := func(n libnetwork.Network, name string, ports ...types.PortBinding) (libnetwork.Sandbox, libnetwork.Endpoint) {
		sb, ep := fixture.Published(t, c, n, name, ports...)
		kerneltest.Serve(t, sb.Key(), name, portHidden)
		return sb, ep
	}
	var ports []types.PortBinding
	if !s.private {
		for _, b := range []types.PortBinding{fixture.TCP(portWeb, portPublished), fixture.UDP(portWeb, portPublished)} {
			ports = append(ports, b)
			for _, loopback := range []string{"127.0.0.1", "::1"} {
				b.HostIP, b.HostPort = netip.MustParseAddr(loopback).AsSlice(), portLoopback
				ports = append(ports, b)
			}
		}
	}
	st := &stage{LAN: l}
	var ep, peer, other libnetwork.Endpoint
	st.server, ep = attach(n, "server", ports...)
	st.peer, peer = attach(n, "peer")
	st.other, other = attach(elsewhere, "other")
	st.name(ep, peer, other)
	for path, addresses := range map[string][]string{
		l.Host:     {kerneltest.HostIPv4, kerneltest.HostIPv6},
		l.Neighbor: {kerneltest.NeighborIPv4, kerneltest.NeighborIPv6},
		l.Remote:   {kerneltest.RemoteIPv4, kerneltest.RemoteIPv6},
	} {
		for _, address := range addresses {
			at := netip.AddrPortFrom(netip.MustParseAddr(address), portOutside).String()
			t.Cleanup(fixture.Must[func()](t)(kerneltest.StartServer(path, "outside", at)))
		}
	}
	for _, e := range []libnetwork.Endpoint{ep, other} {
		for _, prefix := range addressesOf(e) {
			l.Expose(t, prefix)
		}
	}
	for _, v6 := range []bool{false, true} {
		st.addProbes(ep, v6)
	}
	return st, c
}

func addressesOf(ep libnetwork.Endpoint) []netip.Prefix {
	return []netip.Prefix{fixture.PrefixOf(ep.Info().Iface().Address()), fixture.PrefixOf(ep.Info().Iface().AddressIPv6())}
}

func (st *stage) name(server, peer, other libnetwork.Endpoint) {
	st.names = map[netip.Addr]string{
		netip.MustParseAddr("127.0.0.1"): "loopback", netip.IPv6Loopback(): "loopback",
		netip.MustParseAddr(kerneltest.HostIPv4): "host", netip.MustParseAddr(kerneltest.HostIPv6): "host",
		netip.MustParseAddr(kerneltest.NeighborIPv4): "neighbour", netip.MustParseAddr(kerneltest.NeighborIPv6): "neighbour",
		netip.MustParseAddr(kerneltest.RemoteIPv4): "remote", netip.MustParseAddr(kerneltest.RemoteIPv6): "remote",
	}
	for name, ep := range map[string]libnetwork.Endpoint{"server": server, "peer": peer, "other": other} {
		for _, prefix := range addressesOf(ep) {
			st.names[prefix.Addr()] = name
			// The bridge has the first address of the subnet.
			st.names[prefix.Masked().Addr().Next()] = "bridge"
		}
	}
}

// addProbes lists the ways to try with one IP version.
func (st *stage) addProbes(server libnetwork.Endpoint, v6 bool) {
	pick := func(v4, v6Text string) netip.Addr {
		if v6 {
			return netip.MustParseAddr(v6Text)
		}
		return netip.MustParseAddr(v4)
	}
	container := addressesOf(server)[0].Addr()
	if v6 {
		container = addressesOf(server)[1].Addr()
	}
	host, loopback := pick(kerneltest.HostIPv4, kerneltest.HostIPv6), pick("127.0.0.1", "::1")
	neighbor, remote := pick(kerneltest.NeighborIPv4, kerneltest.NeighborIPv6), pick(kerneltest.RemoteIPv4, kerneltest.RemoteIPv6)
	add := func(from, path, to string, address netip.Addr, port uint16) {
		st.probes = append(st.probes, probe{from, to, path, address, port})
	}
	add("host", st.Host, "port published on all addresses, at the loopback", loopback, portPublished)
	add("host", st.Host, "port published on the loopback", loopback, portLoopback)
	for _, client := range []struct{ name, path string }{
		{"host", st.Host}, {"neighbour", st.Neighbor}, {"remote", st.Remote},
		{"peer", st.peer.Key()}, {"other", st.other.Key()}, {"server", st.server.Key()},
	} {
		add(client.name, client.path, "port published on all addresses, at the host's address", host, portPublished)
		if client.name == "server" {
			continue
		}
		if client.name != "host" {
			add(client.name, client.path, "port published on the loopback, at the host's address", host, portLoopback)
		}
		add(client.name, client.path, "container's address, a published port", container, portWeb)
		add(client.name, client.path, "container's address, another port", container, portHidden)
	}
	add("server", st.server.Key(), "a service of the host", host, portOutside)
	add("server", st.server.Key(), "a service of the neighbour", neighbor, portOutside)
	add("server", st.server.Key(), "a service of the remote machine", remote, portOutside)
}

// play tries all probes at once and returns what the table says of each: the name of
// the client that the server sees, or nothing. A packet may get lost where many are
// sent at once, so a probe without the wanted result is tried again, with a longer
// time-out.
func (st *stage) play(want []string) []string {
	results := make([]string, len(st.probes))
	try := func(timeout time.Duration) {
		var group sync.WaitGroup
		for i, p := range st.probes {
			if results[i] == "" || i >= len(want) || results[i] != want[i] {
				group.Go(func() { results[i] = st.try(p, timeout) })
			}
		}
		group.Wait()
	}
	try(500 * time.Millisecond)
	if len(results) == len(want) {
		try(kerneltest.Limit)
	} else { // a new table, for which all silent probes wait
		try(4 * time.Second) // the first packet of TCP is repeated after 1 s and 3 s
	}
	return results
}

func (st *stage) try(p probe, timeout time.Duration) string {
	var seen [2]string
	for k, network := range []string{"tcp", "udp"} {
		answer, err := kerneltest.Ask(p.path, network, netip.AddrPortFrom(p.address, p.port).String(), timeout)
		_, address, _ := strings.Cut(answer, " ")
		seen[k] = closed
		if err == nil {
			seen[k] = st.called(address)
		}
	}
	if seen[0] != seen[1] {
		return fmt.Sprintf("%s (TCP), %s (UDP)", seen[0], seen[1])
	}
	return seen[0]
}

// closed is what a table says where nothing comes through.
const closed = "–"

func (st *stage) called(address string) string {
	a, err := netip.ParseAddr(address)
	if name := st.names[a]; err == nil && name != "" {
		return name
	}
	return address
}

// table renders the results, with a row for each probe and a column for each IP version. Rows
// that equal those of the defaults are left out.
func (st *stage) table(results, defaults []string) string {
	var rows strings.Builder
	half := len(results) / 2
	for i, p := range st.probes[:half] {
		if defaults == nil || results[i] != defaults[i] || results[half+i] != defaults[half+i] {
			fmt.Fprintf(&rows, "| %s | %s | %s | %s |\n", p.from, p.to, results[i], results[half+i])
		}
	}
	if rows.Len() == 0 {
		return "The same as the default.\n"
	}
	return "| from | to | IPv4 | IPv6 |\n|---|---|---|---|\n" + rows.String()
}

const (
	reachability = "testdata/reachability.md"
	tablesBegin  = "<!-- What follows is written by TestReachability with -update. -->\n"
)

// documented returns the page's cells for a scene, in the order of the probes: those of the first
// scene, overridden by the scene's own rows.
func documented(page, title string) []string {
	var ways, v4, v6 []string
	for _, heading := range []string{scenes()[0].title, title} {
		_, section, _ := strings.Cut(page, "\n## "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		for line := range strings.Lines(section) {
			cells := strings.Split(strings.TrimSpace(line), "|")
			if len(cells) != 6 || strings.HasPrefix(line, "| from") || strings.HasPrefix(line, "|-") {
				continue
			}
			i := slices.Index(ways, cells[1]+cells[2])
			if i < 0 {
				i, ways, v4, v6 = len(ways), append(ways, cells[1]+cells[2]), append(v4, ""), append(v6, "")
			}
			v4[i], v6[i] = strings.TrimSpace(cells[3]), strings.TrimSpace(cells[4])
		}
	}
	return append(v4, v6...)
}

// TestReachability tries every way to a container and out of it with packets, and wants
// what testdata/reachability.md says, with each firewall backend.
func TestReachability(t *testing.T) {
	kerneltest.RequireRoot(t)
	page, err := os.ReadFile(reachability)
	if err != nil {
		t.Fatal(err)
	}
	head, _, _ := strings.Cut(string(page), tablesBegin)
	var fresh strings.Builder
	var defaults []string
	for turn, s := range scenes() {
		want := documented(string(page), s.title)
		if *updateDocs {
			want = nil
		}
		for k, b := range backends() {
			if (turn+k)%kerneltest.Count(2, 1) != 0 { // the short form tries one of nftables and one of iptables
				continue
			}
			st, c := s.set(t, b)
			got := st.play(want)
			fixture.Empty(t, c)
			if want == nil {
				want = got
				fmt.Fprintf(&fresh, "\n## %s\n\n%s", s.title, st.table(got, defaults))
				if turn == 0 {
					defaults = got
				}
			}
			if len(want) != len(got) {
				t.Fatalf("%s: %d cells, want %d", s.title, len(got), len(want))
			}
			for i, p := range st.probes {
				if got[i] != want[i] {
					t.Errorf("%s: %+v: from %s to %s (%s): %s, want %s", s.title, b, p.from, p.to, p.address, got[i], want[i])
				}
			}
		}
	}
	if *updateDocs {
		if err := os.WriteFile(reachability, []byte(head+tablesBegin+fresh.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if t.Failed() {
		t.Logf("if the tables of %s shall change: go test -run TestReachability -update ./test/bridge", reachability)
	}
}

// backend is a way in which packets can be filtered.
type backend struct {
	name string
	// bridged: the rules for IP see what bridges pass on too (br_netfilter).
	bridged bool
	// fullPath disables the fast path, and flowCache extends it to the uplink.
	fullPath, flowCache bool
}

func backends() []backend {
	var out []backend
	for _, fullPath := range []bool{false, true}[:kerneltest.Count(1, 2)] {
		out = append(out, backend{config.FirewallNFTables, false, fullPath, false}, backend{config.FirewallNFTables, true, fullPath, false},
			backend{config.FirewallIPTablesNFT, false, fullPath, false}, backend{config.FirewallIPTablesLegacy, true, fullPath, false})
	}
	if kerneltest.Count(0, 1) == 1 {
		out = append(out, backend{config.FirewallNFTables, true, false, true}, backend{config.FirewallIPTablesNFT, false, false, true})
	}
	return out
}

// prepare makes the host one where the back end works so.
func (b backend) prepare(t *testing.T, l *fixture.LAN) {
	t.Helper()
	value := "0"
	if b.bridged {
		value = "1"
	}
	for _, key := range []string{"bridge-nf-call-iptables", "bridge-nf-call-ip6tables"} {
		err := kerneltest.Do(l.Host, func() error { return os.WriteFile("/proc/sys/net/bridge/"+key, []byte(value), 0o644) })
		// Without the module it is off.
		if err != nil && (b.bridged || !errors.Is(err, os.ErrNotExist)) {
			t.Fatalf("%v: is the module br_netfilter loaded?", err)
		}
	}
}
