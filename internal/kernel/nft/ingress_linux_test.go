package nft_test

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// mesh is hosts that hand packets over to each other, as strict as hosts come, and a client beside them. The first host has
// no member of the service, and each other one has one.
type mesh struct {
	// sizes are the numbers of slots that ingress gives its ports in turn; nil for the smallest.
	sizes  []int
	hosts  []*scratch
	client string
}

const ingressMask = 0xff000000

func newMesh(t testing.TB, hosts int) *mesh {
	m := &mesh{client: kerneltest.NewNamespace(t)}
	lan := newScratch(t, nft.Options{})
	lan.run("ip", "link", "add", "lan", "type", "bridge")
	lan.run("sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=0", "net.bridge.bridge-nf-call-ip6tables=0") // a switch has no packet filter
	lan.run("ip", "link", "set", "lan", "up")
	plug := func(namespace string, number int) {
		port := fmt.Sprint("port", number)
		lan.run("ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", namespace)
		lan.run("ip", "link", "set", port, "master", "lan", "up")
		in := func(arguments ...string) {
			lan.run("nsenter", append([]string{"--net=" + namespace, "ip"}, arguments...)...)
		}
		in("address", "add", fmt.Sprintf("192.0.2.%d/24", number), "dev", "eth0")
		in("address", "add", fmt.Sprintf("2001:db8::%d/64", number), "dev", "eth0", "nodad")
		in("link", "set", "lo", "up")
		in("link", "set", "eth0", "up")
	}
	plug(m.client, 50)
	for i := range hosts {
		s := newScratch(t, nft.Options{})
		m.hosts = append(m.hosts, s)
		plug(s.namespace, i+1)
		m.connect(t, i, hosts)
		if i > 0 {
			m.member(t, s, fmt.Sprint("member", i+1))
		}
	}
	return m
}

func meshMAC(host int) netstate.MAC { return netstate.MAC{2, 0x42, 0, 0, 0, byte(host + 1)} }

func meshAddress(host int) (four, six string) {
	return fmt.Sprint("247.88.0.", host+1), fmt.Sprint("fd48:abaf:7438::", host+1)
}

// connect makes a host's tunnel, and the ways to the others.
func (m *mesh) connect(t testing.TB, host, hosts int) {
	s := m.hosts[host]
	lines := []string{
		"sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv4.conf.all.rp_filter=1",
		fmt.Sprintf("ip link add mesh address %s mtu 1500 type vxlan id 9 dstport 4788 local 192.0.2.%d nolearning", meshMAC(host), host+1),
		"ip link set mesh up",
		"ip route add 247.88.0.0/24 dev mesh",
		"ip route add fd48:abaf:7438::/64 dev mesh",
	}
	for other := range hosts {
		if other == host {
			continue
		}
		four, six := meshAddress(other)
		lines = append(lines, fmt.Sprintf("bridge fdb append %s dev mesh dst 192.0.2.%d self", meshMAC(other), other+1))
		for address, length := range map[string]string{four: "/32", six: "/128"} {
			lines = append(lines, fmt.Sprintf("ip neighbour add %s lladdr %s dev mesh nud permanent", address, meshMAC(other)),
				fmt.Sprintf("ip route add %s%s via %s dev mesh", address, length, address))
		}
	}
	s.run("sh", "-ec", strings.Join(lines, "\n"))
	// As the guard tables do.
	s.run("nft", `table inet tunnels {
		chain in { type filter hook prerouting priority raw; udp dport 4788 notrack accept; }
		chain out { type filter hook output priority raw; udp dport 4788 notrack accept; }
	}`)
}

// member makes a container on a bridge of the host, with a server at port 80, and one at 81 that takes whatever it gets.
func (m *mesh) member(t testing.TB, s *scratch, name string) {
	container := kerneltest.NewNamespace(t)
	s.run("sh", "-ec", strings.ReplaceAll(`
		ip link add br-1 type bridge
		ip address add 172.18.0.1/24 dev br-1
		ip address add fd00:18::1/64 dev br-1 nodad
		ip link set br-1 up
		ip link add port type veth peer name eth0 netns NS
		ip link set port master br-1 up
		nsenter --net=NS ip address add 172.18.0.2/24 dev eth0
		nsenter --net=NS ip address add fd00:18::2/64 dev eth0 nodad
		nsenter --net=NS ip link set lo up
		nsenter --net=NS ip link set eth0 up
		nsenter --net=NS ip route add default via 172.18.0.1
		nsenter --net=NS ip route add default via fd00:18::1`, "NS", container))
	kerneltest.Serve(t, container, name, 80)
	var listener net.Listener
	if err := kerneltest.Do(container, func() (err error) { listener, err = net.Listen("tcp", ":81"); return err }); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				_, _ = io.Copy(io.Discard, conn) // until the client has enough
				_ = conn.Close()
			}()
		}
	}()
}

// ingress returns what a host is to do with ports 8080 and 8081, which the members take by turns.
func (m *mesh) ingress(host int) *netstate.Ingress {
	out := &netstate.Ingress{Links: []string{"mesh"}, MTU: 1450, Mask: ingressMask}
	number := func(other int) int { return other + 1 }
	for other := range m.hosts {
		if other == host {
			continue
		}
		four, six := meshAddress(other)
		out.Hosts = append(out.Hosts, netstate.IngressHost{Number: number(other), MAC: meshMAC(other), IPv4: netip.MustParseAddr(four), IPv6: netip.MustParseAddr(six)})
	}
	slots := func(target string) (all []netstate.IngressSlot) {
		size := netstate.IngressSlots
		if m.sizes != nil { // ports and families differ in their sizes
			size, m.sizes = m.sizes[0], append(m.sizes[1:], m.sizes[0])
		}
		for i := range size {
			slot, taker := netstate.IngressSlot{}, 1+i%(len(m.hosts)-1)
			if taker != host {
				slot.Host = number(taker)
			}
			if host > 0 {
				slot.Target = netip.MustParseAddrPort(target)
			}
			all = append(all, slot)
		}
		return all
	}
	for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP} {
		out.Ports = append(out.Ports, netstate.IngressPort{Protocol: protocol, Port: 8080, IPv4: slots("172.18.0.2:80"), IPv6: slots("[fd00:18::2]:80")})
	}
	out.Ports = append(out.Ports, netstate.IngressPort{Protocol: netstate.TCP, Port: 8081, IPv4: slots("172.18.0.2:81"), IPv6: slots("[fd00:18::2]:81")})
	return out
}

func (m *mesh) apply(t testing.TB, host int, ingress *nft.Ingress, want *netstate.Ingress) {
	t.Helper()
	err := kerneltest.Do(m.hosts[host].namespace, func() error {
		_, done, err := ingress.Apply(want, true)
		if err == nil {
			err = done()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestIngress asks each host for the service, those too that have no member: members see the client.
func TestIngress(t *testing.T) {
	m := newMesh(t, 3)
	m.sizes = netstate.IngressSizes()
	for i, s := range m.hosts {
		s.run("nft", `table inet others { chain marks { type filter hook prerouting priority -170; ct mark set ct mark | 0x7; }; }`)
		m.apply(t, i, &nft.Ingress{Table: "libnetwork-ingress"}, m.ingress(i))
	}
	m.hosts[0].run("nft", "list", "ruleset") // it ends with an error where it cannot show a rule
	for i := range m.hosts {
		for _, host := range []string{fmt.Sprint("192.0.2.", i+1), fmt.Sprintf("2001:db8::%d", i+1)} {
			for _, protocol := range []string{"tcp", "udp"} {
				seen := make(map[string]int)
				for range 30 {
					answer, err := kerneltest.Ask(m.client, protocol, netip.AddrPortFrom(netip.MustParseAddr(host), 8080).String(), kerneltest.Limit)
					if err != nil {
						t.Fatalf("%s %s: %v", protocol, host, err)
					}
					seen[answer]++
				}
				client := strings.TrimRight(host, "0123456789") + "50"
				if len(seen) != 2 || seen["member2 "+client] == 0 || seen["member3 "+client] == 0 {
					t.Errorf("%s %s: the answers are %v", protocol, host, seen)
				}
			}
		}
		if marks := m.hosts[i].run("conntrack", "-L", "--mark", "0/7"); strings.Contains(marks, "dport=8080") {
			t.Errorf("another program's bits of marks are gone:\n%s", marks)
		}
	}
}

// With session affinity, a client address must reach the same backend through every host, for each kind of port. Ports
// without affinity must not be affected.
func TestIngressAffinity(t *testing.T) {
	m := newMesh(t, 3)
	for i, s := range m.hosts {
		want := m.ingress(i)
		single := want.Ports[0]
		single.Port, single.Affinity = 9000, true
		ranged, floating := single, single
		ranged.Port, ranged.PortEnd = 9010, 9011
		want.Ports = append(want.Ports, single, ranged)
		for holder := range m.hosts {
			floating.Port, floating.Floating = 9020, netip.AddrFrom4([4]byte{192, 0, 2, byte(holder + 1)})
			want.Ports = append(want.Ports, floating)
		}
		m.apply(t, i, &nft.Ingress{Table: "libnetwork-ingress"}, want)
		s.run("nft", "list", "ruleset") // it ends with an error where it cannot show a rule
	}
	backends := func(prefix string, ports ...uint16) (seen []string) {
		for i := range 6 * len(m.hosts) * len(ports) {
			to := netip.AddrPortFrom(netip.MustParseAddr(fmt.Sprint(prefix, 1+i%len(m.hosts))), ports[i/len(m.hosts)%len(ports)])
			answer, err := kerneltest.Ask(m.client, "tcp", to.String(), kerneltest.Limit)
			if err != nil {
				t.Fatalf("%s: %v", to, err)
			}
			seen = append(seen, strings.Fields(answer)[0])
		}
		slices.Sort(seen)
		return slices.Compact(seen)
	}
	if got := backends("2001:db8::", 9000, 9010); len(got) != 1 {
		t.Errorf("an IPv6 client meets %v", got)
	}
	if got := backends("192.0.2.", 8080, 8080); len(got) != 2 {
		t.Errorf("without affinity, a client meets %v", got)
	}
	used := make(map[string]bool)
	for client := 60; client < 68; client++ {
		m.hosts[0].run("nsenter", "--net="+m.client, "sh", "-ec", fmt.Sprintf("ip -4 address flush dev eth0; ip address add 192.0.2.%d/24 dev eth0", client))
		got := backends("192.0.2.", 9000, 9010, 9020)
		used[got[0]] = true
		if len(got) != 1 {
			t.Errorf("client %d meets %v", client, got)
		}
	}
	if len(used) != 2 {
		t.Errorf("all clients meet %v", used)
	}
}

// BenchmarkIngress asks a member of a service on one connection: by the host that the member is on, and by one that has none. The
// tenth part that is fastest says most on a machine that does other things, too.
func BenchmarkIngress(b *testing.B) {
	m := newMesh(b, 2)
	for i := range m.hosts {
		m.apply(b, i, &nft.Ingress{Table: "libnetwork-ingress"}, m.ingress(i))
	}
	for _, way := range ways {
		b.Run(way.name, func(b *testing.B) {
			var took []time.Duration
			err := kerneltest.Do(m.client, func() error {
				conn, err := net.Dial("udp", way.host+":8080")
				if err != nil {
					return err
				}
				defer conn.Close() //nolint:errcheck // nothing to lose
				buffer := make([]byte, 64)
				for b.Loop() {
					start := time.Now()
					if _, err := conn.Write(buffer[:1]); err != nil {
						return err
					}
					if _, err := conn.Read(buffer); err != nil {
						return err
					}
					took = append(took, time.Since(start))
				}
				return nil
			})
			if err != nil {
				b.Fatal(err)
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/10].Nanoseconds()), "p10-ns")
		})
	}
}

// ways lead to the member of the second host.
var ways = []struct{ name, host string }{{"by its host", "192.0.2.2"}, {"handed over", "192.0.2.1"}}

// BenchmarkIngressBytes sends to a member by the same ways. On one processor (taskset -c 1), that says what a byte costs all of them.
func BenchmarkIngressBytes(b *testing.B) {
	m := newMesh(b, 2)
	for i := range m.hosts {
		m.apply(b, i, &nft.Ingress{Table: "libnetwork-ingress"}, m.ingress(i))
	}
	for _, way := range ways {
		b.Run(way.name, func(b *testing.B) {
			buffer := make([]byte, 256<<10)
			b.SetBytes(int64(len(buffer)))
			err := kerneltest.Do(m.client, func() error {
				conn, err := net.Dial("tcp", way.host+":8081")
				if err != nil {
					return err
				}
				defer conn.Close() //nolint:errcheck // nothing to lose
				for b.Loop() {
					if _, err := conn.Write(buffer); err != nil {
						return err
					}
				}
				return nil
			})
			if err != nil {
				b.Fatal(err)
			}
		})
	}
}
