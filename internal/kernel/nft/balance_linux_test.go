package nft_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/nft"
)

// TestBalance has a client, which serves itself, ask for the address of a service that it has in common with others.
func TestBalance(t *testing.T) {
	s := newScratch(t, nft.Options{})
	service := map[string]netip.Addr{"tcp4": netip.MustParseAddr("10.0.0.200"), "tcp6": netip.MustParseAddr("fd00::200")}
	targets := map[string][]netip.Addr{}
	s.run("ip", "link", "add", "br-1", "type", "bridge")
	s.run("ip", "link", "set", "br-1", "up")
	var spaces []string
	for i, name := range []string{"a", "b", "c"} {
		space := kerneltest.NewNamespace(t)
		spaces = append(spaces, space)
		s.run("ip", "link", "add", "port"+name, "type", "veth", "peer", "name", "eth0", "netns", space)
		s.run("ip", "link", "set", "port"+name, "master", "br-1", "up")
		for family, address := range map[string]string{"tcp4": "10.0.0." + string(rune('1'+i)), "tcp6": "fd00::" + string(rune('1'+i))} {
			s.run("nsenter", "--net="+space, "ip", "address", "add", address+map[string]string{"tcp4": "/24", "tcp6": "/64"}[family], "dev", "eth0", "nodad")
			targets[family] = append(targets[family], netip.MustParseAddr(address))
		}
		s.run("nsenter", "--net="+space, "ip", "link", "set", "lo", "up")
		s.run("nsenter", "--net="+space, "ip", "link", "set", "eth0", "up")
		kerneltest.Serve(t, space, name, 80)
	}
	var now map[netip.Addr][]netip.Addr // what the client's namespace has
	// apply leads to the members that use names, as a number of backends; with part it writes only what differs.
	apply := func(slots int, part bool, use func(slot int) int) {
		t.Helper()
		balance := nft.Balance{Table: "libnetwork-services", Targets: make(map[netip.Addr][]netip.Addr)}
		if part {
			balance.Was = now
		}
		for family, address := range service {
			balance.Targets[address] = nil
			for slot := range slots {
				balance.Targets[address] = append(balance.Targets[address], targets[family][use(slot)])
			}
		}
		now = balance.Targets
		if _, err := applyIn(spaces[0], balance); err != nil {
			t.Fatal(err)
		}
	}
	answers := func(family string) map[string]int {
		t.Helper()
		out := make(map[string]int)
		for range 60 {
			err := kerneltest.Do(spaces[0], func() error {
				conn, err := new(net.Dialer).DialContext(context.Background(), family, netip.AddrPortFrom(service[family], 80).String())
				if err != nil {
					return err
				}
				text, err := io.ReadAll(conn)
				out[string(text)]++
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		return out
	}
	all, last := func(slot int) int { return slot % 3 }, func(int) int { return 2 }
	for family := range service {
		for _, step := range []struct {
			slots, want int
			part        bool
			use         func(int) int
		}{{3, 3, false, all}, {3, 1, false, last}, {2, 2, true, all}, {2, 1, true, last}, {3, 3, true, all}, {1, 1, true, last}, {1000, 3, true, all}, {2, 2, false, all}} {
			apply(step.slots, step.part, step.use)
			if got := answers(family); len(got) != step.want {
				t.Errorf("%s: %d serve as %d backends, answers are from %v", family, step.want, step.slots, got)
			}
			listed := s.run("nsenter", "--net="+spaces[0], "nft", "list", "ruleset")
			if chains := strings.Count(listed, "chain among-"); chains != min(step.slots-1, 1) || strings.Count(listed, "10.0.0.200 . ") != chains*step.slots {
				t.Errorf("%d backends: want an element for each, and no unused chain:\n%s", step.slots, listed)
			}
		}
	}
	for _, part := range []bool{true, false} {
		apply(0, part, all)
		for family, address := range service {
			_, err := kerneltest.Ask(spaces[0], family, netip.AddrPortFrom(address, 80).String(), kerneltest.Limit)
			if !errors.Is(err, syscall.ECONNREFUSED) {
				t.Errorf("%s: a VIP without backends gives %v, want a refusal", family, err)
			}
		}

		apply(1, part, last)
		if got := answers("tcp4"); len(got) != 1 {
			t.Errorf("after the refusals, answers are from %v", got)
		}
	}

	// A container that may change its own packet filter can have others than it was given.
	_, err := applyIn(spaces[0], nft.Balance{Table: "libnetwork-services", Was: map[netip.Addr][]netip.Addr{netip.MustParseAddr("10.0.0.201"): targets["tcp4"][:1]}})
	if !errors.Is(err, nft.ErrOtherwise) {
		t.Errorf("a service that is not there is taken away: %v", err)
	}
}

// TestBalanceIsReplaced: a table that a container or another version has written is noticed and replaced. A VIP that it served
// is not fresh, because that would cost the VIP its connections.
func TestBalanceIsReplaced(t *testing.T) {
	s, space := newScratch(t, nft.Options{}), kerneltest.NewNamespace(t)
	address := func(last byte) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, last}) }
	b := nft.Balance{Table: "vips", Targets: map[netip.Addr][]netip.Addr{
		address(200): {address(1), address(2)}, address(201): {address(1), address(2), address(3)}, address(202): {address(4)},
	}}
	holds := func() (same bool) {
		t.Helper()
		if err := kerneltest.Do(space, func() (err error) { same, err = b.Holds(); return err }); err != nil {
			t.Fatal(err)
		}
		return same
	}
	for _, c := range []struct {
		change string
		fresh  int
	}{
		{"add table inet vips", 3}, {"flush chain inet vips among-3", 0}, {"flush map inet vips counts4", 0}, {"flush chain inet vips forwarded", 0},
		{"delete element inet vips counts4 { 10.0.0.201 }; add element inet vips counts4 { 10.0.0.201 : goto among-2 }", 0},
		{"delete element inet vips backends4 { 10.0.0.201 . 1 }", 0}, {"add element inet vips backends4 { 10.0.0.200 . 4000000000 : 10.0.0.9 }", 0},
		{"add element inet vips slots4-a { 10.0.0.200 : 10.0.0.9 }", 0}, {"flush map inet vips slots4-a", 1}, {"flush table inet vips", 3},
	} {
		s.run("nsenter", "--net="+space, "nft", c.change)
		if holds() {
			t.Errorf("%s: not noticed", c.change)
		}
		if fresh, err := applyIn(space, b); err != nil || len(fresh) != c.fresh || !holds() {
			t.Errorf("%s: the fresh VIPs are %v, want %d; restored: %t, %v", c.change, fresh, c.fresh, holds(), err)
		}
	}
}

func applyIn(namespace string, b nft.Balance) (fresh []netip.Addr, err error) {
	return fresh, kerneltest.Do(namespace, func() (err error) {
		var done func() error
		if fresh, done, err = b.Apply(); err == nil {
			err = done()
		}
		return err
	})
}

// BenchmarkBalanceChange has one member of one service come and go, among many services.
func BenchmarkBalanceChange(b *testing.B) {
	for _, services := range []int{1, 10000} {
		b.Run(fmt.Sprint("services=", services), func(b *testing.B) {
			space, all := kerneltest.NewNamespace(b), make(map[netip.Addr][]netip.Addr)
			address := netip.MustParseAddr("10.0.0.1")
			for range services {
				all[address] = slices.Repeat([]netip.Addr{address}, 3)
				address = address.Next()
			}
			first, other := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
			if _, err := applyIn(space, nft.Balance{Table: "libnetwork-services", Targets: all}); err != nil {
				b.Fatal(err)
			}
			was, is := all[first], slices.Repeat([]netip.Addr{first, other}, 2)
			var took []time.Duration
			err := kerneltest.Do(space, func() error {
				for b.Loop() {
					start := time.Now()
					_, done, err := nft.Balance{Table: "libnetwork-services", Was: map[netip.Addr][]netip.Addr{first: was}, Targets: map[netip.Addr][]netip.Addr{first: is}}.Apply()
					if err != nil {
						return err
					}
					took, was, is = append(took, time.Since(start)), is, was
					if err := done(); err != nil {
						return err
					}
				}
				return nil
			})
			if err != nil {
				b.Fatal(err)
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/10].Nanoseconds()), "p10-ns")
		})
	}
}

// BenchmarkBalance connects, asks once and hangs up, in turns: directly, and by the address of one of the services. Direct
// connections are those of a container: the kernel tracks them, and the rules for services look at them. "untracked" has neither.
// The tenth part that is fastest says most on a machine that does other things, too.
func BenchmarkBalance(b *testing.B) {
	for _, c := range []struct {
		name            string
		services, slots int
	}{{"untracked", 0, 0}, {"services=1/slots=1", 1, 1}, {"services=1/slots=16", 1, 16}, {"services=10000/slots=16", 10000, 16}} {
		b.Run(c.name, func(b *testing.B) {
			client, target := clientAndServer(b)
			balance, address := nft.Balance{Table: "libnetwork-services", Targets: make(map[netip.Addr][]netip.Addr)}, target
			for i := range c.services {
				address = netip.AddrFrom4([4]byte{10, 0, byte(1 + i/250), byte(1 + i%250)})
				balance.Targets[address] = slices.Repeat([]netip.Addr{target}, c.slots)
			}
			if _, err := applyIn(client, balance); err != nil {
				b.Fatal(err)
			}
			// One port of the client must not be used for both within a minute: the server would take the second connection
			// for a part of the first.
			ways := map[string]netip.AddrPort{"direct": netip.AddrPortFrom(target, 80), "service": netip.AddrPortFrom(address, 81)}
			took := make(map[string][]time.Duration)
			err := kerneltest.Do(client, func() error {
				for b.Loop() {
					for way, to := range ways {
						start := time.Now()
						conn, err := net.Dial("tcp", to.String())
						if err != nil {
							return err
						}
						if _, err := io.ReadAll(conn); err != nil {
							return err
						}
						took[way] = append(took[way], time.Since(start))
						_ = conn.Close()
					}
				}
				return nil
			})
			if err != nil {
				b.Fatal(err)
			}
			for way, all := range took {
				slices.Sort(all)
				b.ReportMetric(float64(all[len(all)/10].Nanoseconds()), way+"-p10-ns")
			}
		})
	}
}

// clientAndServer returns the namespace of a client, and the address of a server on its network, at ports 80 and 81.
func clientAndServer(b *testing.B) (client string, target netip.Addr) {
	b.Helper()
	s := newScratch(b, nft.Options{})
	client, server := kerneltest.NewNamespace(b), kerneltest.NewNamespace(b)
	s.run("ip", "link", "add", "br-1", "type", "bridge")
	s.run("ip", "link", "set", "br-1", "up")
	for i, space := range []string{client, server} {
		port := fmt.Sprint("port", i)
		s.run("ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", space)
		s.run("ip", "link", "set", port, "master", "br-1", "up")
		s.run("nsenter", "--net="+space, "ip", "address", "add", fmt.Sprintf("10.0.0.%d/16", i+1), "dev", "eth0")
		s.run("nsenter", "--net="+space, "ip", "link", "set", "eth0", "up")
	}
	kerneltest.Serve(b, server, "server", 80)
	kerneltest.Serve(b, server, "server", 81)
	return client, netip.MustParseAddr("10.0.0.2")
}
