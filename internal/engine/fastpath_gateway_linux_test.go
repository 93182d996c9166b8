package engine_test

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// gatewayLab is a fastLab on a LAN. Its container "web" publishes the ports 7000 to 7009.
type gatewayLab struct {
	*fastLab
	*kerneltest.Lan
	// last is the port that was last used.
	last uint16
}

const watchingGateway = `table bridge gateway {
		chain up { type filter hook prerouting priority -250; meta l4proto { tcp, udp } counter; }
		chain down { type filter hook output priority -250; meta l4proto { tcp, udp } counter; }; }
	table inet gateway {
		set ports { type inet_service; flags dynamic; }
		chain input { type filter hook input priority 100; meta l4proto { tcp, udp } add @ports { th dport }; }
		chain tracked { type filter hook postrouting priority 0; ct state established counter; }; }`

func newGatewayLab(t *testing.T, options ...engine.NetworkOption) *gatewayLab {
	t.Helper()
	kerneltest.RequireRoot(t)
	lan := kerneltest.NewLan(t)
	l := &gatewayLab{newFastLabOn(t, lan.Host, options...), lan, 6999}
	l.run(lan.Host, "nft", watchingGateway)
	l.all["web"] = fixture.Must[*engine.Container](t)(l.AddContainer(t.Context(), "web",
		engine.WithNetwork(l.network, engine.WithEndpointLabel("app", "web")), engine.Publish("7000-7009:7000-7009", "7000-7009:7000-7009/udp")))
	return l
}

func hostAddresses() []netip.Addr {
	return []netip.Addr{netip.MustParseAddr(kerneltest.HostIPv4), netip.MustParseAddr(kerneltest.HostIPv6)}
}

// published connects to a published port of "web", in both families.
func (l *gatewayLab) published(client string) (tcp, udp []net.Conn) {
	l.last++
	return l.connectBetween(client, hostAddresses(), l.all["web"].Namespace(), l.all["web"].Addresses(), l.last)
}

// outbound connects "web" to the host's neighbour.
func (l *gatewayLab) outbound() (tcp, udp []net.Conn) {
	l.last++
	neighbor := []netip.Addr{netip.MustParseAddr(kerneltest.NeighborIPv4), netip.MustParseAddr(kerneltest.NeighborIPv6)}
	return l.connectBetween(l.all["web"].Namespace(), neighbor, l.Neighbor, neighbor, l.last)
}

// counters returns three counts: the frames that the bridge received from its ports, the frames that it received from the
// host, and the packets that passed conntrack.
func (l *gatewayLab) counters() (out [3]int) {
	text := l.run(l.Host, "nft", "list table bridge gateway") + l.run(l.Host, "nft", "list table inet gateway")
	for i, found := range regexp.MustCompile(`packets (\d+)`).FindAllStringSubmatch(text, -1) {
		out[i] = fixture.Must[int](l.T)(strconv.Atoi(found[1]))
	}
	return out
}

// wantSkips checks whether the connections' packets bypass the bridge towards the host (up) and from it (down). They must never bypass
// conntrack.
func (l *gatewayLab) wantSkips(when string, up, down bool, conns ...net.Conn) {
	l.Helper()
	const trips = 100
	for _, conn := range conns {
		what := fmt.Sprintf("%s: %d %s trips to %s", when, trips, conn.LocalAddr().Network(), conn.RemoteAddr())
		before := l.counters()
		for range trips {
			if err := echo(conn, kerneltest.Limit); err != nil {
				l.Fatalf("%s: %v", what, err)
			}
		}
		after := l.counters()
		for i, skips := range []bool{up, down} {
			if n := after[i] - before[i]; (skips && n > trips/4) || (!skips && n < trips) {
				l.Errorf("%s: the bridge saw %d frames %s the host; want the fast path: %t", what, n, []string{"to", "from"}[i], skips)
			}
		}
		if n := after[2] - before[2]; n < 2*trips-1 {
			l.Errorf("%s: conntrack saw %d packets", what, n)
		}
	}
}

func (l *gatewayLab) wantAllFast(when string) []net.Conn {
	l.Helper()
	inTCP, inUDP := l.published(l.Neighbor)
	outTCP, outUDP := l.outbound()
	all := slices.Concat(inTCP, inUDP, outTCP, outUDP)
	l.wantSkips(when, true, true, all...)
	if found := l.differences(true); found != "[]" {
		l.Errorf("%s: a repair finds %s", when, found)
	}
	return all
}

func TestGatewayPathSwitchesWithoutLoss(t *testing.T) {
	l := newGatewayLab(t, engine.WithOption("com.docker.network.bridge.name", "named0"))
	all := l.wantAllFast("at first")
	for _, full := range []bool{true, false} {
		l.restart(full)
		l.wantSkips(fmt.Sprint("disabled: ", full), !full, !full, all...)
	}
	for _, full := range []bool{true, false} {
		l.label("web", cnm.LabelFullPath, fmt.Sprint(full))
		l.wantSkips(fmt.Sprint("labelled: ", full), !full, !full, all...)
	}
}

// The fast path must also work on a network whose ports are isolated from each other, as on the gateway network of overlay
// containers.
func TestGatewayPathOfIsolatedPorts(t *testing.T) {
	l := newGatewayLab(t, engine.WithOption("com.docker.network.bridge.enable_icc", "false"))
	l.wantAllFast("without ICC")
	_, bridge := l.port("a")
	gateway := kerneltest.NewTap(t, l.Host, bridge)
	a, b := kerneltest.NewTap(t, l.all["a"].Namespace(), "eth0"), kerneltest.NewTap(t, l.all["b"].Namespace(), "eth0")
	for family, own := range l.all["a"].Addresses() {
		other := l.all["b"].Addresses()[family]
		fixture.OK(t, kerneltest.Ping(l.Host, other))
		segment := kerneltest.Segment(netip.AddrPortFrom(own, 4000), netip.AddrPortFrom(other, 80), 1, 1, flagACK, "between isolated ports")
		a.Send(kerneltest.Frame(b.MAC, a.MAC, segment), kerneltest.Frame(gateway.MAC, a.MAC, segment))
		fixture.OK(t, kerneltest.Ping(l.Host, other))
	}
	if b.Saw("between isolated ports") {
		t.Error("a segment has reached another container")
	}
}

// With br_netfilter, the first packet of a hairpin connection is bridged, and its later packets are routed.
func TestGatewayPathWithHairpinNAT(t *testing.T) {
	l := newGatewayLab(t)
	for _, filtered := range []int{1, 0} {
		l.host("sysctl -qew net.bridge.bridge-nf-call-iptables=%d net.bridge.bridge-nf-call-ip6tables=%[1]d", filtered)
		for _, client := range []string{"a", "web"} {
			tcp, udp := l.published(l.all[client].Namespace())
			l.wantSkips(fmt.Sprintf("from %s, br_netfilter %d", client, filtered), true, true, tcp...)
			for _, conn := range slices.Repeat(udp, 3) {
				fixture.OK(t, echo(conn, kerneltest.Limit))
			}
		}
	}
}

func TestGatewayPathObeysPolicies(t *testing.T) {
	l := newGatewayLab(t)
	tcp, udp := l.published(l.Neighbor)
	l.wantSkips("at first", true, true, udp...)
	l.create("web", "app=web", []string{"app=a"})
	for _, conn := range udp {
		if echo(conn, unanswered) == nil {
			t.Errorf("an open UDP flow to %s passes a new policy", conn.RemoteAddr())
		}
	}
	kerneltest.Serve(t, l.all["web"].Namespace(), "web", 7009)
	for _, address := range hostAddresses() {
		if _, err := kerneltest.Ask(l.Neighbor, "tcp", netip.AddrPortFrom(address, 7009).String(), unanswered); err == nil {
			t.Errorf("a new connection to %s passes the policy", address)
		}
	}
	outTCP, outUDP := l.outbound()
	l.wantSkips("under a policy", true, true, slices.Concat(tcp, outTCP)...)
	l.wantSkips("under a policy", false, false, outUDP...)

	fixture.OK(t, l.CreatePolicy(t.Context(), l.network, fixture.Must[engine.Policy](t)(engine.NewEgressPolicy("out", "app=web", "app=a"))))
	l.wantSkips("under an egress policy", false, false, tcp...)
}

func TestGatewayPathObeysTheOperator(t *testing.T) {
	l := newGatewayLab(t)
	tcp, udp := l.outbound()
	outside := kerneltest.NewTap(t, l.Neighbor, "eth0")
	l.run(l.Host, "nft", "add rule inet operator forward udp dport 7000 udp length < 100 numgen inc mod 5 < 3 drop")
	for family, conn := range udp {
		l.wantSkips("beside a rule for each packet", true, true, conn)
		texts := make([]string, 5)
		for i := range texts {
			texts[i] = fmt.Sprint("datagram ", family, i)
			fixture.Must[int](t)(conn.Write([]byte(texts[i])))
		}
		fixture.OK(t, echo(conn, kerneltest.Limit))
		if dropped := slices.DeleteFunc(texts, outside.Saw); len(dropped) != 3 {
			t.Errorf("to %s, a rule that drops three of five dropped %q", conn.RemoteAddr(), dropped)
		}
	}

	_, bridge := l.port("web")
	l.host("tc qdisc add dev %s root pfifo limit 100", bridge)
	kerneltest.Await(l, "the fast path has noticed the bridge's qdisc", func() bool {
		found := fixture.Must[map[string]netstate.FastPath](t)(l.FastPaths(t.Context()))[bridge]
		return !found.Direct && !found.MAC.IsZero()
	})
	l.wantSkips("with a qdisc on the bridge", true, false, tcp...)
}
