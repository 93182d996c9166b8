package nft_test

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

const longAddress = "fd00:1111:2222:3333:4444:5555:6666:7777"

// everyFeature fills every set of the host's tables, those too that packets fill.
func everyFeature(t *testing.T, options nft.Options) *scratch {
	b := newScratch(t, options).bridge(3)
	b.apply(onlyFromSecond(t))
	b.want(b.containers[0], 2, "udp", 80, true)
	if err := kerneltest.Do(b.containers[0], func() error { return sendProtocol("10.0.0.2", "fd00::2") }); err != nil {
		t.Fatal(err)
	}
	b.count(2, 1<<32-1)
	b.flood(2, 200)
	b.apply(changes(netstate.Add, "endpoint/"+strings.Repeat("0123456789abcdef", 4), slices.DeleteFunc(slices.Concat(all(t), parse(t,
		"separate br-2", "isolate veth7", "tunneled 4097 port 4788 encrypted", "tunneled 16777215 port 4789 channeled", "encrypting wg-1",
		"gateway vx-1 mac 02:00:00:00:00:01", "gateway vx-1 address 10.64.0.1", "gateway vx-1 address "+longAddress,
		"admit 192.0.2.2 to 4097", "admit 2001:db8::2 to 4097", "masquerade 10.9.0.0/24 as 192.0.2.1", "masquerade fd09::/64",
		"open tcp 172.18.0.2:81", "open udp [fd00::2]:70-80", "publish tcp ["+longAddress+"]:65535 to ["+longAddress+"]:65535",
		"sender veth0123456789a 02:00:00:00:00:02 "+longAddress, "restrict veth7 place 0 by 00000007", "restrict veth7 place 1 by 80000002",
		"permit 10.1.0.0/16 by 80000002", "permit fd01::/64 by 80000002", "ports tcp:80-90 by 80000002", "ports icmp by 80000002",
		"ports udp:53 by 80000002", "ports sctp:7-9 by 80000002",
		"filter tcp 172.18.0.2:8080", "clients tcp 172.18.0.2:8080 from 192.0.2.0/24",
		"proxy tcp 0.0.0.0:8080-8082", "proxied tcp 0.0.0.0:8080-8082 from 127.0.0.0/8", "proxy udp [::]:53", "proxied udp [::]:53 from ::1/128",
		"covered 172.18.0.2", "covered "+longAddress,
		"proxy tcp 192.0.2.1:80", "proxy tcp ["+longAddress+"]:65535", "proxied tcp ["+longAddress+"]:65535 from "+longAddress+"/128",
		"enforce by 00000009", "audit by 8000000a", "egress veth7 place 0 by 00000009", "egress veth7 place 1 by 8000000a", "egress veth8 place 0 by fffd0000",
		"reach 10.0.0.0/8 tcp:80-90 by 00000009", "reach ::/0 all by 00000009", "reach 10.0.0.2 icmp by 00000009", "reach fd00::2 udp:53 by 8000000a",
		"await veth7 in 8badf00d", "await veth8 in fffd0000", "settled 10.0.0.2 in 8badf00d", "settled "+longAddress+" in 8badf00d",
		"resolve veth7 172.18.0.2 at 172.17.0.1", "resolve veth7 "+longAddress+" at "+longAddress,
		"filter udp [fd00::2]:8080-8500", "clients udp [fd00::2]:8080-8500 from 2001:db8::/64",
	)), func(i netstate.Intent) bool { return i.Link == "veth1" })...))
	for _, address := range []netip.Addr{netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr(longAddress)} {
		b.ok(b.filter.Grant([]netstate.Grant{
			{Link: "veth7", Address: address, Open: []netstate.GrantPort{{}, {Checked: true}, {Protocol: netstate.ICMP}}, Names: []string{strings.Repeat("long.", 40) + "org"}, Life: time.Hour},
			{Link: "veth8", Address: address, Open: []netstate.GrantPort{{Protocol: netstate.TCP, Port: 443}, {Protocol: netstate.TCP, Port: 80, Checked: true}}, Names: []string{"example.org", `a\"b.example.org`, "example.net"}, Life: time.Hour},
		}))
	}
	m := &mesh{hosts: []*scratch{nil, b.scratch, nil}}
	for table, links := range map[string][]string{"libnetwork-one": {"mesh"}, "libnetwork-two": {"mesh", "mesh-enc"}} {
		want := m.ingress(1)
		want.BackendMTU = 1370
		want.MayStay = []netstate.ServicePort{{Port: 8080}, {Port: 8080, IPv6: true}}
		want.Links, want.Filters = links, parse(t, "filter tcp 172.18.0.2:8080", "clients tcp 172.18.0.2:8080 from 192.0.2.0/24", "filter udp [fd00::2]:8080")
		want.Ports[0].Addresses = []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr(longAddress)}
		kept, shifted := want.Ports[1], want.Ports[0]
		kept.Port, kept.PortEnd, shifted.Port, shifted.PortEnd = 80, 2080, 9000, 9010
		want.Ports = append(want.Ports, kept, shifted)
		m.apply(t, 1, &nft.Ingress{Table: table}, want)
	}
	return b.scratch
}

func TestSavedRulesetLoads(t *testing.T) {
	kerneltest.RequireRoot(t)
	_, noIPsec := os.Stat("/proc/sys/net/core/xfrm_acq_expires")
	options := nft.Options{Table: "libnetwork-test", AcceptMark: 0x10, AcceptMask: 0xf0, LoopbackProxied: true, IPsec: noIPsec == nil, ConnectionLimit: limitOf(100), Group: 108}
	running := everyFeature(t, options)
	running.run("nft", "table inet operator { chain input { type filter hook input priority 0; tcp dport 23 drop; }; }")
	saved, file := running.run("nft", "list", "ruleset"), filepath.Join(t.TempDir(), "nftables.conf")
	if err := os.WriteFile(file, []byte(saved), 0o600); err != nil {
		t.Fatal(err)
	}
	for table := range strings.SplitSeq(saved, "\ntable ") {
		for _, use := range regexp.MustCompile(`(\S+) @([\w-]+)`).FindAllStringSubmatch(table, -1) {
			if !strings.HasSuffix(use[1], "map") && strings.Contains(table, "\tmap "+use[2]+" {") {
				t.Errorf("%q: Linux 6.1 cannot test whether a map has a key", use[0])
			}
		}
	}
	booted := newScratch(t, options)
	booted.run("nft", "-f", file)
	rules := func(listing string) []string {
		return regexp.MustCompile(`(?m)^\t\t\S.* comment "[^:"]*"$`).FindAllString(listing, -1)
	}
	if diff := cmp.Diff(rules(saved), rules(booted.run("nft", "list", "ruleset"))); diff != "" || len(rules(saved)) < 100 {
		t.Errorf("of %d rules, some have changed (-saved +loaded):\n%s", len(rules(saved)), diff)
	}

	// A repair finds the stale intents and removes them, which leaves no table of the filter.
	parts, err := booted.filter.Observe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	applied := running.observed()
	for _, stale := range booted.observed() {
		if !slices.Contains(applied, stale) {
			t.Errorf("%q was never applied", stale)
		}
	}
	booted.apply(netstate.Diff(parts, nil))
	if left := booted.run("nft", "list", "tables"); strings.Contains(left, "libnetwork-test") || !strings.Contains(left, "operator") {
		t.Errorf("tables after the repair:\n%s", left)
	}

	// A running process notices a reload, too.
	running.run("nft", "flush ruleset; include \""+file+"\"")
	if got := running.observed(); len(got) != 0 {
		t.Errorf("the reloaded tables pass for the original: %q", got)
	}
}

func TestLongCommentsKeepTheirOwner(t *testing.T) {
	s, owner := newScratch(t, nft.Options{}), "endpoint/"+strings.Repeat("0123456789abcdef", 4)
	intent := netstate.Intent{Kind: netstate.Sender, Link: "veth0123456789a", MAC: netstate.MAC{2}, Source: netip.MustParseAddr(longAddress)}
	s.apply(changes(netstate.Add, owner, intent))
	if got := s.observed(); !slices.Equal(got, []string{owner + " " + intent.String()}) {
		t.Errorf("observed %q", got)
	}
}

// sendProtocol sends a packet without ports (RFC 3692), and one with them, to each address.
func sendProtocol(addresses ...string) error {
	for _, address := range addresses {
		for network, to := range map[string]string{"ip:253": address, "udp": net.JoinHostPort(address, "80")} {
			conn, err := net.Dial(network, to)
			if err != nil {
				return err
			}
			_, err = conn.Write([]byte("some data"))
			if err := errors.Join(err, conn.Close()); err != nil {
				return err
			}
		}
	}
	return nil
}

// The nft program cannot load the NFQUEUE target, which only a kernel without the queue statement gets.
func TestSavedRulesForServerNamesLoad(t *testing.T) {
	running := newScratch(t, nft.Options{})
	running.apply(changes(netstate.Add, "network/1", parse(t, "enforce by 00000001", "checknames by 00000001")...))
	withoutTarget := func(s *scratch) string {
		return regexp.MustCompile(`(?m)^.*NFQUEUE target"\n`).ReplaceAllString(s.run("sh", "-c", "nft list ruleset 2>/dev/null"), "")
	}
	saved, file := withoutTarget(running), filepath.Join(t.TempDir(), "nftables.conf")
	running.ok(os.WriteFile(file, []byte(saved), 0o600))

	booted := newScratch(t, nft.Options{})
	booted.run("nft", "-f", file)
	if diff := cmp.Diff(saved, withoutTarget(booted)); diff != "" || !strings.Contains(saved, "ct label") {
		t.Errorf("the rules have changed (-saved +loaded):\n%s", diff)
	}
}

func TestSavedRulesForServerNamesLoadInTheGuest(t *testing.T) {
	kerneltest.NeedGuest(t)
	TestSavedRulesForServerNamesLoad(t)
}
