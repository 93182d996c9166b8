package flowcache

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/google/nftables"

	_ "github.com/docker/libnetwork/encryption"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

// The machines. The first is the one under test; the second gives its overlay networks another end.
const (
	first = iota
	second
	outside
)

const uplink = "phys0"

// lab is two hosts and a machine outside, on one dual-stack LAN.
type lab struct {
	*testing.T
	hub      string
	machines [3]string
	configs  [2]engine.Config
	engines  [2]*engine.Engine
	networks map[string]*engine.Network
	// paths holds the ways to a server's port 80, by name.
	paths map[string]path
}

// path leads from one namespace to another, by an IPv4 and an IPv6 address.
type path struct {
	client, server string
	to             []netip.AddrPort
}

// setup describes a lab.
type setup struct {
	// hosts is 1 or 2. Only a second host brings overlay networks.
	hosts int
	// byDefault leaves the setting off.
	byDefault bool
	// wire connects the first host to the hub, instead of a veth pair.
	wire func(l *lab)
	// script runs on each host before its engine starts.
	script string
}

// watching counts what the firewall sees of TCP and VXLAN, and drops what conntrack finds invalid, as firewalld does.
const watching = `nft 'table inet watch {
	counter seen {}
	chain count { meta l4proto tcp counter name seen; udp dport 4788 counter name seen; }
	chain in { type filter hook prerouting priority -400; jump count; }
	chain out { type filter hook output priority -400; jump count; }
	chain forward { type filter hook forward priority -10; ct state invalid drop; }
}'`

// shared is a store that outlives each engine.
type shared struct{ engine.Store }

func (shared) Close() error { return nil }

func lanAddress(machine, family int) netip.Addr {
	return netip.MustParseAddr(fmt.Sprint([]string{"192.0.2.", "2001:db8::"}[family], machine+1))
}

func onLAN(machine int, port uint16) []netip.AddrPort {
	return withPort([]netip.Addr{lanAddress(machine, 0), lanAddress(machine, 1)}, port)
}

func withPort(addresses []netip.Addr, port uint16) (out []netip.AddrPort) {
	for _, a := range addresses {
		out = append(out, netip.AddrPortFrom(a, port))
	}
	return out
}

// newLab has the paths "port" and "outbound" of the first host.
func newLab(t *testing.T, s setup) *lab {
	t.Helper()
	kerneltest.RequireRoot(t)
	l := &lab{T: t, hub: kerneltest.NewNamespace(t), networks: make(map[string]*engine.Network), paths: make(map[string]path)}
	l.sh(l.hub, "sysctl -qew net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0; ip link add hub up type bridge")
	for i := range l.machines {
		l.machines[i] = kerneltest.NewNamespace(t)
		if i == first && s.wire != nil {
			s.wire(l)
		} else {
			l.sh(l.hub, "ip link add port%d master hub up type veth peer name %s netns %s", i, uplink, l.machines[i])
		}
		l.on(i, "ip link set lo up; ip link set %s up; ip addr add %s/24 dev %[1]s; ip addr add %[3]s/64 dev %[1]s nodad", uplink, lanAddress(i, 0), lanAddress(i, 1))
	}
	store := shared{memory.New()}
	for i := range s.hosts {
		l.on(i, "ip route add default via %s; ip route add default via %s", lanAddress(outside, 0), lanAddress(outside, 1))
		fixture.Run(t, l.machines[i], "sh", "-ec", watching)
		fixture.Run(t, l.machines[i], "sh", "-ec", s.script)
		l.configs[i] = engine.Config{
			DataDir: t.TempDir(), ExecRoot: fixture.RunFolder(t), HostNamespace: l.machines[i], FlowCache: !s.byDefault,
			Log: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError})),
		}
		if s.hosts > 1 {
			l.configs[i].Shared, l.configs[i].Address = store, lanAddress(i, 0)
		}
		l.open(i)
		t.Cleanup(func() { l.engines[i].Close() })
	}
	l.networks["local"] = fixture.Must[*engine.Network](t)(l.engines[first].EnsureNetwork(t.Context(), "local", engine.WithIPv6()))
	l.publish("port", 81)
	l.paths["outbound"] = path{l.start(first, "outbound", "local").Namespace(), l.machines[outside], onLAN(outside, 80)}
	return l
}

func (l *lab) open(host int) {
	l.Helper()
	l.engines[host] = fixture.Must[*engine.Engine](l)(engine.Open(l.Context(), l.configs[host]))
}

// restart closes the first host's engine, and opens it with a changed configuration.
func (l *lab) restart(change func(*engine.Config)) {
	l.engines[first].Close()
	change(&l.configs[first])
	l.open(first)
}

func (l *lab) sh(namespace, format string, arguments ...any) string {
	l.Helper()
	return fixture.Run(l, namespace, "sh", "-ec", fmt.Sprintf(format, arguments...))
}

func (l *lab) on(machine int, format string, arguments ...any) string {
	l.Helper()
	return l.sh(l.machines[machine], format, arguments...)
}

func (l *lab) add(host int, name string, options ...engine.ContainerOption) *engine.Container {
	l.Helper()
	c := fixture.Must[*engine.Container](l)(l.engines[host].AddContainer(l.Context(), name, options...))
	namespace := c.Namespace()
	l.Cleanup(func() { _ = syscall.Unmount(namespace, syscall.MNT_DETACH) }) // unless the test has removed the container
	return c
}

func (l *lab) start(host int, name, network string, options ...engine.EndpointOption) *engine.Container {
	l.Helper()
	return l.add(host, name, engine.WithNetwork(l.networks[network], append(options, engine.WithEndpointLabel("app", name))...))
}

// publish adds a path from outside to a new container of the first host.
func (l *lab) publish(name string, port uint16, options ...engine.EndpointOption) {
	l.Helper()
	c := l.add(first, name, engine.WithNetwork(l.networks["local"], append(options, engine.WithEndpointLabel("app", name))...), engine.Publish(fmt.Sprint(port, ":80")))
	l.paths[name] = path{l.machines[outside], c.Namespace(), onLAN(first, port)}
}

// overlay adds the network "plain" or "encrypted", with a backend on the first host. It adds the paths NAME from a
// container of the second host, NAME-vip likewise, NAME-mesh from outside through the second host, and NAME-returning from the
// first host through the second.
func (l *lab) overlay(name string) {
	l.Helper()
	encrypted, port := name == "encrypted", uint16(82)
	if encrypted {
		kerneltest.NeedWireGuard(l.T)
		port++
	}
	l.networks[name] = fixture.Must[*engine.Network](l)(l.engines[first].EnsureNetwork(l.Context(), name,
		engine.WithDriver("overlay"), engine.WithIPv6(), engine.WithOption("encrypted", strconv.FormatBool(encrypted))))
	fixture.Eventually(l.T, "the network on both hosts", func() bool { _, err := l.engines[second].Network(name); return err == nil })
	backend := l.start(first, name+"-backend", name, engine.WithService("web"), engine.PublishService(fmt.Sprint(port, ":80")))
	client := l.start(second, name+"-client", name)
	l.paths[name] = path{client.Namespace(), backend.Namespace(), withPort(backend.Addresses(), 80)}
	l.paths[name+"-mesh"] = path{l.machines[outside], backend.Namespace(), onLAN(second, port)}
	l.paths[name+"-returning"] = path{l.machines[first], backend.Namespace(), onLAN(second, port)}
	var vips []netip.Addr
	fixture.Eventually(l.T, "the service's VIPs", func() bool {
		found, _ := l.engines[second].Resolve(l.sandbox(second, name+"-client").ID, "web")
		vips = found.Addresses
		return len(vips) == 2
	})
	l.paths[name+"-vip"] = path{client.Namespace(), backend.Namespace(), withPort(vips, 80)}
}

func (l *lab) sandbox(host int, container string) *cnm.Sandbox {
	l.Helper()
	for _, sb := range l.engines[host].View().Sandboxes() {
		if sb.ContainerID == container {
			return sb
		}
	}
	l.Fatalf("there is no container %s", container)
	return nil
}

// label sets a container's label, as its runtime may after the start.
func (l *lab) label(host int, container, key, value string) {
	l.Helper()
	fixture.OK(l, l.engines[host].EditContainer(context.Background(), l.sandbox(host, container), func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
		sb.Runtime.Labels = map[string]string{key: value}
	}))
}

// number returns the first group of a pattern in a command's output.
func (l *lab) number(namespace, pattern, command string) int {
	l.Helper()
	out := fixture.Run(l, namespace, "sh", "-ec", command)
	found := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if found == nil {
		l.Fatalf("%s prints no %s:\n%s", command, pattern, out)
	}
	return fixture.Must[int](l)(strconv.Atoi(found[1]))
}

// seen returns how many packets the firewalls of both hosts have counted.
func (l *lab) seen() (sum int) {
	l.Helper()
	for i, e := range l.engines {
		if e == nil {
			continue
		}
		fixture.OK(l, kerneltest.Do(l.machines[i], func() error {
			counter, err := new(nftables.Conn).GetObject(&nftables.CounterObj{Table: &nftables.Table{Name: "watch", Family: nftables.TableFamilyINet}, Name: "seen"})
			if err == nil {
				sum += int(counter.(*nftables.CounterObj).Packets)
			}
			return err
		}))
	}
	return sum
}

func (l *lab) sysctls() string {
	return strings.Join(strings.Fields(l.on(first, "sysctl -n net.netfilter.nf_conntrack_tcp_be_liberal net.netfilter.nf_conntrack_tcp_ignore_invalid_rst")), " ")
}
