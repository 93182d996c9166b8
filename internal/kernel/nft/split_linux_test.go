package nft_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// smallBuffer is the default of net.core.wmem_max and rmem_max in most kernels.
const smallBuffer = 212992

// stream sends a datagram with the text from the first container to the second every 100 µs, until stop is called.
func (b *bridged) stream(port int, text string) (stop func()) {
	var conn net.Conn
	b.ok(kerneltest.Do(b.containers[0], func() (err error) {
		conn, err = net.Dial("udp", fmt.Sprint("10.0.0.2:", port))
		return err
	}))
	var sender sync.WaitGroup
	sender.Go(func() {
		for range time.Tick(100 * time.Microsecond) {
			if _, err := conn.Write([]byte(text)); errors.Is(err, net.ErrClosed) {
				return
			}
		}
	})
	stop = func() { _ = conn.Close(); sender.Wait() }
	b.t.Cleanup(stop)
	return stop
}

// wantClosedDuring fails if one of a stream of datagrams to port 90 arrives during a change. Port 80 must be open afterwards.
func (b *bridged) wantClosedDuring(what string, change func()) {
	b.t.Helper()
	tap := kerneltest.NewTap(b.t, b.containers[1], "eth0")
	defer tap.Close()
	stop := b.stream(90, "forbidden")
	change()
	stop()
	defer b.stream(80, "allowed")()
	for range kerneltest.Poll(kerneltest.Limit) {
		if tap.Saw("allowed") {
			break
		}
	}
	if !tap.Saw("allowed") || tap.Saw("forbidden") {
		b.t.Errorf("%s: an allowed datagram arrived: %t; a forbidden one: %t", what, tap.Saw("allowed"), tap.Saw("forbidden"))
	}
}

// largePolicy lets the first container reach port 80 of the second, and of ranges in one /8.
func largePolicy(t *testing.T, number uint32, firstByte byte, ranges int) []netstate.Part {
	intents := parse(t, fmt.Sprintf("enforce by %08x", number), fmt.Sprintf("egress veth1 place 0 by %08x", number), fmt.Sprintf("reach 10.0.0.2 udp:80 by %08x", number),
		"guard br-1", "allow br-1 to br-1", "restrict veth3 place 0 by 00000100")
	for i := range ranges {
		prefix := netip.PrefixFrom(netip.AddrFrom4([4]byte{firstByte, byte(i >> 8), byte(i), 0}), 24)
		intents = append(intents, netstate.Intent{Kind: netstate.Reach, Prefix: prefix, Protocol: netstate.UDP, Port: 80, PortEnd: 80, PolicyNumber: number})
	}
	return []netstate.Part{{Owner: "network/" + strings.Repeat("0", 64), Intents: intents}}
}

func TestLargeChangesAreSplit(t *testing.T) {
	const ranges = 2500
	b := newBridged(t, 2)
	b.ok(b.filter.LimitBuffers(smallBuffer))
	now := largePolicy(t, 1, 11, ranges)
	b.apply(netstate.Diff(nil, now))
	wantHeld := func(when string) {
		t.Helper()
		parts, err := b.filter.Observe(t.Context())
		if left := netstate.Diff(parts, now); err != nil || len(left) > 0 {
			t.Fatalf("%s: %d changes are left; error %v", when, len(left), err)
		}
	}
	wantHeld("at first")
	for what, next := range map[string][]netstate.Part{"other ranges": largePolicy(t, 1, 12, ranges), "another policy": largePolicy(t, 2, 11, ranges)} {
		b.wantClosedDuring(what, func() { b.apply(netstate.Diff(now, next)) })
		now = next
		wantHeld(what)
	}
	b.wantClosedDuring("an upgrade", func() {
		b.filter = b.open(nft.Options{Table: "libnetwork-test", LoopbackProxied: true})
		b.ok(b.filter.LimitBuffers(smallBuffer))
		wantHeld("after an upgrade")
	})
	b.apply(netstate.Diff(now, nil))
	if left := b.run("nft", "list", "tables"); left != "" {
		t.Errorf("left behind:\n%s", left)
	}
}

// A table that the nft program has loaded is replaced instead of rewritten. Only a datagram that arrives during the commit
// itself may miss both the old and the new table.
func TestLargeReplacementStaysClosedBetweenItsSteps(t *testing.T) {
	b := newBridged(t, 2)
	b.apply(netstate.Diff(nil, largePolicy(t, 1, 11, 2500)))
	before, tables := b.observed(), b.tables()
	b.run("nft", "add rule bridge libnetwork-test-guard checked4 counter")
	b.filter = b.open(nft.Options{Table: "libnetwork-test"})
	b.ok(b.filter.LimitBuffers(smallBuffer))
	var after []string
	if _, passed := b.passedDuring(90, func() { after = b.observed() }); passed > 1 || !slices.Equal(before, after) || b.tables() == tables {
		t.Errorf("%d datagrams passed; %d of %d intents are left; replaced: %t", passed, len(after), len(before), b.tables() != tables)
	}
}

// A datagram that the policies forbid both before and after a change must not get through during the change.
func TestPolicyChangesMissNoPacket(t *testing.T) {
	for name, policy := range map[string][]string{
		"egress":  {"egress veth1 place PLACE", "enforce", "reach 10.0.0.0/24 udp:80"},
		"inbound": {"restrict veth2 place PLACE", "ports udp:80", "permit 10.0.0.0/24"},
	} {
		t.Run(name, func(t *testing.T) {
			b, random := newBridged(t, 2), rand.New(rand.NewPCG(kerneltest.Seed(t), 0))
			var now []netstate.Part
			change := func() {
				texts := []string{"guard br-1", "allow br-1 to br-1"}
				for place, number := range random.Perm(5)[:1+random.IntN(3)] {
					for _, text := range policy {
						texts = append(texts, fmt.Sprintf("%s by %08x", strings.ReplaceAll(text, "PLACE", fmt.Sprint(place)), 0x10000+number))
					}
				}
				next := []netstate.Part{{Owner: "network/1", Intents: parse(t, texts...)}}
				b.apply(netstate.Diff(now, next))
				now = next
			}
			change()
			sent, passed := b.passedDuring(90, func() {
				for range kerneltest.Count(100, 5000) {
					change()
				}
			})
			if passed > 0 {
				t.Errorf("%d of %d datagrams passed", passed, sent)
			}
		})
	}
}

func TestChangeThatCannotBeSplitNamesTheSysctl(t *testing.T) {
	s := newScratch(t, nft.Options{})
	s.ok(s.filter.LimitBuffers(4096))
	err := s.filter.Apply(t.Context(), changes(netstate.Add, "network/1", all(t)...))
	if !errors.Is(err, cnm.Exhausted) || !strings.Contains(err.Error(), "net.core.wmem_max") || len(s.observed()) > 0 {
		t.Errorf("got %v and the intents %q, want an error that names the sysctl, and none", err, s.observed())
	}
}

// With the iptables back end there is no main table. Its absence, or damage to it, must not cost the policies their tables.
func TestPoliciesHoldWithoutTheMainTable(t *testing.T) {
	b := newScratch(t, nft.Options{Tables: nft.GuardTables}).bridge(2)
	policy := largePolicy(t, 1, 11, 0)
	policy[0].Intents = slices.DeleteFunc(policy[0].Intents, func(i netstate.Intent) bool { return i.Kind == netstate.Allow })
	b.apply(netstate.Diff(nil, policy))
	before := b.observed()
	for _, damage := range []string{"list tables", "flush table inet libnetwork-test"} {
		b.run("nft", damage)
		b.wantClosedDuring(damage, func() {
			b.filter = b.open(nft.Options{Table: "libnetwork-test"})
			if got := b.observed(); !slices.Equal(got, before) {
				t.Errorf("%s: observed %q, want %q", damage, got, before)
			}
			b.apply(changes(netstate.Add, "network/2", parse(t, "loopback br-1")...))
		})
	}
}
