package bridge_test

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// echo answers lines on a port of a namespace until the test ends.
func echo(t testing.TB, namespace string, port uint16) {
	t.Helper()
	var listener net.Listener
	err := kerneltest.Do(namespace, func() (err error) {
		listener, err = net.Listen("tcp", fmt.Sprintf(":%d", port))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer func() { _ = conn.Close() }()
				lines := bufio.NewScanner(conn)
				for lines.Scan() {
					if _, err := fmt.Fprintln(conn, lines.Text()); err != nil {
						return
					}
				}
			}()
		}
	}()
}

// talker is a connection that is asked something now and then.
type talker struct {
	conn  net.Conn
	lines *bufio.Scanner
}

func talk(t testing.TB, from, address string) *talker {
	t.Helper()
	var conn net.Conn
	err := kerneltest.Do(from, func() (err error) {
		conn, err = net.DialTimeout("tcp", address, kerneltest.Limit)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &talker{conn, bufio.NewScanner(conn)}
}

func (c *talker) say(t testing.TB, text string) {
	t.Helper()
	_ = c.conn.SetDeadline(time.Now().Add(kerneltest.Limit))
	if _, err := fmt.Fprintln(c.conn, text); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	if !c.lines.Scan() || c.lines.Text() != text {
		t.Fatalf("%s: answer %q, error %v", text, c.lines.Text(), c.lines.Err())
	}
}

// damages are what another program may do to the packet filter, as command lines; TABLE
// stands for our table of nftables, PREFIX for what our chains of iptables start with.
func damages(backend string) []string {
	if backend == config.FirewallNFTables {
		return []string{
			"nft flush ruleset", "nft delete table TABLE", "nft flush table TABLE",
			"nft flush chain TABLE prerouting", "nft flush map TABLE anyport4",
		}
	}
	program := backend
	if backend == config.FirewallIPTablesNFT {
		program = "iptables-nft"
	}
	return []string{
		program + " --flush", program + " --table nat --flush", program + " --table raw --flush",
		program + " --delete FORWARD 1", program + " --flush PREFIXIN", program + " --table nat --delete PREFIXPUB-ANY 2",
	}
}

// TestForeignFlush checks that our rules in the packet filter are restored after
// another program has removed any of them, and that open connections go on.
func TestForeignFlush(t *testing.T) {
	for _, backend := range []string{config.FirewallNFTables, config.FirewallIPTablesNFT, config.FirewallIPTablesLegacy} {
		t.Run(backend, func(t *testing.T) { flushByOthers(t, backend) })
	}
}

func flushByOthers(t *testing.T, backend string) {
	l := fixture.NewLAN(t)
	c := l.Open(t, config.OptionFirewallBackend(backend))
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	sb, _ := fixture.Published(t, c, n, "web", fixture.TCP(80, 8080), fixture.TCP(7, 7007))
	echo(t, sb.Key(), 7)
	echo(t, l.Remote, 7)
	in, out := talk(t, l.Neighbor, kerneltest.HostIPv4+":7007"), talk(t, sb.Key(), kerneltest.RemoteIPv4+":7")
	in.say(t, "before")
	out.say(t, "before")

	names := strings.NewReplacer("TABLE", "inet libnetwork-"+c.ID()[:12], "PREFIX", "LN-"+c.ID()[:12]+".")
	rules := func() string { // nft lists tables in the order of their creation
		tables := strings.SplitAfter(fixture.WithoutCounters(fixture.Run(t, l.Host, "nft", "list", "ruleset")), "\n}\n")
		return strings.Join(slices.Sorted(slices.Values(tables)), "")
	}
	if backend != config.FirewallNFTables {
		rules = func() string { return byChain(fixture.WithoutCounters(fixture.Run(t, l.Host, backend+"-save"))) }
	}
	want := rules()
	for _, damage := range damages(backend) {
		words := strings.Fields(names.Replace(damage))
		fixture.Run(t, l.Host, words[0], words[1:]...)
		begin := time.Now()
		got := rules()
		for got != want && time.Since(begin) < kerneltest.Limit {
			time.Sleep(20 * time.Millisecond)
			got = rules()
		}
		t.Logf("%s: repaired after %v", damage, time.Since(begin).Round(time.Millisecond))
		if got != want {
			t.Errorf("%s: never repaired (-want +got):\n%s", damage, cmp.Diff(want, got))
		}
		in.say(t, damage)
		out.say(t, damage)
		fixture.WantAnswer(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":8080", "web "+kerneltest.NeighborIPv4)
	}
	fixture.OK(t, sb.Delete())
	fixture.OK(t, n.Delete())
}

// byChain sorts what iptables-save prints by chains, whose order is that of their
// creation.
func byChain(text string) string {
	chain := func(line string) string {
		words := strings.Fields(line)
		return strings.Join(words[:min(2, len(words))], " ")
	}
	return strings.Join(slices.SortedStableFunc(strings.Lines(text), func(a, b string) int {
		return strings.Compare(chain(a), chain(b))
	}), "")
}
