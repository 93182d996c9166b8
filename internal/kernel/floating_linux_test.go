package kernel_test

import (
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// segmentHost is a host with a socket for one address.
type segmentHost struct {
	kernel.Host
	namespace string
	segment   netstate.Segment
	socket    sys.ElectionSocket
}

// openSegment returns two hosts on one link.
func openSegment(t *testing.T, address netip.Addr, prefixes [2]string) (hosts [2]segmentHost) {
	t.Helper()
	sh := func(namespace, script string) {
		check(t, kerneltest.Do(namespace, exec.Command("sh", "-ec", script).Run))
	}
	hosts[0].namespace, hosts[1].namespace = kerneltest.NewNamespace(t), kerneltest.NewNamespace(t)
	sh(hosts[0].namespace, "ip link add eth0 type veth peer name eth0 netns "+hosts[1].namespace)
	for i, h := range hosts {
		sh(h.namespace, "echo 0 >/proc/sys/net/ipv6/conf/eth0/accept_dad; ip link set lo up; ip link set eth0 up; ip address add "+prefixes[i]+" dev eth0 nodad")
	}
	for i := range hosts {
		h := &hosts[i]
		var err error
		h.Host, err = kernel.Open(kernel.Options{HostNamespace: h.namespace, Instance: "floating"})
		check(t, err)
		t.Cleanup(func() { check(t, h.Close()) })
		segments, err := h.Ports().Segments(t.Context(), address)
		if err != nil || len(segments) != 1 || segments[0].Prefix.String() != prefixes[i] || !segments[0].Carrier {
			t.Fatalf("the segments are %+v: %v", segments, err)
		}
		h.segment = segments[0]
		h.socket, err = h.Ports().Election(t.Context(), h.segment, address)
		check(t, err)
		t.Cleanup(func() { check(t, h.socket.Close()) })
	}
	return hosts
}

// hears repeats a message until a host receives another. A link that has just come up may drop the first.
func (h segmentHost) hears(t *testing.T, want netstate.ElectionMessage, send func() error) {
	t.Helper()
	for end := time.Now().Add(kerneltest.Limit); time.Now().Before(end); {
		sendErr := send()
		got, err := h.socket.Receive(t.Context(), time.Now().Add(100*time.Millisecond))
		check(t, err)
		if sendErr == nil && slices.Contains(got, want) {
			return
		}
	}
	t.Fatalf("no message %+v", want)
}

// A floating address answers probes without a daemon, is recognised as one, and leads to no program of the host.
func TestFloatingAddress(t *testing.T) {
	for text, prefixes := range map[string][2]string{"192.0.2.100": {"192.0.2.1/24", "192.0.2.2/24"}, "2001:db8::100": {"2001:db8::1/64", "2001:db8::2/64"}} {
		t.Run(text, func(t *testing.T) {
			address := netip.MustParseAddr(text)
			hosts := openSegment(t, address, prefixes)
			holder, standby := hosts[0], hosts[1]
			if got, err := standby.socket.Receive(t.Context(), time.Time{}); len(got) > 0 || err != nil {
				t.Fatalf("at first there are %+v: %v", got, err)
			}
			hold := func(addresses ...netstate.FloatingAddr) {
				t.Helper()
				table := netstate.Floating{Addresses: addresses, Mask: 0xff000000}
				check(t, holder.Apply(t.Context(), netstate.Diff(nil, []netstate.Part{{Tables: []netstate.Table{table}}})))
				segments, err := holder.Ports().Segments(t.Context(), address)
				if floating := slices.DeleteFunc(segments, func(s netstate.Segment) bool { return !s.Floating }); err != nil || len(floating) != len(addresses) {
					t.Fatalf("the floating addresses are %+v: %v", floating, err)
				}
			}
			hold(netstate.FloatingAddr{Link: "eth0", Address: address})
			for _, to := range []netstate.MAC{{}, holder.segment.MAC} {
				sent := netstate.ElectionMessage{Kind: netstate.ElectionClaim, MAC: to, Term: 0x1234, Watched: to.IsZero(), CutOff: !to.IsZero()}
				send, received := func() error { return standby.socket.Send(sent) }, sent
				received.MAC = standby.segment.MAC
				holder.hears(t, received, send)
				standby.hears(t, netstate.ElectionMessage{MAC: holder.segment.MAC}, send)
			}
			third := netstate.MAC{2, 0, 0, 0, 0, 3}
			holder.hears(t, netstate.ElectionMessage{MAC: third}, func() error { return standby.socket.Announce(third) })

			kerneltest.Serve(t, holder.namespace, "program", 22)
			wantClosed := func() {
				t.Helper()
				_, err := kerneltest.Ask(standby.namespace, "tcp", netip.AddrPortFrom(holder.segment.Prefix.Addr(), 22).String(), kerneltest.Limit)
				check(t, err)
				if answer, err := kerneltest.Ask(standby.namespace, "tcp", netip.AddrPortFrom(address, 22).String(), 50*time.Millisecond); err == nil {
					t.Errorf("%q answers at the floating address", answer)
				}
			}
			wantClosed()
			check(t, kerneltest.Do(holder.namespace, exec.Command("nft", "flush", "ruleset").Run))
			_, err := holder.Firewall().Restore(t.Context())
			check(t, err)
			wantClosed()
			hold()
		})
	}
}

// A routed address is served at once, also to a client that began before, and is never the source of the host's own packets.
func TestRoutedFloatingAddress(t *testing.T) {
	for text, prefixes := range map[string][2]string{"203.0.113.10": {"192.0.2.1/24", "192.0.2.2/24"}, "2001:db8:7::10": {"2001:db8::1/64", "2001:db8::2/64"}} {
		address, own := netip.MustParseAddr(text), netip.MustParsePrefix(prefixes[0]).Addr()
		hosts := openSegment(t, own, prefixes)
		host, client := hosts[0], hosts[1]
		sh := func(namespace, script string) (out []byte) {
			t.Helper()
			check(t, kerneltest.Do(namespace, func() (err error) { out, err = exec.Command("sh", "-ec", script).Output(); return err }))
			return out
		}
		// The host forwards the early datagrams to nowhere, and its NAT rule stands for that of a published service.
		family := map[bool]string{false: "ip", true: "ip6"}[address.Is6()]
		sh(host.namespace, fmt.Sprintf(`sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
			ip link add void up type veth peer name end; ip link set end up; ip route add %s dev void
			nft 'table %s service { chain in { type nat hook prerouting priority -100; udp dport 53 fib daddr type local dnat to %s; }; }'`, address, family, own))
		sh(client.namespace, fmt.Sprintf("ip route add %s via %s", address, own))
		kerneltest.Serve(t, host.namespace, "backend", 53)
		var flow net.Conn
		check(t, kerneltest.Do(client.namespace, func() (err error) { flow, err = net.Dial("udp", netip.AddrPortFrom(address, 53).String()); return err }))
		t.Cleanup(func() { check(t, flow.Close()) })
		sendUntil := func(what string, done func() bool) {
			t.Helper()
			for range kerneltest.Poll(kerneltest.Limit) {
				_, _ = flow.Write([]byte("?"))
				if done() { // an error is about an earlier datagram
					return
				}
			}
			t.Fatalf("%s: waited for %s", address, what)
		}
		sendUntil("a conntrack entry", func() bool { return len(sh(host.namespace, "conntrack -L -p udp -d "+text)) > 0 })

		changed := make(chan struct{}, 64)
		stop, err := host.Ports().WatchSegments(func() { changed <- struct{}{} })
		check(t, err)
		table := netstate.Floating{Addresses: []netstate.FloatingAddr{{Link: netstate.LoopbackLink, Address: address}}, Mask: 0xff000000}
		check(t, host.Apply(t.Context(), netstate.Diff(nil, []netstate.Part{{Tables: []netstate.Table{table}}})))
		sendUntil("an answer", func() bool {
			check(t, flow.SetReadDeadline(time.Now().Add(50*time.Millisecond)))
			_, err := flow.Read(make([]byte, 64))
			return err == nil
		})
		sendUntil("an event", func() bool { return len(changed) > 0 })
		stop()
		want := []netstate.Segment{{Link: netstate.LoopbackLink, Prefix: netip.PrefixFrom(address, address.BitLen()), Floating: true}}
		if got, err := host.Ports().Segments(t.Context(), address); err != nil || !slices.Equal(got, want) {
			t.Errorf("the segments are %+v: %v", got, err)
		}
		if route := sh(host.namespace, "ip route add 198.51.100.0/24 dev void; ip route get 198.51.100.1"); strings.Contains(string(route), text) {
			t.Errorf("the host sends from the address: %s", route)
		}
	}
}

// Uplink must take into account the routes, routing rules and carrier state that apply to a reply from the address. A change
// to any of them must trigger an event.
func TestUplink(t *testing.T) {
	for text, prefixes := range map[string][2]string{"203.0.113.10": {"192.0.2.1/24", "192.0.2.2/24"}, "2001:db8:7::10": {"2001:db8::1/64", "2001:db8::2/64"}} {
		address := netip.MustParseAddr(text)
		host := openSegment(t, netip.MustParsePrefix(prefixes[0]).Addr(), prefixes)[0]
		ip := map[bool]string{false: "ip -4 ", true: "ip -6 "}[address.Is6()]
		sh := func(script string) {
			t.Helper()
			check(t, kerneltest.Do(host.namespace, func() error { return exec.Command("sh", "-ec", script).Run() }))
		}
		sh("ip link add public up type veth peer name end; ip link set end up")
		table := netstate.Floating{Addresses: []netstate.FloatingAddr{{Link: netstate.LoopbackLink, Address: address}}, Mask: 0xff000000}
		check(t, host.Apply(t.Context(), netstate.Diff(nil, []netstate.Part{{Tables: []netstate.Table{table}}})))
		for _, step := range []struct {
			script string
			want   netstate.Uplink
		}{
			{ip + "route add unreachable default metric 9000", netstate.Uplink{}},
			{ip + "route add default dev " + host.segment.Link, netstate.Uplink{Link: host.segment.Link, Carrier: true}},
			{ip + "route add default dev public table 100", netstate.Uplink{Link: host.segment.Link, Carrier: true}},
			{ip + "rule add from " + text + " lookup 100", netstate.Uplink{Link: "public", Carrier: true}},
			{"ip link set end down", netstate.Uplink{Link: "public"}},
			{ip + "route replace blackhole default table 100", netstate.Uplink{}},
			{ip + "route flush table 100; " + ip + "route flush default", netstate.Uplink{}},
		} {
			var changed atomic.Bool
			stop, err := host.Ports().WatchSegments(func() { changed.Store(true) })
			check(t, err)
			sh(step.script)
			for range kerneltest.Poll(kerneltest.Limit) {
				if changed.Load() {
					break
				}
			}
			stop()
			if got, err := host.Ports().Uplink(t.Context(), address); err != nil || got != step.want || !changed.Load() {
				t.Errorf("after %q: %+v, %v, with an event: %t; want %+v", step.script, got, err, changed.Load(), step.want)
			}
		}
	}
}
