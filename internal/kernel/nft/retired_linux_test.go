package nft_test

import (
	"fmt"
	"net"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// A packet can be tagged before a transaction and judged after it. The test's own chain makes every packet such a one.
func TestTagOfAReplacedPolicyIsDropped(t *testing.T) {
	b := newBridged(t, 2)
	server := b.routed()
	policy := func(number int) []netstate.Part {
		by := fmt.Sprintf(" by %08x", number)
		return []netstate.Part{{Owner: "network/1", Intents: parse(t, "enforce"+by, "egress veth1 place 0"+by, "reach 10.0.0.2 udp:80"+by, "reach 192.0.2.2 udp:80"+by)}}
	}
	b.apply(netstate.Diff(nil, policy(1)))
	b.apply(netstate.Diff(policy(1), policy(2)))
	b.run("nft", `table bridge late { chain prerouting { type filter hook prerouting priority -190; meta priority "0:2" meta priority set "0:1"; }; }`)
	for address, namespace := range map[string]string{"10.0.0.2": b.containers[1], "192.0.2.2": server} {
		tap := kerneltest.NewTap(t, namespace, "eth0")
		send := func(port, text string) {
			b.ok(kerneltest.Do(b.containers[0], func() error {
				conn, err := net.Dial("udp", net.JoinHostPort(address, port))
				if err != nil {
					return err
				}
				defer func() { _ = conn.Close() }()
				_, err = conn.Write([]byte(text))
				return err
			}))
		}
		for range kerneltest.Poll(kerneltest.Limit) {
			send("90", "forbidden")
			send("80", "allowed")
			if tap.Saw("allowed") {
				break
			}
		}
		if !tap.Saw("allowed") || tap.Saw("forbidden") {
			t.Errorf("to %s: an allowed datagram arrived: %t; a forbidden one: %t", address, tap.Saw("allowed"), tap.Saw("forbidden"))
		}
		tap.Close()
	}
}
