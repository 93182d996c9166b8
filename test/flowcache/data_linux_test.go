package flowcache

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// wantIntact sends short and long messages on the paths, over IPv4 and IPv6. No checksum may fail: TCP would hide that
// by sending the segment again, perhaps as a probe.
func (l *lab) wantIntact(cached bool, names ...string) {
	l.Helper()
	ends := make(map[string]string)
	for _, name := range names {
		for family := range 2 {
			p := l.dial(name, family)
			if cached {
				l.wantCached(p)
			}
			l.exchange(p, 20, 901)
			l.exchange(p, 1, 1<<18)
			l.exchange(p, 20, 1)
			p.close()
		}
		ends[l.paths[name].client], ends[l.paths[name].server] = name, name
	}
	for namespace, name := range ends {
		if counters := l.sh(namespace, "nstat -as TcpInCsumErrors UdpInCsumErrors Udp6InCsumErrors IpExtInCsumErrors IpInHdrErrors"); strings.Contains(counters, "Errors") {
			l.Fatalf("%s: %s", name, counters)
		}
	}
}

// A veth never checks what its peer has left to offload, so each side's checksums are proven by switching that off.
func TestDataIsIntact(t *testing.T) {
	l := newLab(t, setup{hosts: 2})
	l.overlay("plain")
	l.overlay("encrypted")
	all := []string{"port", "outbound", "plain", "plain-vip", "plain-mesh", "encrypted", "encrypted-mesh"}
	l.wantIntact(true, all...)
	for _, host := range l.machines[:outside] {
		l.offload(host, false)
	}
	l.wantIntact(true, all...)
	for _, name := range all {
		l.offload(l.paths[name].client, false)
		l.offload(l.paths[name].server, false)
	}
	l.wantIntact(true, all...)
	for family := range 2 {
		for _, name := range []string{"plain", "encrypted"} {
			p := l.dialUDP(name, family)
			l.wantCached(p)
			l.exchange(p, 5, 5000) // in fragments
		}
	}
}

// The first host's uplink is an emulated card. On a kernel without the cache, the setting must do no harm.
func TestDataIsIntactThroughCards(t *testing.T) {
	kerneltest.NeedGuest(t)
	for _, driver := range []string{"virtio_net", "e1000"} {
		t.Run(driver, func(t *testing.T) {
			l := newLab(t, setup{hosts: 2, wire: func(l *lab) { l.plugCards(driver) }})
			l.overlay("plain")
			l.overlay("encrypted")
			cached := !slices.ContainsFunc([]string{"5.", "6.1."}, func(old string) bool { return strings.HasPrefix(kernel.Release(), old) })
			if reason := l.engines[first].FlowCache().Unavailable; cached != (reason == nil) {
				t.Fatalf("on Linux %s the cache is unavailable: %v", kernel.Release(), reason)
			}
			for _, on := range []bool{true, false} {
				fixture.OK(t, kerneltest.Do(l.machines[first], func() error {
					err := errors.Join(ethtool(uplink, unix.ETHTOOL_STXCSUM, on), ethtool(uplink, unix.ETHTOOL_SGRO, on))
					if driver == "e1000" { // virtio_net cannot switch this
						err = errors.Join(err, ethtool(uplink, unix.ETHTOOL_SRXCSUM, on))
					}
					return err
				}))
				l.wantIntact(cached, "port", "outbound", "plain", "plain-mesh", "encrypted")
			}
		})
	}
}

// plugCards moves the guest's two cards with a driver, which share a wire, to the first host and to the hub.
func (l *lab) plugCards(driver string) {
	l.Helper()
	const guest = "/proc/1/ns/net"
	l.sh(guest, `modprobe %s
		set -- $(for card in /sys/class/net/*/device/driver; do [ "$(basename "$(readlink $card)")" != %[1]s ] || echo $card; done | cut -d/ -f5)
		ip link set "$1" netns %s name %s; ip link set "$2" netns %s name card`, driver, l.machines[first], uplink, l.hub)
	l.sh(l.hub, "ip link set card master hub up")
}

func TestOnlyWireGuardByDefault(t *testing.T) {
	l := newLab(t, setup{hosts: 2, byDefault: true})
	if got := l.sysctls(); got != "0 0" {
		t.Errorf("the sysctls are %s", got)
	}
	l.overlay("plain")
	l.overlay("encrypted")
	l.wantIntact(true, "encrypted", "encrypted-vip")
	for _, name := range []string{"port", "outbound", "plain", "encrypted-mesh"} {
		l.wantFullPath("by default", l.dial(name, 0))
	}
	if count := l.programs(); count != 0 {
		t.Errorf("the uplink has %d programs", count)
	}
}

// What differs from the probe in more than its content is the kernel's.
func TestOtherPacketsTakeTheFullPath(t *testing.T) {
	l := newLab(t, setup{hosts: 1})
	options := []struct{ level, ttl, mtu int }{{unix.IPPROTO_IP, unix.IP_TTL, unix.IP_MTU}, {unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, unix.IPV6_MTU}}
	for family, o := range options {
		p := l.hot("outbound", family)
		l.socketOption(p.client, o.level, o.ttl, 1)
		if pass(p.client, p.server, 11, silence) == nil {
			t.Errorf("%s: a segment with a TTL of 1 passes the host", p.name)
		}

		// Short segments are cached under the smaller MTU, and a long one must still get its ICMP error.
		l.on(first, "ip route add %s dev %s mtu 1300", lanAddress(outside, family), uplink)
		p = l.hot("outbound", family)
		l.on(first, "ip route change %s dev %s mtu 1280", lanAddress(outside, family), uplink)
		l.wantCached(p)
		l.exchange(p, 1, 1<<16)
		if mtu := l.socketOption(p.client, o.level, o.mtu, 0); mtu != 1280 {
			t.Errorf("%s: the sender's path MTU is %d", p.name, mtu)
		}
	}
}

func TestSourcesAreChecked(t *testing.T) {
	l := newLab(t, setup{hosts: 1})
	victim, other := kerneltest.NewTap(t, l.paths["outbound"].client, "eth0"), kerneltest.NewTap(t, l.paths["port"].server, "eth0")
	wire := kerneltest.NewTap(t, l.machines[outside], uplink)
	gateway := fixture.Must[net.HardwareAddr](t)(net.ParseMAC(regexp.MustCompile(`link/ether (\S+)`).FindStringSubmatch(l.on(first, "ip link show type bridge"))[1]))
	const ack = 16
	for family := range 2 {
		p := l.hot("outbound", family)
		from, to := p.client.LocalAddr().(*net.TCPAddr).AddrPort(), p.client.RemoteAddr().(*net.TCPAddr).AddrPort()
		own := fmt.Sprint("own ", family)
		for _, mac := range [][6]byte{victim.MAC, other.MAC} {
			other.Send(kerneltest.Frame([6]byte(gateway), mac, kerneltest.Segment(from, to, 1, 1, ack, "forged")))
		}
		victim.Send(kerneltest.Frame([6]byte(gateway), other.MAC, kerneltest.Segment(from, to, 1, 1, ack, "forged")))
		victim.Send(kerneltest.Frame([6]byte(gateway), victim.MAC, kerneltest.Segment(from, to, 1, 1, ack, own)))
		fixture.Eventually(t, "the true segment", func() bool { return wire.Saw(own) })
		if wire.Saw("forged") {
			t.Errorf("%s: a forged segment has used the connection", p.name)
		}
	}
}

// A flow whose packets had two outer source ports would take two ways through ECMP, and be reordered.
func TestFlowKeepsItsSourcePort(t *testing.T) {
	l := newLab(t, setup{hosts: 2})
	l.overlay("plain")
	l.hot("plain", 0).close()
	l.sh(l.hub, `nft 'table bridge ports { set used { type inet_service; flags dynamic; }
		chain forward { type filter hook forward priority 0; ip saddr %s udp dport 4788 @th,224,16 0x86dd @th,288,8 6 add @used { udp sport }; }; }'`, lanAddress(second, 0))
	l.exchange(l.hot("plain", 1), 1, 1<<16)
	if used := l.sh(l.hub, "nft list set bridge ports used"); !regexp.MustCompile(`elements = \{ \d+ \}`).MatchString(used) {
		t.Errorf("want one port in %s", used)
	}
}

// The uplink's qdisc with its filters, and the container's counters, see every packet, with the firewall's mark.
func TestQueuesAndCountersSeeAllPackets(t *testing.T) {
	l := newLab(t, setup{hosts: 1})
	l.on(first, `tc qdisc add dev %s root handle 1: htb; tc class add dev %[1]s parent 1: classid 1:7 htb rate 1gbit quantum 1500
		tc filter add dev %[1]s parent 1: u32 match mark 7 0xff classid 1:7
		nft 'table inet marking { chain out { type filter hook postrouting priority -150; meta l4proto tcp meta mark set 7; }; }'`, uplink)
	p := l.hot("port", 0)
	read := func() map[string]int {
		return map[string]int{
			"the class for the mark": l.number(l.machines[first], `(\d+) pkt`, "tc -s class show dev "+uplink),
			"the container":          l.number(l.paths["port"].server, `"rx":\{"bytes":\d+,"packets":(\d+)`, "ip -json -stats link show eth0"),
		}
	}
	before := read()
	l.wantCached(p)
	for who, count := range read() {
		if count-before[who] < trips {
			t.Errorf("%s has counted %d packets of %d", who, count-before[who], trips)
		}
	}
}
