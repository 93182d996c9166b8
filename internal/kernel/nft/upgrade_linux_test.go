package nft_test

import (
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// upgradeTo simulates a daemon of another release that takes over the tables; see [nft.Filter.ActAsRelease].
func (s *scratch) upgradeTo(release int, options nft.Options) {
	s.t.Helper()
	before := s.observed()
	options.Table = "libnetwork-test"
	s.filter = s.open(options)
	s.filter.ActAsRelease(release)
	if diff := cmp.Diff(before, s.observed()); diff != "" {
		s.t.Fatalf("release %d has other intents (-before +after):\n%s", release, diff)
	}
}

// tables lists the tables with their handles. The handle changes when a table is replaced.
func (s *scratch) tables() string { return s.run("nft", "--json", "list", "tables") }

// passedDuring sends one datagram after another from the first container to a port of the second while change runs, and
// counts those that enter and leave the bridge.
func (b *bridged) passedDuring(port uint16, change func()) (sent, passed int) {
	b.t.Helper()
	b.run("nsenter", "--net="+b.containers[0], "ip", "neighbour", "replace", "10.0.0.2", "lladdr", "02:00:00:00:00:02", "dev", "eth0")
	b.run("nft", `table bridge watch {
		chain sent { type filter hook prerouting priority -500; ip protocol udp counter; }
		chain passed { type filter hook postrouting priority 500; ip protocol udp counter drop; }; }`)
	defer b.run("nft", "delete table bridge watch")
	sendDuring(b.t, b.containers[0], netip.AddrPortFrom(netip.MustParseAddr("10.0.0.2"), port), change)
	counts := regexp.MustCompile(`packets \d+ `).FindAllString(b.run("nft", "list table bridge watch"), -1)
	if _, err := fmt.Sscanf(strings.Join(counts, ""), "packets %d packets %d", &sent, &passed); err != nil || sent == 0 {
		b.t.Fatalf("the counters are %q: %v", counts, err)
	}
	return sent, passed
}

func TestUpgradeMissesNoPacket(t *testing.T) {
	egress := []string{"enforce by 00000001", "egress veth1 place 0 by 00000001", "reach 10.0.0.0/24 udp:80 by 00000001"}
	inbound := []string{"restrict veth2 place 0 by 00000002", "ports udp:80 by 00000002", "permit 10.0.0.0/24 by 00000002"}
	for name, c := range map[string]struct {
		port    uint16
		intents []string
	}{
		"egress policy":  {90, egress},
		"inbound policy": {90, inbound},
		"forged source":  {90, []string{"bound veth1"}},
		"isolated ports": {90, []string{"isolate veth1", "isolate veth2"}},
		"allowed":        {80, slices.Concat(egress, inbound)},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBridged(t, 2)
			b.apply(changes(netstate.Add, "network/1", parse(t, slices.Concat(c.intents, []string{"guard br-1", "allow br-1 to br-1"})...)...))
			tables, want := b.tables(), 0
			sent, passed := b.passedDuring(c.port, func() {
				for round := range kerneltest.Count(2, 30) {
					b.upgradeTo(round+1, nft.Options{})
				}
			})
			if c.port == 80 {
				want = sent
			}
			if passed != want {
				t.Errorf("%d of %d datagrams passed, want %d", passed, sent, want)
			}
			if b.tables() != tables {
				t.Error("a table was replaced")
			}
		})
	}
}

// After an upgrade, the tables must equal freshly created ones, whatever the other release had left in them.
func TestUpgradedEqualsFresh(t *testing.T) {
	kerneltest.RequireRoot(t)
	_, noIPsec := os.Stat("/proc/sys/net/core/xfrm_acq_expires")
	options := nft.Options{IPsec: noIPsec == nil, ConnectionLimit: limitOf(100), Group: 108}
	s := everyFeature(t, options)
	s.apply(changes(netstate.Add, "network/2", parse(t, "masquerade 10.9.1.0/24 as 192.0.2.1", "masquerade 172.19.0.0/16")...))
	listing := func() []string {
		return slices.Sorted(strings.Lines(s.run("nft", "--terse", "--stateless", "list", "ruleset")))
	}
	fresh, tables := listing(), s.tables()
	for release := 1; release <= 2; release++ {
		s.upgradeTo(release, nft.Options{IPsec: options.IPsec, LoopbackProxied: true})
		if set := s.run("nft", "list set bridge libnetwork-test-egress tags"); strings.Contains(set, "type mark") != (release == 2) {
			t.Errorf("release %d has a set of the wrong type:\n%s", release, set)
		}
		s.run("nft", `add element inet libnetwork-test loopback { "stale" comment "network/1: unknown here" }
			add element inet libnetwork-test masquerade4 { 172.20.0.0/16 comment "stale" }`)
		s.upgradeTo(0, options)
		if diff := cmp.Diff(fresh, listing()); diff != "" || s.tables() != tables {
			t.Errorf("after release %d: replaced: %t; (-fresh +upgraded):\n%s", release, s.tables() != tables, diff)
		}
		if all := s.run("nft", "list", "ruleset"); strings.Contains(all, "stale") || !strings.Contains(all, "example.net") {
			t.Errorf("after release %d: an unknown element has stayed, or a DNS answer's has gone:\n%s", release, all)
		}
	}
}

// A map that is read back with another type than it was written with would be replaced in each upgrade.
func TestUpgradeKeepsUnchangedMaps(t *testing.T) {
	s := newScratch(t, nft.Options{})
	s.apply(changes(netstate.Add, "network/1", all(t)...))
	listMaps := func() []string {
		return regexp.MustCompile(`map \S+ { # handle \d+`).FindAllString(s.run("nft", "--handle", "--terse", "list", "ruleset"), -1)
	}

	before := listMaps()
	s.upgradeTo(1, nft.Options{LoopbackProxied: true})

	if diff := cmp.Diff(before, listMaps()); diff != "" || len(before) == 0 {
		t.Errorf("%d maps (-before +after):\n%s", len(before), diff)
	}
}

// Another release may have stored a different intent in an element's comment. The upgrade must correct that, which simply
// adding the element again would not do.
func TestUpgradeCorrectsComments(t *testing.T) {
	s := newScratch(t, nft.Options{})
	s.apply(changes(netstate.Add, "network/1", all(t)...))
	before := s.observed()
	s.run("nft", `delete element inet libnetwork-test-guard guard { "br-1" }
		add element inet libnetwork-test-guard guard { "br-1" comment "network/1: loopback br-1" }`)
	s.filter = s.open(nft.Options{Table: "libnetwork-test", LoopbackProxied: true})
	if diff := cmp.Diff(before, s.observed()); diff != "" {
		t.Errorf("(-before +after):\n%s", diff)
	}
}

func TestInterruptedUpgradeKeepsEveryIntent(t *testing.T) {
	s := newScratch(t, nft.Options{})
	s.apply(slices.Concat(onlyFromSecond(t), changes(netstate.Add, "network/2", all(t)...)))
	before, tables := s.observed(), s.tables()
	batches := 1
	for ended := false; !ended; batches++ {
		dying := s.open(nft.Options{Table: "libnetwork-test"})
		dying.ActAsRelease(kerneltest.Count(1, 2))
		ended = dying.UpgradeWithin(batches) == nil
		s.filter = s.open(nft.Options{Table: "libnetwork-test"})
		if diff := cmp.Diff(before, s.observed()); diff != "" || s.tables() != tables {
			t.Fatalf("after %d transactions: replaced: %t; (-before +after):\n%s", batches, s.tables() != tables, diff)
		}
		if batches > 50 {
			t.Fatal("the upgrade does not end")
		}
	}
	if batches < 4 {
		t.Errorf("the upgrade was interrupted only %d times", batches-2)
	}
}

// An upgrade must apply a new connection limit, although the kernel's counters keep the limit with which they were created.
func TestUpgradeAppliesAnotherConnectionLimit(t *testing.T) {
	b := newScratch(t, nft.Options{ConnectionLimit: limitOf(100)}).bridge(1)
	b.count(0, 1)
	b.flood(0, 50)
	b.upgradeTo(0, nft.Options{ConnectionLimit: limitOf(400)})
	b.flood(0, 600)
	if got := b.tracked("udp"); got < 300 || got > 50+400 {
		t.Errorf("%d connections are tracked, but UDP may use three quarters of 400", got)
	}
}

func TestUpgradeOnOlderKernels(t *testing.T) {
	kerneltest.NeedEveryKernel(t)
	t.Run("every feature", func(t *testing.T) {
		options := nft.Options{IPsec: true, ConnectionLimit: limitOf(100), Group: 108}
		s := everyFeature(t, options)
		tables := s.tables()
		s.upgradeTo(2, options)
		if s.tables() != tables {
			t.Error("a table was replaced")
		}
	})
	t.Run("connection limit", TestUpgradeAppliesAnotherConnectionLimit)
}
