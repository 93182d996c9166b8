package nft_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

func limitOf(limit int) func() int { return func() int { return limit } }

// count charges a container's connections to an account.
func (b *bridged) count(container int, account uint32) {
	mac := fmt.Sprintf("02:00:00:00:00:%02x", container+1)
	b.run("nsenter", "--net="+b.containers[container], "ip", "link", "set", "eth0", "address", mac)
	b.apply(changes(netstate.Add, fmt.Sprint("endpoint/", container), parse(b.t, fmt.Sprintf("count br-1 %s for %d", mac, account))...))
	kerneltest.Serve(b.t, b.namespace, "host", uint16(100+container))
	if _, err := kerneltest.Ask(b.containers[container], "tcp", fmt.Sprint("10.0.0.254:", 100+container), kerneltest.Limit); err != nil {
		b.t.Fatal(err) // until the host's MAC address is known, the kernel queues only a few packets
	}
}

// sender returns a function that sends a datagram from one socket of a container to a port of the host.
func (b *bridged) sender(container int) func(port int) {
	var conn *net.UDPConn
	b.ok(kerneltest.Do(b.containers[container], func() (err error) { conn, err = net.ListenUDP("udp4", nil); return err }))
	b.t.Cleanup(func() { _ = conn.Close() })
	host := netip.MustParseAddr("10.0.0.254")
	return func(port int) {
		if _, err := conn.WriteToUDPAddrPort(nil, netip.AddrPortFrom(host, uint16(port))); err != nil {
			b.t.Fatal(err)
		}
	}
}

// flood opens UDP flows from a container to the host.
func (b *bridged) flood(container, flows int) {
	send := b.sender(container)
	for i := range flows {
		send(1000 + i)
	}
}

func (b *bridged) tracked(protocol string) int {
	return strings.Count(b.run("conntrack", "--dump", "--proto", protocol, "--orig-src", "10.0.0.1"), "src=10.0.0.1 dst=")
}

func (b *bridged) limit() netstate.ConnectionLimit {
	limit, err := b.filter.ConnectionLimit()
	b.ok(err)
	return limit
}

func TestOnlyFirstPacketsAreCounted(t *testing.T) {
	b := newScratch(t, nft.Options{ConnectionLimit: limitOf(100)}).bridge(1)
	b.count(0, 7)
	b.run("nft", "insert rule inet libnetwork-test-guard connections counter")
	send := b.sender(0)
	for range 500 {
		send(100) // the host answers at this port
		send(9)
	}
	if rules := b.run("nft", "list chain inet libnetwork-test-guard connections"); !strings.Contains(rules, "counter packets 2 ") {
		t.Errorf("two flows of 500 packets each:\n%s", rules)
	}
}

func TestFloodOfSegmentsIsBounded(t *testing.T) {
	b := newScratch(t, nft.Options{ConnectionLimit: limitOf(100)}).bridge(1)
	b.count(0, 7)
	// A reset would close the entries.
	b.run("nft", "table inet operator { chain output { type filter hook output priority -300; tcp flags rst drop; }; }")
	b.ok(kerneltest.Do(b.containers[0], func() error {
		conn, err := net.Dial("ip4:tcp", "10.0.0.254")
		if err != nil {
			return err
		}
		for port := range 250 {
			_, failed := conn.Write(bareACK(uint16(1000 + port)))
			err = errors.Join(err, failed)
		}
		return errors.Join(err, conn.Close())
	}))
	if got, drops := b.tracked("tcp"), b.limit().Drops[7].Packets; got < 40 || got > 51 || drops < 200 {
		t.Errorf("250 segments of unknown connections left %d entries, and %d were dropped; want half of the limit", got, drops)
	}
	if _, err := kerneltest.Ask(b.containers[0], "tcp", "10.0.0.254:100", kerneltest.Limit); err != nil {
		t.Errorf("new connections have their own budget: %v", err)
	}
}

// bareACK returns a TCP segment from 10.0.0.1 to a port of 10.0.0.254.
func bareACK(port uint16) []byte {
	const source, flags, window = 999, 0x5010, 1000
	sum := 0x0a00 + 0x0001 + 0x0a00 + 0x00fe + unix.IPPROTO_TCP + 20 + source + int(port) + flags + window // it has no carry
	var out []byte
	for _, word := range []uint16{source, port, 0, 0, 0, 0, flags, window, ^uint16(sum), 0} {
		out = append(out, byte(word>>8), byte(word))
	}
	return out
}

func TestKernelWithoutConnectionLimit(t *testing.T) {
	b := newBridged(t, 1)
	b.filter.LimitWithoutKernelSupport(100)
	b.count(0, 7)
	b.flood(0, 200)
	if b.tracked("udp") != 200 {
		t.Errorf("%d of 200 flows have passed", b.tracked("udp"))
	}
	if _, err := b.filter.ConnectionLimit(); !errors.Is(err, cnm.Unsupported) || !strings.Contains(err.Error(), "CONFIG_NFT_CONNLIMIT") {
		t.Errorf("got %v, want Unsupported with the kernel's option", err)
	}
	if tables := b.run("nft", "list", "tables"); strings.Contains(tables, "probe") {
		t.Errorf("the probe has left a table:\n%s", tables)
	}
}

func TestBriefProcessKeepsTheLimit(t *testing.T) {
	options := nft.Options{Table: "libnetwork-test", ConnectionLimit: limitOf(100), Transient: true}
	b := newScratch(t, options).bridge(1)
	b.observed()
	b.apply(changes(netstate.Add, "network/1", parse(t, "guard br-1")...))
	b.filter = b.open(options)
	b.count(0, 7)
	b.flood(0, 200)
	if b.tracked("udp") > 100 {
		t.Errorf("%d flows have passed a limit of 100", b.tracked("udp"))
	}
}

// BenchmarkNewConnection reports the time of a flow's first datagram with room for 131,072 flows, and its ratio to the
// time without a limit. Open is the number of flows that the container has already.
func BenchmarkNewConnection(b *testing.B) {
	const limit, rounds, batch = 1 << 17 * 4 / 3, 15, 200 // UDP gets three quarters
	for _, open := range []int{0, 20_000, 100_000} {
		b.Run("open="+strconv.Itoa(open), func(b *testing.B) {
			hosts := []*bridged{newBridged(b, 1), newScratch(b, nft.Options{ConnectionLimit: limitOf(limit)}).bridge(1)}
			for _, h := range hosts {
				h.run("sysctl", "net.netfilter.nf_conntrack_udp_timeout=600")
				h.count(0, 7)
				for left := open; left > 0; left -= 20_000 {
					h.flood(0, 20_000)
				}
			}
			// The fastest of a fixed number of batches counts: more flows would change the load.
			best := [2]time.Duration{time.Hour, time.Hour}
			for range rounds {
				for i, h := range hosts {
					send, began := h.sender(0), time.Now()
					for port := range batch {
						send(30_000 + port)
					}
					best[i] = min(best[i], time.Since(began))
				}
			}
			if drops := hosts[1].limit().Drops; len(drops) > 0 {
				b.Fatalf("the limit has dropped flows: %v", drops)
			}
			b.ReportMetric(float64(best[1].Nanoseconds())/batch, "ns/op")
			b.ReportMetric(float64(best[1])/float64(best[0]), "x-unlimited")
		})
	}
}
