package nft_test

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// wantRefused connects from the first container to each address. It wants a reset, or else no answer at all.
func (b *bridged) wantRefused(isRefused bool, addresses ...string) {
	b.t.Helper()
	limit := silence
	if isRefused {
		limit = kerneltest.Limit / 3
	}

	for _, address := range addresses {
		if _, err := kerneltest.Ask(b.containers[0], "tcp", address, limit); err == nil || errors.Is(err, syscall.ECONNREFUSED) != isRefused {
			b.t.Errorf("%s: error %v; want it refused: %t", address, err, isRefused)
		}
	}
}

func (b *bridged) setBridgeNetfilter(value int) {
	b.run("sysctl", "-qe", fmt.Sprint("net.bridge.bridge-nf-call-iptables=", value), fmt.Sprint("net.bridge.bridge-nf-call-ip6tables=", value))
}

func TestDeniedConnectionsAreRefused(t *testing.T) { testRefusals(t) }

// Debian's kernels send the reset from the bridge table.
func TestDeniedConnectionsAreRefusedOnEveryKernel(t *testing.T) {
	kerneltest.NeedEveryKernel(t)
	testRefusals(t)
}

func testRefusals(t *testing.T) {
	b := newBridged(t, 3)
	kerneltest.Serve(t, b.routed(), "remote", 80)
	kerneltest.Serve(t, b.namespace, "host", 80)
	routed := []string{"192.0.2.2:80", "[2001:db8::2]:80", "10.0.0.254:80", "[fd00::ff]:80"}
	second, third := []string{"10.0.0.2:80", "[fd00::2]:80"}, []string{"10.0.0.3:80", "[fd00::3]:80"}

	// The container's own ingress policy must not stop the reset.
	b.apply(changes(netstate.Add, "network/1", parse(t, "enforce by 00000001", "egress veth1 place 0 by 00000001", "restrict veth1 place 0 by 00000002")...))
	for _, value := range []int{0, 1} {
		b.setBridgeNetfilter(value)
		b.wantRefused(true, routed...)
		b.wantRefused(value == 1 || strings.Contains(b.run("nft", "list", "ruleset", "bridge"), "reject"), second...)
	}

	counted, err := b.filter.Counters()
	if drops := counted.Packets[netstate.PolicyVerdict{Number: 1, Reason: netstate.LogEgressDrop}]; err != nil || drops != 12 || len(counted.Packets) != 1 {
		t.Errorf("12 connections are counted as %+v, %v", counted, err)
	}

	awaiting := parse(t, "await veth1 in 00000007", "settled 10.0.0.2 in 00000007", "settled fd00::2 in 00000007", "settled 10.0.0.3 in 00000009")
	b.apply(changes(netstate.Add, "network/1", awaiting...))
	b.wantRefused(true, append(routed, second...)...)
	b.wantRefused(false, third...)

	b.apply(append(changes(netstate.Remove, "network/1", awaiting...), changes(netstate.Add, "network/1", parse(t, "await veth1 in fffd0000")...)...))
	b.wantRefused(false, append(routed, second...)...)
}

// A SYN is denied also if conntrack takes it for a packet of an open connection.
func TestDeniedSYNCannotUseAnOpenConnection(t *testing.T) {
	b := newBridged(t, 1)
	server := b.routed()
	b.echo(server)
	b.apply(changes(netstate.Add, "network/1", parse(t, "enforce by 00000001", "egress veth1 place 0 by 00000001")...))
	allowed := parse(t, "reach 192.0.2.2 tcp:7 by 00000001")
	b.apply(changes(netstate.Add, "network/1", allowed...))
	_, targets := echoGrants(0, "192.0.2.2")
	conn, err := b.dialEcho(targets[0], kerneltest.Limit)
	b.ok(err)
	b.apply(changes(netstate.Remove, "network/1", allowed...))

	b.run("ip", "link", "set", "br-1", "address", "02:00:00:00:00:fe")
	b.run("nsenter", "--net="+b.containers[0], "ip", "neigh", "flush", "all")
	const syn = 2
	wire, from := kerneltest.NewTap(t, server, "eth0"), netip.MustParseAddrPort(conn.LocalAddr().String())
	segment := kerneltest.Segment(from, netip.MustParseAddrPort("192.0.2.2:7"), 1, 0, syn, "forbidden")
	kerneltest.NewTap(t, b.containers[0], "eth0").Send(kerneltest.Frame(netstate.MAC{2, 0, 0, 0, 0, 0xfe}, netstate.MAC{2, 1}, segment))

	_, _ = conn.Write([]byte("allowed"))
	for range kerneltest.Poll(kerneltest.Limit) {
		if wire.Saw("allowed") {
			break
		}
	}
	if !wire.Saw("allowed") || wire.Saw("forbidden") {
		t.Errorf("arrived: the connection's data %t, the SYN %t", wire.Saw("allowed"), wire.Saw("forbidden"))
	}
}
