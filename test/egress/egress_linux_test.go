package egress

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

var (
	nothing    = []try{{"tcp", 80, false}, {"udp", 80, false}, {"icmp", 0, false}}
	everything = []try{{"tcp", 80, true}, {"udp", 80, true}, {"icmp", 0, true}}
	onlyWeb    = []try{{"tcp", 80, true}, {"tcp", 90, false}, {"udp", 80, false}, {"icmp", 0, false}}
)

// eachHost runs a test with both firewall backends, one of them with br_netfilter.
func eachHost(t *testing.T, run func(*site)) {
	t.Parallel()
	for backend, bridged := range map[string]int{"nftables": 0, "iptables": 1} {
		t.Run(backend, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, backend)
			fixture.Run(t, s.Host, "sysctl", "-qe", fmt.Sprint("net.bridge.bridge-nf-call-iptables=", bridged), fmt.Sprint("net.bridge.bridge-nf-call-ip6tables=", bridged))
			run(s)
			s.wantNoDrift()
		})
	}
}

func TestAddressesAndContainers(t *testing.T) {
	eachHost(t, func(s *site) {
		kerneltest.Serve(s, s.Host, "host", 80)
		host := []netip.Addr{s.network.Subnets4[0].Gateway.Addr(), s.network.Subnets6[0].Gateway.Addr()}
		db, web := s.add("db", "db"), s.add("web", "web")
		s.create("shut", "app=build")
		build := s.add("build", "build", engine.Publish("8080:80", "8080:80/udp"))
		s.want(build.Namespace(), append(append(remote(), host...), db.Addresses()...), nothing...)
		s.want(web.Namespace(), append(remote(), build.Addresses()...), everything...)
		s.want(s.Host, build.Addresses(), everything...)
		s.want(s.Neighbor, addresses(kerneltest.HostIPv4, kerneltest.HostIPv6), try{"tcp", 8080, true}, try{"udp", 8080, true})

		s.create("some", "app=build", "app=db:80", "service:webs:85-95/udp", "198.51.100.0/24:70-85", "198.51.100.2:80-89", "[2001:db8:2::/64]:80", host[0].String(), host[1].String())
		s.want(build.Namespace(), append(remote(), append(db.Addresses(), s.add("db2", "db").Addresses()...)...), onlyWeb...)
		s.want(build.Namespace(), web.Addresses(), append(nothing, try{"udp", 90, true})...)
		s.want(build.Namespace(), host, everything...)

		// The policies hold on the container's other networks.
		second := fixture.Must[*engine.Network](s)(s.engine.EnsureNetwork(s.Context(), "a", engine.WithIPv6()))
		fixture.OK(s, build.Connect(s.Context(), second))
		fixture.OK(s, web.Connect(s.Context(), second))
		s.want(build.Namespace(), append(web.Addresses(), addresses(other4, other6)...), try{"tcp", 80, false}, try{"icmp", 0, false})
		s.want(build.Namespace(), remote(), onlyWeb...)

		s.remove("some")
		s.remove("shut")
		s.want(build.Namespace(), remote(), everything...)
		if tables := fixture.Run(s, s.Host, "nft", "list", "tables"); strings.Contains(tables, "egress") {
			s.Errorf("without policies there are tables:\n%s", tables)
		}
	})
}

func TestNames(t *testing.T) {
	eachHost(t, func(s *site) {
		s.create("names", "app=build", "*.example.org:80", "alias.example.com")
		build, twin, free := s.add("build", "build"), s.add("twin", "build"), s.add("free", "free")
		s.resolve(free, "www.example.org", dns.RcodeSuccess) // so that the answer is cached
		s.want(build.Namespace(), remote(), nothing...)
		s.resolve(build, "WWW.Example.org", dns.RcodeSuccess)
		s.resolve(build, "private.example.org", dns.RcodeSuccess)
		s.resolve(build, "free", dns.RcodeSuccess)
		s.want(build.Namespace(), remote(), onlyWeb...)
		s.want(build.Namespace(), addresses(other4, other6, private4), try{"tcp", 80, false})
		s.want(free.Namespace(), addresses(other4, other6, private4), try{"tcp", 80, true})
		s.want(twin.Namespace(), remote(), nothing...)

		for _, name := range []string{"example.org", "secret.example.net", "www.notexample.org", `a\.example.org`, "edge.cdn.test"} {
			s.resolve(twin, name, dns.RcodeNameError)
			if _, asked := s.asked.Load(name + "."); asked {
				s.Errorf("%s was forwarded", name)
			}
		}
		_ = kerneltest.Do(twin.Namespace(), func() error {
			_, _, err := (&dns.Client{Timeout: silence}).Exchange(new(dns.Msg).SetQuestion("direct.example.org.", dns.TypeA), kerneltest.NeighborIPv4+":53")
			return err
		})
		if _, asked := s.asked.Load("direct.example.org."); asked {
			s.Error("the container reaches another DNS server")
		}
		// A client may follow a CNAME itself.
		s.resolve(twin, "alias.example.com", dns.RcodeSuccess)
		s.resolve(twin, "edge.cdn.test", dns.RcodeSuccess)
		s.want(twin.Namespace(), remote(), everything...)

		s.create("private", "app=build", "10.99.0.0/16:80")
		s.want(build.Namespace(), addresses(private4), try{"tcp", 80, true})
		s.remove("names")
		s.want(twin.Namespace(), remote(), nothing...)
	})
}

// TestGrantsSurvive keeps what was resolved across a new network, a flushed ruleset and a restart, and ends it with its policy.
func TestGrantsSurvive(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	s.create("shut", "")
	s.create("names", "", "www.example.org:80", "www.example.org:90/udp")
	build := s.add("build", "build")
	namespace := build.Namespace()
	s.resolve(build, "www.example.org", dns.RcodeSuccess)
	fixture.OK(t, build.Connect(t.Context(), fixture.Must[*engine.Network](t)(s.engine.EnsureNetwork(t.Context(), "a", engine.WithIPv6()))))
	s.want(namespace, remote(), onlyWeb...)

	s.resolve(build, "www.example.org", dns.RcodeSuccess)
	fixture.Run(t, s.Host, "nft", "flush", "ruleset")
	fixture.Eventually(t, "the addresses are allowed again", func() bool {
		return strings.Count(fixture.Run(t, s.Host, "nft", "list", "ruleset"), "www.example.org") == 8
	})
	s.want(namespace, remote(), onlyWeb...)

	s.engine.Close()
	s.want(namespace, remote(), try{"udp", 90, true}, try{"tcp", 80, false}) // that port waits for the check of server names
	s.want(namespace, addresses(other4, other6), try{"udp", 90, false})
	s.open()
	fixture.Eventually(t, "the addresses are adopted", func() bool {
		return s.engine.Egress.Judge(build.Sandbox().ID, 6, netip.AddrPortFrom(remote()[1], 80)).By == "names.ci"
	})
	s.want(namespace, remote(), onlyWeb...)
	s.remove("names")
	s.want(namespace, remote(), nothing...)
	s.wantNoDrift()
}

// TestFirstConnections connects as soon as each answer is there. Each has a TTL of 1 and a new address.
func TestFirstConnections(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	s.create("names", "", "*.example.org:80")
	build, count := s.add("build", "build"), kerneltest.Count(300, 10_000)
	fixture.OK(t, kerneltest.Do(build.Namespace(), func() error {
		resolver, err := dns.Dial("udp", fixture.Embedded)
		for i := 0; err == nil && i < count; i++ {
			err = first(resolver, fmt.Sprintf("n%d.example.org.", i), []uint16{dns.TypeA, dns.TypeAAAA}[i%2])
		}
		if resolver != nil {
			err = errors.Join(err, resolver.Close())
		}
		return err
	}))
	dropped := func() string {
		return regexp.MustCompile(`counter packets \d+`).FindString(fixture.Run(t, s.Host, "sh", "-c", "nft list set bridge $(nft list tables bridge | grep -o '[^ ]*-egress') counted-egress-drop"))
	}
	if got := dropped(); got != "" || s.serial.Load() < uint32(count) {
		t.Errorf("%d connections to %d addresses: dropped: %q", count, s.serial.Load(), got)
	}
	t.Logf("0 of %d first connections lost", count)
	s.want(build.Namespace(), remote(), try{"tcp", 80, false})
	if dropped() == "" {
		t.Error("drops are not counted")
	}
}

// TestRawPackets sends what no socket would: nothing without a connection leaves the host.
func TestRawPackets(t *testing.T) {
	eachHost(t, func(s *site) {
		s.create("shut", "app=build")
		bridge := s.engine.Parts(s.network.Owner())[0].Links[0].MAC
		wire := kerneltest.NewTap(s, s.Neighbor, "eth0")
		for _, app := range []string{"build", "free"} {
			c := s.add(app, app)
			s.want(c.Namespace(), remote(), try{"tcp", 80, app == "free"}) // so that no packet waits for a neighbour
			tap, mac := kerneltest.NewTap(s, c.Namespace(), "eth0"), c.Endpoints()[0].MAC
			for i, own := range c.Addresses() {
				const ack, synAck = 16, 18
				from, to := netip.AddrPortFrom(own, 80), netip.AddrPortFrom(remote()[i], 4000)
				for _, packet := range [][]byte{
					kerneltest.Segment(from, to, 1, 1, synAck, "secret of "+app), kerneltest.Segment(from, to, 1, 1, ack, "secret of "+app),
					kerneltest.ICMP(own, to.Addr(), []byte{0, 135}[i], 0, []byte("secret of "+app+", padded to a solicitation")),
					kerneltest.Datagram(from, to, "secret of "+app),
				} {
					tap.Send(kerneltest.Frame(bridge, mac, packet))
				}
			}
		}
		for range kerneltest.Poll(kerneltest.Limit) {
			if wire.Saw("secret of free") {
				break
			}
		}
		if !wire.Saw("secret of free") || wire.Saw("secret of build") {
			s.Errorf("on the wire: from a free container %t, from a confined one %t", wire.Saw("secret of free"), wire.Saw("secret of build"))
		}
	})
}

func TestAudit(t *testing.T) {
	eachHost(t, func(s *site) {
		audit := s.policy("audit", "app=build", "www.example.org:90")
		audit.Egress.Audit = true
		fixture.OK(s, s.engine.CreatePolicy(s.Context(), s.network, audit))
		build, db := s.add("build", "build"), s.add("db", "db")
		s.resolve(build, "edge.example.net", dns.RcodeSuccess)
		s.resolve(build, "www.example.org", dns.RcodeSuccess)
		s.want(build.Namespace(), append(remote(), db.Addresses()...), everything...)
		if rules := fixture.Run(s, s.Host, "nft", "list", "ruleset"); !regexp.MustCompile(`set counted-egress-audit \{[^}]*counter packets`).MatchString(rules) {
			s.Errorf("nothing was counted:\n%s", rules)
		}
		// Beside an enforced policy it allows nothing.
		s.create("shut", "app=build")
		s.want(build.Namespace(), remote(), append(nothing, try{"tcp", 90, false})...)
	})
}

func TestUnfilteredLinks(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	refused := func(err error, says string) {
		t.Helper()
		if !errors.Is(err, engine.Unsupported) || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want %q", err, says)
		}
	}
	lan := fixture.Must[*engine.Network](t)(s.engine.EnsureNetwork(t.Context(), "lan", engine.WithDriver("macvlan"), engine.WithSubnet("10.77.0.0/24"), engine.WithOption("parent", kerneltest.LanLink)))
	build := s.add("build", "build", engine.WithNetwork(lan))
	refused(s.engine.CreatePolicy(t.Context(), s.network, s.policy("shut", "")), `network "lan" of driver "macvlan"`)
	fixture.OK(t, build.Disconnect(t.Context(), lan))
	s.create("shut", "")
	refused(build.Connect(t.Context(), lan), `network "lan" of driver "macvlan"`)

	fixture.Run(t, s.Host, "ip", "link", "add", "side0", "type", "veth", "peer", "name", "side1", "netns", build.Namespace())
	refused(s.engine.CreatePolicy(t.Context(), s.network, s.policy("more", "")), `interface "side1"`)
	var found []httpapi.Finding
	for _, f := range fixture.Must[[]httpapi.Finding](t)(doctor.Doctor(t.Context(), diag.Options{Engine: s.engine})) {
		if f.Check == "egress-policies" {
			found = append(found, f)
		}
	}
	if len(found) != 1 || found[0].Level != httpapi.LevelError || !strings.Contains(found[0].Message, `"side1"`) {
		t.Errorf("doctor finds %+v", found)
	}
}

// TestWhy types the commands that the explanations suggest.
func TestWhy(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	s.create("shut", "app=build")
	build := s.add("build", "build")
	s.add("db", "db")
	explain := func(to string) httpapi.Explanation {
		return fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), diag.Options{Engine: s.engine}, "build", to, 80, "tcp"))
	}
	for to, want := range map[string]string{"db": "app=db:80/tcp", other6: "[" + other6 + "]:80/tcp", "www.example.org": "www.example.org:80/tcp"} {
		e := explain(to)
		typed := regexp.MustCompile(`dnet policy create (\w+)\.ci --egress --for app=build --allow '?([^']+)'?$`).FindStringSubmatch(e.Next)
		if e.Outcome != httpapi.OutcomeDropped || typed == nil || typed[2] != want {
			t.Fatalf("to %s: %+v", to, e)
		}
		s.create(typed[1], "app=build", typed[2])
		if e := explain(to); e.Outcome == httpapi.OutcomeDropped || !strings.Contains(fmt.Sprint(e.Steps), typed[1]+".ci") {
			t.Errorf("then to %s: %+v", to, e)
		}
	}
	before := explain(kerneltest.RemoteIPv4)
	s.resolve(build, "www.example.org", dns.RcodeSuccess)
	if after := explain(kerneltest.RemoteIPv4); before.Allowed || !after.Allowed || !strings.Contains(fmt.Sprint(after.Steps), `resolved "www.example.org"`) {
		t.Errorf("before the lookup: %+v\nafter it: %+v", before, after)
	}
}
