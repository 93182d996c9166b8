package nft_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

func onlyFromSecond(t *testing.T) netstate.Changes {
	return changes(netstate.Add, "network/1", parse(t, "restrict veth1 place 0 by 00000001", "ports all by 00000001",
		"permit 10.0.0.2 by 00000001", "permit fd00::2 by 00000001")...)
}

// br_netfilter registers its hooks with the first bridge of a namespace, so before or after ours.
func TestPolicyHoldsInAnyOrder(t *testing.T) {
	for _, rulesFirst := range []bool{false, true} {
		for _, call := range []string{"0", "1"} {
			t.Run(fmt.Sprintf("rules first %v, bridge-nf-call %s", rulesFirst, call), func(t *testing.T) {
				t.Parallel()
				s := newScratch(t, nft.Options{})
				s.run("sysctl", "--ignore", "net.bridge.bridge-nf-call-iptables="+call, "net.bridge.bridge-nf-call-ip6tables="+call,
					"net.bridge.bridge-nf-call-arptables="+call)
				if rulesFirst {
					s.apply(onlyFromSecond(t))
				}
				b := s.bridge(3)
				s.apply(onlyFromSecond(t))
				for _, protocol := range []string{"tcp", "udp"} {
					b.want(b.containers[1], 1, protocol, 80, true)
					b.want(b.containers[2], 1, protocol, 80, false)
					b.want(b.containers[0], 3, protocol, 80, true)
				}
			})
		}
	}
}

func TestPolicyHoldsWhileTheLayoutChanges(t *testing.T) {
	b := newBridged(t, 3)
	b.apply(onlyFromSecond(t))
	b.apply(changes(netstate.Add, "network/2", parse(t, "masquerade 172.18.0.0/16", "bound veth9", "inbound ipv4 br-2 nothing")...))
	before := b.observed()
	b.filter = b.open(nft.Options{Table: "libnetwork-test", AcceptMark: 1, AcceptMask: 1})
	if after := b.observed(); !slices.Equal(after, before) {
		t.Errorf("intents are %q, were %q", after, before)
	}
	if rules := b.run("nft", "list", "ruleset"); !strings.Contains(rules, "meta mark") {
		t.Errorf("the old layout is still in use:\n%s", rules)
	}
	b.apply(changes(netstate.Add, "network/3", parse(t, "guard br-3")...))
	b.want(b.containers[1], 1, "tcp", 80, true)
	b.want(b.containers[2], 1, "tcp", 80, false)
}
