package nft_test

import (
	"fmt"
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
)

// A port's policies count at any place, also beyond the first chains of the loop.
func TestManyPolicies(t *testing.T) {
	b := newBridged(t, 3)
	one, two, three := b.containers[0], b.containers[1], b.containers[2]
	const count = 300
	var places []string
	for place := range count {
		number := fmt.Sprintf("%08x", 0x10000+place)
		places = append(places, fmt.Sprintf("restrict veth1 place %d by %s", place, number), fmt.Sprintf("egress veth1 place %d by 1%s", place, number[1:]), "enforce by 1"+number[1:])
	}
	const seventeenth, last, lastEgress = "00010010", "0001012b", "1001012b"
	b.apply(changes(netstate.Add, "network/1", parse(t,
		"ports tcp:80 by "+last, "permit 10.0.0.2 by "+last, "permit fd00::2 by "+last,
		"ports tcp:90 by "+seventeenth, "permit 10.0.0.252/30 by "+seventeenth, "permit fd00::f0/124 by "+seventeenth,
		"reach 10.0.0.3 tcp:90 by "+lastEgress, "reach fd00::3 tcp:90 by "+lastEgress)...))
	b.apply(changes(netstate.Add, "endpoint/1", parse(t, places[:3*16]...)...))
	b.want(two, 1, "tcp", 80, false)
	b.apply(changes(netstate.Add, "endpoint/1", parse(t, places[3*16:]...)...))
	b.want(two, 1, "tcp", 80, true)
	b.want(b.namespace, 1, "tcp", 90, true)
	b.want(one, 3, "tcp", 90, true)
	b.want(three, 1, "tcp", 80, false)
	b.want(one, 3, "tcp", 80, false)
	counters, err := b.filter.Counters()
	if got := counters.Packets[netstate.PolicyVerdict{Number: 0x1012b, Reason: netstate.LogInboundDrop}]; got == 0 || err != nil {
		t.Errorf("the last policy has counted %d drops: %v", got, err)
	}
}

// Policies that share a list of senders keep their own ports, and do not hide the policies behind them.
func TestSharedSenders(t *testing.T) {
	b := newBridged(t, 3)
	two, three := b.containers[1], b.containers[2]
	const list, first, second, other = "0000000a", "000000b1", "000000b2", "000000c0"
	b.apply(changes(netstate.Add, "network/1", parse(t,
		"permit 10.0.0.2 by "+list, "permit fd00::2 by "+list, "ports all by "+list,
		"ports tcp:80 by "+first, "ports udp:90 by "+second, "ports tcp:80 by "+other, "permit 10.0.0.3 by "+other, "permit fd00::3 by "+other,
		"restrict veth1 place 0 by "+first, "share veth1 then 0 with "+list+" by "+first,
		"restrict veth1 place 1 by "+second, "share veth1 then 2 with "+list+" by "+second,
		"restrict veth1 place 2 by "+other)...))
	b.want(two, 1, "tcp", 80, true)
	b.want(two, 1, "udp", 90, true)
	b.want(three, 1, "tcp", 80, true)
	b.want(two, 1, "tcp", 90, false)
	b.want(three, 1, "udp", 90, false)
}
