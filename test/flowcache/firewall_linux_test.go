package flowcache

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// wantEnded keeps the connections busy for 1.5 s, and then wants none to carry data.
func (l *lab) wantEnded(cause string, pairs ...pair) {
	l.Helper()
	for end := time.Now().Add(1500 * time.Millisecond); time.Now().Before(end) && len(pairs) > 0; {
		if pass(pairs[0].client, pairs[0].server, 11, silence) != nil {
			pairs = pairs[1:]
		}
	}
	for _, p := range pairs {
		if pass(p.client, p.server, 11, silence) == nil {
			l.Errorf("%s outlives %s", p.name, cause)
		}
	}
}

func TestOperatorEndsOpenConnections(t *testing.T) {
	l := newLab(t, setup{hosts: 2})
	l.overlay("plain")
	for _, c := range []struct{ path, hook, match string }{
		{"port", "prerouting priority -300", "tcp dport 81"},
		{"outbound", "forward priority 0", "tcp dport 80"},
		{"port", "postrouting priority 200", "tcp dport 80"},
		{"plain-mesh", "forward priority 0", "tcp dport 80"},
		{"plain", "input priority 0", "udp dport 4788 @th,224,16 != 0x0806"}, // ARP keeps the other host up
	} {
		pairs := []pair{l.hot(c.path, 0), l.hot(c.path, 1)}
		l.on(first, "nft 'table inet operator { chain c { type filter hook %s; %s drop; }; }'", c.hook, c.match)
		l.wantEnded("a drop at "+c.hook, pairs...)
		l.on(first, "nft delete table inet operator")
		for _, p := range pairs {
			p.close()
		}
	}
	p := l.hot("plain", 0)
	l.on(second, "nft 'table inet operator { chain c { type filter hook output priority 0; udp dport 4788 drop; }; }'")
	l.wantEnded("a drop of VXLAN at the sender", p)
	p = l.hot("outbound", 0)
	l.on(first, "ip route add blackhole %s", lanAddress(outside, 0))
	l.wantEnded("a route", p)
}

// The kernel reports no element that a packet adds to a set, as it reports no change of an ipset. Only the lease ends the connection.
func TestUnreportedChangeEndsOpenConnection(t *testing.T) {
	l := newLab(t, setup{hosts: 1})
	l.on(first, `nft 'table ip operator { set banned { type ipv4_addr; flags dynamic; }
		chain c { type filter hook prerouting priority -300; ip protocol icmp add @banned { ip saddr }; tcp dport 81 ip saddr @banned drop; }; }'`)
	p := l.hot("port", 0)
	l.on(outside, "busybox ping -c 1 %s", lanAddress(first, 0))
	l.wantEnded("a ban", p)
}

// A container that leaves the fast path leaves the cache with the call that does it.
func TestPoliciesAndLabels(t *testing.T) {
	l := newLab(t, setup{hosts: 2})
	l.overlay("plain")
	e, local := l.engines[first], l.networks["local"]
	for container, name := range map[string]string{"port": "port", "outbound": "outbound", "plain-backend": "plain"} {
		p := l.hot(name, 0)
		l.label(first, container, cnm.LabelFullPath, "true")
		l.wantFullPath("with the label", p)
		l.label(first, container, cnm.LabelFullPath, "false")
		l.wantCached(p)
	}

	p := l.hot("outbound", 0)
	fixture.OK(t, e.CreatePolicy(t.Context(), local, fixture.Must[engine.Policy](t)(engine.NewEgressPolicy("out", "app=outbound", "192.0.2.0/24:80"))))
	l.wantFullPath("under an egress policy", p)

	// An ingress policy closes the port to new connections, and leaves open ones, as without the cache.
	p = l.hot("port", 0)
	fixture.OK(t, e.CreatePolicy(t.Context(), local, fixture.Must[engine.Policy](t)(engine.NewPolicy("in", "app=port", []string{"app=outbound"}))))
	l.wantCached(p)
	fixture.WantSilence(t, l.machines[outside], "tcp", l.paths["port"].to[0].String())

	fixture.OK(t, fixture.Must[*engine.Container](t)(e.Container("port")).Delete(t.Context()))
	if pass(p.client, p.server, 11, silence) == nil {
		t.Error("a removed container still receives")
	}
}

// wantSaid waits until doctor's findings on the cache, and why's steps for the published port, have the texts.
func (l *lab) wantSaid(finding, step string) {
	l.Helper()
	o := diag.Options{Engine: l.engines[first]}
	var said string
	defer func() {
		if l.Failed() {
			l.Log(said)
		}
	}()
	fixture.Eventually(l.T, fmt.Sprintf("%q and %q", finding, step), func() bool {
		said = ""
		for _, f := range fixture.Must[[]httpapi.Finding](l)(doctor.Doctor(l.Context(), o)) {
			if f.Check == "flow-cache" {
				said += f.Level + ": " + f.Message + "\n"
			}
		}
		said += fmt.Sprint(fixture.Must[httpapi.Explanation](l)(why.Explain(l.Context(), o, lanAddress(outside, 0).String(), lanAddress(first, 0).String(), 81, "tcp")).Steps)
		return strings.Contains(said, finding) && strings.Contains(said, step)
	})
}

// The cache leaves an uplink while another program must see all of its packets.
func TestCacheYields(t *testing.T) {
	l := newLab(t, setup{hosts: 1})
	p := l.hot("port", 0)
	l.wantSaid("ok: the flow cache is on "+uplink, `the flow cache on "phys0" forwards it`)
	for _, c := range []struct{ do, undo, reason string }{
		{"tc qdisc add dev phys0 ingress", "tc qdisc del dev phys0 ingress", "has an ingress or clsact qdisc"},
		{"iptables-nft -A INPUT -p sctp -j NFQUEUE", "iptables-nft -F INPUT", `table "filter" has a queue rule`},
		{"iptables-nft -A INPUT -m quota --quota 9", "nft delete table ip filter", `table "filter" has a quota rule`},
		{"nft 'table inet plan { chain c { quota over 9 mbytes drop; }; }'", "nft flush chain inet plan c", `table "plan" has a quota rule`},
		{"nft 'table ip ids { chain c { type filter hook forward priority 0; tcp dport 9 dup to 192.0.2.2; }; }'", "nft delete table ip ids", `table "ids" has a dup rule`},
		{"iptables-nft -A FORWARD -m limit -j ACCEPT", "iptables-nft -F FORWARD", `table "filter" has a limit rule (family ip, chain "FORWARD", handle`},
	} {
		fixture.Run(t, l.machines[first], "sh", "-ec", c.do)
		l.wantSaid("warning: the setting flowcache has no effect", c.reason)
		l.wantFullPath("after "+c.do, p)
		fixture.Run(t, l.machines[first], "sh", "-ec", c.undo)
		l.wantCached(p)
	}
	l.label(first, "port", cnm.LabelFullPath, "true")
	l.wantSaid("ok: the flow cache is on", "the container has the label dnet.fullpath")
	l.restart(func(c *engine.Config) { c.DisableFastPath = true })
	l.wantSaid("has no effect: the setting disablefastpath is on", "the firewall sees all packets: the setting disablefastpath is on")
	l.wantFullPath("with disablefastpath", l.dial("outbound", 0))
}

func TestCacheStartsOnceRuleIsGone(t *testing.T) {
	l := newLab(t, setup{hosts: 1, script: "nft 'table inet plan { chain c { quota over 9 mbytes drop; }; }'"})
	l.wantSaid(`table "plan" has a quota rule`, "")
	l.on(first, "nft delete table inet plan")
	l.hot("port", 0)
}

func TestCacheNoticesWhatSendsNoEvent(t *testing.T) {
	kerneltest.NeedLong(t)
	t.Parallel()
	l := newLab(t, setup{hosts: 1})
	p := l.hot("port", 0)
	l.exchange(p, 1, 16<<20) // far beyond the window that conntrack knows
	resetSysctls := func() {
		l.on(first, "sysctl -qw net.netfilter.nf_conntrack_tcp_be_liberal=0 net.netfilter.nf_conntrack_tcp_ignore_invalid_rst=0")
		fixture.Eventually(t, "the sysctls", func() bool { return l.sysctls() == "1 1" })
	}
	resetSysctls()
	l.on(first, "iptables-legacy -A FORWARD -m limit -j ACCEPT")
	l.wantSaid(`has a limit rule (iptables-legacy, chain "FORWARD", number 1)`, "the firewall sees all packets")
	resetSysctls()
	l.wantFullPath("beside a limit", p)
	l.on(first, "iptables-legacy -R FORWARD 1 -j ACCEPT")
	l.wantCached(p)
}

func TestCacheFollowsUplinks(t *testing.T) {
	l := newLab(t, setup{hosts: 1})
	l.hot("port", 0)
	l.sh(l.hub, "ip link add late master hub up type veth peer name phys1 netns %s", l.machines[first])
	l.on(first, "ip link set phys1 up; ip addr add 198.51.100.1/24 dev phys1; ip link add other up type bridge; ip addr add 203.0.113.1/24 dev other")
	l.on(outside, "ip addr add 198.51.100.3/24 dev %s", uplink)
	l.wantSaid("the flow cache is on phys0, phys1; not on other: it is a bridge", "")
	l.on(first, "ip link del phys1")
	l.wantSaid("the flow cache is on phys0;", "")
}
