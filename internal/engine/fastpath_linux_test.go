package engine_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// fastLab is a host whose operator counts what bridges forward, and drops what conntrack finds invalid, as firewalld does.
type fastLab struct {
	*policies
	config engine.Config
}

const watching = `table bridge operator { chain forward { type filter hook forward priority -250; meta l4proto { tcp, udp } counter; }; }
	table inet operator { chain forward { type filter hook forward priority -10; ct state invalid drop; }; }`

func newFastLab(t *testing.T) *fastLab {
	t.Helper()
	kerneltest.RequireRoot(t)
	return newFastLabOn(t, kerneltest.NewNamespace(t))
}

func newFastLabOn(t *testing.T, host string, options ...engine.NetworkOption) *fastLab {
	t.Helper()
	l := &fastLab{config: engine.Config{DataDir: t.TempDir(), ExecRoot: t.TempDir(), HostNamespace: host}}
	l.policies = newPolicies(t, fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), l.config)), options...)
	t.Cleanup(func() {
		defer l.Close()
		for _, sb := range l.View().Sandboxes() {
			fixture.OK(t, l.DeleteSandbox(context.Background(), sb))
		}
	})
	l.run(l.config.HostNamespace, "nft", watching)
	l.add("a", "a")
	l.add("b", "b")
	return l
}

func (l *fastLab) run(namespace string, command ...string) (out string) {
	l.Helper()
	fixture.OK(l.T, kerneltest.Do(namespace, func() error {
		text, err := exec.Command(command[0], command[1:]...).CombinedOutput()
		out = string(text)
		if err != nil {
			return fmt.Errorf("%q: %w: %s", command, err, text)
		}
		return nil
	}))
	return out
}

func (l *fastLab) restart(disable bool) {
	l.Close()
	l.config.DisableFastPath = disable
	l.Engine = fixture.Must[*engine.Engine](l.T)(engine.Open(l.T.Context(), l.config))
}

func (l *fastLab) bridged() int {
	return fixture.Must[int](l.T)(strconv.Atoi(regexp.MustCompile(`packets (\d+)`).FindStringSubmatch(l.run(l.config.HostNamespace, "nft", "list table bridge operator"))[1]))
}

// connect returns a TCP and a UDP socket of a for each address of b, which echoes.
func (l *fastLab) connect(port uint16) (tcp, udp []net.Conn) {
	b := l.all["b"]
	return l.connectBetween(l.all["a"].Namespace(), b.Addresses(), b.Namespace(), b.Addresses(), port)
}

// connectBetween is like connect, but for any two namespaces. The client dials the targets, which must lead to the server's
// own addresses.
func (l *fastLab) connectBetween(client string, targets []netip.Addr, server string, own []netip.Addr, port uint16) (tcp, udp []net.Conn) {
	for i, address := range own {
		at, target := netip.AddrPortFrom(address, port), netip.AddrPortFrom(targets[i], port)
		var listener *net.TCPListener
		var packets *net.UDPConn
		fixture.OK(l.T, kerneltest.Do(server, func() (err error) {
			if listener, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(at)); err == nil {
				packets, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
			}
			return err
		}))
		fixture.OK(l.T, kerneltest.Do(client, func() error {
			stream, err := net.DialTimeout("tcp", target.String(), kerneltest.Limit)
			if err != nil {
				return err
			}
			flow, err := net.Dial("udp", target.String())
			tcp, udp = append(tcp, stream), append(udp, flow)
			return err
		}))
		accepted := fixture.Must[net.Conn](l.T)(listener.Accept())
		for _, c := range []io.Closer{listener, packets, accepted, tcp[len(tcp)-1], udp[len(udp)-1]} {
			l.Cleanup(func() { _ = c.Close() })
		}
		go func() { _, _ = io.Copy(accepted, struct{ io.Reader }{accepted}) }()
		go func() {
			for buffer := make([]byte, 2000); ; {
				n, from, err := packets.ReadFrom(buffer)
				if err != nil {
					return
				}
				_, _ = packets.WriteTo(buffer[:n], from)
			}
		}()
	}
	return tcp, udp
}

func echo(conn net.Conn, limit time.Duration) error {
	buffer := make([]byte, 1400)
	_ = conn.SetDeadline(time.Now().Add(limit))
	if _, err := conn.Write(buffer); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, buffer)
	return err
}

// wantPath sends more than a TCP window each way, and tells the path by the bridge's counter.
func (l *fastLab) wantPath(when string, fast bool, conns ...net.Conn) {
	l.Helper()
	const trips = 200
	for _, conn := range conns {
		before := l.bridged()
		for range trips {
			if err := echo(conn, kerneltest.Limit); err != nil {
				l.Fatalf("%s: %v", when, err)
			}
		}
		if n := l.bridged() - before; (fast && n > trips/4) || (!fast && n < 2*trips) {
			l.Errorf("%s: the bridge forwarded %d frames of %d %s trips to %s; want the fast path: %t", when, n, trips, conn.LocalAddr().Network(), conn.RemoteAddr(), fast)
		}
	}
}

func (l *fastLab) differences(dryRun bool) string {
	l.Helper()
	return fmt.Sprint(fixture.Must[[]engine.Difference](l.T)(l.Repair(l.T.Context(), engine.RepairOptions{DryRun: dryRun})))
}

func TestFastPathSwitchesWithoutLoss(t *testing.T) {
	l := newFastLab(t)
	tcp, udp := l.connect(7000)
	all := append(tcp, udp...)
	l.wantPath("at first", true, all...)
	l.restart(true)
	if qdiscs := l.run(l.config.HostNamespace, "tc", "qdisc"); strings.Contains(qdiscs, "clsact") {
		t.Errorf("with the fast path disabled:\n%s", qdiscs)
	}
	later, _ := l.connect(7001)
	all = append(all, later...)
	for _, disabled := range []bool{true, false, false, true} {
		l.restart(disabled)
		l.wantPath(fmt.Sprint("disabled: ", disabled), !disabled, all...)
		if found := l.differences(true); found != "[]" {
			t.Errorf("disabled: %t: a repair finds %s", disabled, found)
		}
	}
}

func TestFastPathObeysRules(t *testing.T) {
	l := newFastLab(t)
	tcp, udp := l.connect(7000)
	l.wantPath("at first", true, udp...)
	l.create("b", "app=b", []string{"app=a"}, "80/tcp")
	for _, conn := range udp {
		if echo(conn, unanswered) == nil {
			t.Errorf("an open UDP flow to %s passes a new policy", conn.RemoteAddr())
		}
	}
	l.wantPath("open connections under a new policy", true, tcp...)
	l.want("a", "b", "tcp", 90, false)
	l.want("b", "a", "udp", 90, true)
	fixture.OK(t, l.DeletePolicy(t.Context(), l.network, "b"))
	l.wantPath("without the policy", true, udp...)

	l.run(l.config.HostNamespace, "nft", "add rule bridge operator forward th dport { 90, 7000 } drop")
	l.want("a", "b", "tcp", 90, false)
	l.want("a", "b", "udp", 90, false)
	for _, conn := range udp {
		for end := time.Now().Add(kerneltest.Limit); echo(conn, unanswered) == nil; {
			if time.Now().After(end) {
				t.Fatalf("a busy UDP flow to %s outlives the operator's rule", conn.RemoteAddr())
			}
		}
	}
}

const flagACK = 16

// Segments without SYN need no connection to take the fast path, but they do need the port's own addresses.
func TestFastPathChecksSources(t *testing.T) {
	l := newFastLab(t)
	l.add("c", "c")
	a, b, c := kerneltest.NewTap(t, l.all["a"].Namespace(), "eth0"), kerneltest.NewTap(t, l.all["b"].Namespace(), "eth0"), kerneltest.NewTap(t, l.all["c"].Namespace(), "eth0")
	for family := range 2 {
		at := func(name string) netip.AddrPort { return netip.AddrPortFrom(l.all[name].Addresses()[family], 7000) }
		own := fmt.Sprint("own source ", family)
		a.Send(kerneltest.Frame(b.MAC, a.MAC, kerneltest.Segment(at("c"), at("b"), 1, 1, flagACK, "forged")))
		a.Send(kerneltest.Frame(b.MAC, c.MAC, kerneltest.Segment(at("a"), at("b"), 1, 1, flagACK, "forged")))
		a.Send(kerneltest.Frame(b.MAC, c.MAC, kerneltest.Segment(at("c"), at("b"), 1, 1, flagACK, "forged")))
		a.Send(kerneltest.Frame(b.MAC, a.MAC, kerneltest.Segment(at("a"), at("b"), 1, 1, flagACK, own)))
		for range kerneltest.Poll(kerneltest.Limit) {
			if b.Saw(own) {
				break
			}
		}
		if !b.Saw(own) || b.Saw("forged") {
			t.Errorf("to %s: the true segment arrived: %t; a forged one: %t", at("b"), b.Saw(own), b.Saw("forged"))
		}
	}
}

func TestFastPathIsRepaired(t *testing.T) {
	l := newFastLab(t)
	host := l.config.HostNamespace
	qdisc := regexp.MustCompile(`dev (veth\S+) .*ingress_block (\d+)`).FindStringSubmatch(l.run(host, "tc", "qdisc"))
	for i, damage := range []string{"qdisc del dev " + qdisc[1] + " clsact", "filter del block " + qdisc[2]} {
		l.run(host, append([]string{"tc"}, strings.Fields(damage)...)...)
		if found := l.differences(true); !strings.Contains(found, "add fast path dev "+qdisc[1]) {
			t.Errorf("after tc %s, a dry run finds %s", damage, found)
		}
		l.differences(false)
		tcp, udp := l.connect(uint16(7000 + i))
		l.wantPath("repaired after tc "+damage, true, append(tcp, udp...)...)
	}
	l.run(host, "tc", "qdisc", "del", "dev", qdisc[1], "clsact")
	l.run(host, "tc", "qdisc", "add", "dev", qdisc[1], "ingress")
	l.differences(false)
	tcp, _ := l.connect(7002)
	l.wantPath("beside another program's qdisc", false, tcp...)
	if found := l.differences(true); found != "[]" || !strings.Contains(l.run(host, "tc", "qdisc"), "qdisc ingress") {
		t.Errorf("another program's qdisc: a repair finds %s, and leaves\n%s", found, l.run(host, "tc", "qdisc"))
	}
}

// The container counts what it receives by the fast path, and a qdisc that the operator adds to its port applies.
func TestFastPathKeepsCountersAndQueues(t *testing.T) {
	l := newFastLab(t)
	tcp, _ := l.connect(7000)
	count := func(namespace, pattern string, command ...string) (sum int) {
		for _, found := range regexp.MustCompile(pattern).FindAllStringSubmatch(l.run(namespace, command...), -1) {
			sum += fixture.Must[int](t)(strconv.Atoi(found[1]))
		}
		return sum
	}
	const sent = 200 * 1400 // by wantPath
	l.wantPath("at first", true, tcp[0])
	if n := count(l.all["b"].Namespace(), `"rx":\{"bytes":(\d+)`, "ip", "-json", "-stats", "link", "show", "eth0"); n < sent {
		t.Errorf("the container has counted %d bytes of %d", n, sent)
	}
	host := l.config.HostNamespace
	for _, port := range regexp.MustCompile(`clsact \S+ dev (veth\S+)`).FindAllStringSubmatch(l.run(host, "tc", "qdisc"), -1) {
		l.run(host, "tc", "qdisc", "add", "dev", port[1], "root", "pfifo", "limit", "100")
	}
	queued := func() int { return count(host, `pfifo .*\n Sent (\d+)`, "tc", "-s", "qdisc") }
	for range kerneltest.Poll(kerneltest.Limit) {
		before := queued()
		fixture.OK(t, echo(tcp[0], kerneltest.Limit))
		if queued()-before >= 2*1400 && l.differences(true) == "[]" {
			break
		}
	}
	before := queued()
	l.wantPath("with queues", true, tcp[0])
	if queued()-before < 2*sent {
		t.Errorf("the operator's queues have seen %d bytes of %d", queued()-before, 2*sent)
	}
}

// An egress policy is not on the allow-list: the container that it selects takes the full path, and no other.
func TestFastPathUnderEgressPolicy(t *testing.T) {
	l := newFastLab(t)
	l.add("c", "c")
	tcp, udp := l.connect(7000)
	all := append(tcp, udp...)
	restrict := func(name string) {
		fixture.OK(t, l.CreatePolicy(t.Context(), l.network, fixture.Must[engine.Policy](t)(engine.NewEgressPolicy(name, "app="+name, "app=b:7000/tcp", "app=b:7000/udp"))))
	}
	restrict("c")
	l.wantPath("beside an egress policy", true, all...)
	restrict("a")
	l.wantPath("under an egress policy", false, all...)
	l.want("a", "b", "tcp", 80, false)
	l.want("a", "c", "udp", 80, false)
	if found := l.differences(true); found != "[]" {
		t.Errorf("a repair finds %s", found)
	}
	fixture.OK(t, l.DeletePolicy(t.Context(), l.network, "a"))
	l.wantPath("after an egress policy", true, all...)
}

// The verifiers of older kernels accept the programs, which deliver by the port there. Their links show no false drift.
func TestFastPathOnOlderKernels(t *testing.T) {
	kerneltest.NeedEveryKernel(t)
	l := newGatewayLab(t)
	l.wantAllFast("in the guest")
	tcp, udp := l.connect(7000)
	l.wantPath("in the guest", true, append(tcp, udp...)...)
	fixture.Must[*engine.Network](t)(l.EnsureNetwork(t.Context(), "without-ipv6"))
	if found := l.differences(true); found != "[]" {
		t.Errorf("a repair finds %s", found)
	}
	l.wantGuardsBySourceCheck()
}
