package iptables_test

import (
	"context"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/internal/kernel/iptables"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// newRouter returns a host that forwards between a container behind br-1, one behind br-2, and the outside behind br-3.
func newRouter(t *testing.T, variant string) (s *scratch, one, two, outside string) {
	s = newScratch(t, variant)
	s.run("sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0")
	one, _ = container(t, s.namespace, 1)
	two, _ = container(t, s.namespace, 2)
	outside, _ = container(t, s.namespace, 3)
	return s, one, two, outside
}

// While the previous release's rules are converted, a published port answers, and nothing reaches a closed one.
func TestPreviousRulesAreConverted(t *testing.T) {
	each(t, func(t *testing.T, variant string) {
		s, one, two, outside := newRouter(t, variant)
		s.run("iptables -N DOCKER-USER", "ip6tables -N DOCKER-USER")
		var intents []string
		for _, family := range families() {
			rules, err := os.ReadFile("testdata/" + family + "-0.10.0.rules")
			if err != nil {
				t.Fatal(err)
			}
			s.restore(family, string(rules))
			for _, comment := range regexp.MustCompile(`"(\w+/1 .*)"`).FindAllStringSubmatch(string(rules), -1) {
				intents = append(intents, comment[1])
			}
		}
		slices.Sort(intents)
		s.run("iptables -I FORWARD -i first -j DROP", "iptables -A FORWARD -i last -j DROP")

		ctx, stop := context.WithCancel(t.Context())
		var probes sync.WaitGroup
		for _, published := range []string{"10.9.3.1:8080", "[fd09:3::1]:8080"} {
			probes.Go(func() {
				for again := true; again; again = ctx.Err() == nil {
					if ask(outside, "tcp", published, kerneltest.Limit) == "" {
						t.Errorf("%s does not answer", published)
						return
					}
				}
			})
		}
		for address, namespace := range map[string]string{"10.9.1.2:99": one, "[fd09:1::2]:99": one, "10.9.2.2:99": two} {
			probes.Go(func() { wantClosedUntil(ctx, t, outside, namespace, address) })
		}

		s.filter = s.open(iptables.Options{Instance: "0123456789ab"})
		observed := s.observed()
		stop()
		probes.Wait()

		if diff := cmp.Diff(slices.Compact(intents), slices.Sorted(slices.Values(observed))); diff != "" {
			t.Errorf("the intents (-before +after):\n%s", diff)
		}
		forward := regexp.MustCompile(`(?m)^-A FORWARD .*`).FindAllString(s.saved("iptables"), -1)
		if len(forward) != 3 || !strings.HasSuffix(forward[1], ".OWN") {
			t.Errorf("want only the gate between the operator's rules:\n%s", strings.Join(forward, "\n"))
		}
	})
}

// wantClosedUntil sends datagrams to a server's address until ctx is done, and fails if one arrives.
func wantClosedUntil(ctx context.Context, t *testing.T, client, server, address string) {
	var listener net.PacketConn
	var sender net.Conn
	err := kerneltest.Do(server, func() (err error) { listener, err = net.ListenPacket("udp", address); return err })
	if err == nil {
		defer listener.Close() //nolint:errcheck // nothing is written
		err = kerneltest.Do(client, func() (err error) { sender, err = net.Dial("udp", address); return err })
	}
	if err != nil {
		t.Error(err)
		return
	}
	defer sender.Close() //nolint:errcheck // nothing is buffered

	for again := true; again; again = ctx.Err() == nil {
		_, _ = sender.Write([]byte("?")) // what arrives is all that counts
		_ = listener.SetReadDeadline(time.Now().Add(100 * time.Microsecond))
		if _, _, err := listener.ReadFrom(make([]byte, 1)); err == nil {
			t.Errorf("a datagram has reached %s", address)
			return
		}
	}
}

// The gate accepts established connections early, but only ours, and only while they have the right.
func TestEstablishedConnectionEndsWithItsRight(t *testing.T) {
	each(t, func(t *testing.T, variant string) {
		s, one, two, _ := newRouter(t, variant)
		s.apply(changes(netstate.Add, "network/1", parse(t, "inbound ipv4 br-1 published", "inbound ipv6 br-1 published")...))

		for family, address := range map[string]string{"ipv4": "10.9.3.2:80", "ipv6": "[fd09:3::2]:80"} {
			ours, foreign := openFlow(t, one, address), openFlow(t, two, address)
			for _, text := range []string{"confine " + family + " br-1", "inbound " + family + " br-3 nothing"} {
				if !ours(kerneltest.Limit) || !foreign(kerneltest.Limit) {
					t.Fatalf("before %q: %s does not answer", text, address)
				}
				s.apply(changes(netstate.Add, "network/2", parse(t, text)...))
				if ours(silence) {
					t.Errorf("with %q, an established flow goes on", text)
				}
				s.apply(changes(netstate.Remove, "network/2", parse(t, text)...))
			}

			program := map[string]string{"ipv4": "iptables", "ipv6": "ip6tables"}[family]
			s.run(program + " -P FORWARD DROP")
			if !ours(kerneltest.Limit) || foreign(silence) {
				t.Errorf("%s: want only our flow to pass the policy DROP", family)
			}
		}
	})
}

// openFlow returns a function that sends a datagram, always from the same socket, and reports whether it is answered.
func openFlow(t *testing.T, namespace, address string) func(limit time.Duration) bool {
	var conn net.Conn
	if err := kerneltest.Do(namespace, func() (err error) { conn, err = net.Dial("udp", address); return err }); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })

	return func(limit time.Duration) bool {
		_, _ = conn.Write([]byte("?")) // the read fails too
		_ = conn.SetReadDeadline(time.Now().Add(limit))
		_, err := conn.Read(make([]byte, 64))
		return err == nil
	}
}
