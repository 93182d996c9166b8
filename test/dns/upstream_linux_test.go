package dns_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// lookedUp, in the environment, makes this binary look up a name as Go programs do, say
// what was found, and end.
const lookedUp = "LIBNETWORK_LOOK_UP"

func lookUpAndEnd(name string) error {
	resolver := net.Resolver{PreferGo: true}
	addresses, err := resolver.LookupHost(context.Background(), name)
	fmt.Println(strings.Join(addresses, " "))
	return err
}

// startDNSMasq runs a name server of another make, which knows the domain example.
func startDNSMasq(t testing.TB, namespace string) {
	t.Helper()
	big := "--txt-record=big.example"
	for i := range 20 {
		big += "," + strings.Repeat(string(rune('a'+i)), 200)
	}
	command := exec.Command("dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--user=root",
		"--pid-file=", "--bind-interfaces", "--listen-address="+kerneltest.NeighborIPv4+","+kerneltest.NeighborIPv6, "--local=/example/",
		"--host-record=outside.example,203.0.113.5,2001:db8:5::5", "--cname=alias.example,outside.example", "--cname=chain.example,alias.example",
		"--srv-host=_http._tcp.example,outside.example,8080,1,2", "--ptr-record=5.113.0.203.in-addr.arpa,outside.example",
		"--local-ttl=60", "--neg-ttl=60", big)
	var complaints strings.Builder
	command.Stderr = &complaints
	fixture.OK(t, kerneltest.Do(namespace, command.Start))
	t.Cleanup(func() {
		_ = command.Process.Kill()
		_ = command.Wait() // it says that it was killed
	})
	for end := time.Now().Add(kerneltest.Limit); ; {
		if _, err := kerneltest.Ask(namespace, "tcp", kerneltest.NeighborIPv4+":53", 100*time.Millisecond); err == nil || !strings.Contains(err.Error(), "refused") {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("dnsmasq does not listen: %s", complaints.String())
		}
	}
}

// What no container is called is asked outside: of a server of another make, as dig asks.
func TestForwarding(t *testing.T) {
	l := fixture.NewLAN(t)
	startDNSMasq(t, l.Neighbor)
	c := l.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "front", ""))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("web", libnetwork.OptionDNS(kerneltest.NeighborIPv4)))
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("web")).Join(sb))
	dig := func(args ...string) string {
		return fixture.Run(t, sb.Key(), "dig", append([]string{"@127.0.0.11", "+time=3", "+tries=1"}, args...)...)
	}
	for question, want := range map[string]string{
		"outside.example A":               "203.0.113.5",
		"outside.example AAAA":            "2001:db8:5::5",
		"chain.example A":                 "alias.example. outside.example. 203.0.113.5",
		"_http._tcp.example SRV":          "1 2 8080 outside.example.",
		"5.113.0.203.in-addr.arpa PTR":    "outside.example.",
		"outside.example A +tcp":          "203.0.113.5",
		"OutSide.eXample A":               "203.0.113.5",
		"web.front A":                     strings.TrimSpace(dig("+short", "web")),
		"web.front A +noedns":             strings.TrimSpace(dig("+short", "web")),
		"outside.example TYPE65 +noedns":  "",
		"version.bind CH TXT +nocookie":   "",
		"outside.example A +dnssec +cd":   "203.0.113.5",
		"outside.example A +bufsize=4096": "203.0.113.5",
	} {
		if got := strings.Join(strings.Fields(dig(append([]string{"+short"}, strings.Fields(question)...)...)), " "); got != want {
			t.Errorf("dig %s: %q, want %q", question, got, want)
		}
	}
	for question, status := range map[string]string{
		"absent.example A": "NXDOMAIN", "outside.example MX": "NOERROR", "elsewhere.test A": "REFUSED",
		"version.bind CH TXT": "REFUSED",
	} {
		if got := dig(strings.Fields(question)...); !strings.Contains(got, "status: "+status+",") {
			t.Errorf("dig %s: want %s, got\n%s", question, status, got)
		}
	}
	if got := dig("big.example", "TXT", "+ignore", "+bufsize=1232"); !strings.Contains(got, " tc ") {
		t.Errorf("4,000 bytes by UDP: want them truncated, got\n%s", got)
	}
	if got := dig("big.example", "TXT"); strings.Count(got, "tttttttttt") == 0 || !strings.Contains(got, "status: NOERROR") {
		t.Errorf("4,000 bytes: want all of them, by TCP, got\n%s", got)
	}
	if got := sb.(libnetwork.SandboxResolver).ResolverStatistics(); got.Local == 0 || got.Cached == 0 || got.Forwarded == 0 || got.Refused == 0 || got.Waiting != 0 {
		t.Errorf("counted %+v", got)
	}
	fixture.Empty(t, c)
}

// Servers that do not answer, or late, do not keep the others from it. If none answers,
// the client gets an error. The resolver's own tests check the exact times, on a virtual clock.
func TestNameServersThatFail(t *testing.T) {
	l := fixture.NewLAN(t)
	startDNSMasq(t, l.Neighbor)
	slow := dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) {
		time.Sleep(time.Second)
		rr, _ := dns.NewRR("slow.example. 60 IN A 203.0.113.6")
		answer := new(dns.Msg).SetReply(question)
		answer.Answer = []dns.RR{rr}
		_ = w.WriteMsg(answer)
	})
	var packets net.PacketConn
	fixture.OK(t, kerneltest.Do(l.Remote, func() (err error) {
		packets, err = net.ListenPacket("udp", kerneltest.RemoteIPv4+":53")
		return err
	}))
	server := &dns.Server{PacketConn: packets, Handler: slow}
	go func() { _ = server.ActivateAndServe() }()
	defer server.Shutdown() //nolint:errcheck // nothing is left to be answered
	c := l.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "front", ""))
	internal := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "inside", "", libnetwork.NetworkOptionInternalNetwork()))
	const silent = "192.0.2.77"
	forwarded := func() int64 { return c.(libnetwork.Inspector).Statistics().Forwarder.Asked }
	for i, test := range []struct {
		network    libnetwork.Network
		servers    []string
		name, want string
		least      time.Duration
		forwarded  int64
	}{
		{n, []string{silent, kerneltest.NeighborIPv4}, "outside.example", "203.0.113.5", time.Second, 1},
		{n, []string{kerneltest.RemoteIPv4}, "slow.example", "203.0.113.6", 900 * time.Millisecond, 1},
		{n, []string{silent}, "outside.example", "SERVFAIL", time.Second, 1},
		{internal, []string{kerneltest.NeighborIPv4}, "outside.example", "SERVFAIL", 0, 0},
	} {
		name := fmt.Sprint("client", i)
		var options []libnetwork.SandboxOption
		for _, server := range test.servers {
			options = append(options, libnetwork.OptionDNS(server))
		}
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name, options...))
		fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(test.network.CreateEndpoint(name)).Join(sb))
		begin, before := time.Now(), forwarded()
		var answer *dns.Msg
		err := kerneltest.Do(sb.Key(), func() (err error) {
			client := dns.Client{Timeout: kerneltest.Limit}
			answer, _, err = client.Exchange(new(dns.Msg).SetQuestion(dns.Fqdn(test.name), dns.TypeA), fixture.Embedded)
			return err
		})
		got := dns.RcodeToString[answerCode(answer)]
		if err == nil && len(answer.Answer) > 0 {
			got = answer.Answer[0].(*dns.A).A.String()
		}
		if took := time.Since(begin); got != test.want || took < test.least {
			t.Errorf("%s with %s: %q after %v, error %v; want %q", test.name, test.servers, got, took, err, test.want)
		}
		if got := forwarded() - before; got != test.forwarded {
			t.Errorf("%s with %s: %d questions forwarded, want %d", test.name, test.servers, got, test.forwarded)
		}
	}
	fixture.Empty(t, c)
}

func answerCode(m *dns.Msg) int {
	if m == nil {
		return -1
	}
	return m.Rcode
}

// A container that was given no servers asks those of its endpoint, and if there are none,
// those of its network.
func TestNameServersOfANetwork(t *testing.T) {
	l := fixture.NewLAN(t)
	startDNSMasq(t, l.Neighbor)
	c := l.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "front", "", libnetwork.NetworkOptionDNS(kerneltest.NeighborIPv4)))
	other := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "other", "", libnetwork.NetworkOptionDNS("192.0.2.77")))
	for name, ep := range map[string]libnetwork.Endpoint{
		"of-network":  fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("of-network")),
		"of-endpoint": fixture.Must[libnetwork.Endpoint](t)(other.CreateEndpoint("of-endpoint", libnetwork.CreateOptionDNS([]string{kerneltest.NeighborIPv4}))),
	} {
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name))
		fixture.OK(t, ep.Join(sb))
		wantNames(t, sb, dns.TypeA, map[string]string{"outside.example": "203.0.113.5"})
	}
	fixture.Empty(t, c)
}

// A server on the host's loopback, as systemd-resolved's, is asked there, and not on the
// container's.
func TestNameServerOnTheHostsLoopback(t *testing.T) {
	l := fixture.NewLAN(t)
	var packets net.PacketConn
	fixture.OK(t, kerneltest.Do(l.Host, func() (err error) {
		packets, err = net.ListenPacket("udp", "127.0.0.53:53")
		return err
	}))
	server := &dns.Server{PacketConn: packets, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) {
		rr, _ := dns.NewRR("host.example. 60 IN A 203.0.113.7")
		answer := new(dns.Msg).SetReply(question)
		answer.Answer = []dns.RR{rr}
		_ = w.WriteMsg(answer)
	})}
	go func() { _ = server.ActivateAndServe() }()
	defer server.Shutdown() //nolint:errcheck // nothing is left to be answered
	origin := t.TempDir() + "/resolv.conf"
	fixture.OK(t, os.WriteFile(origin, []byte("nameserver 127.0.0.53\n"), 0o600))
	c := l.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "front", ""))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("web", libnetwork.OptionOriginResolvConfPath(origin)))
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("web")).Join(sb))
	if got := fixture.Run(t, sb.Key(), "dig", "@127.0.0.11", "+short", "host.example"); strings.TrimSpace(got) != "203.0.113.7" {
		t.Errorf("answer %q", got)
	}
	fixture.Empty(t, c)
}

// What the host has asked for one container it does not ask again for another; what came in
// by a container's own namespace, which it may have forged, is for that container only.
func TestAnswersAreSharedIfTheHostAsked(t *testing.T) {
	l := fixture.NewLAN(t)
	var asked atomic.Int64
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) {
		asked.Add(1)
		rr, _ := dns.NewRR("outside.example. 60 IN A 203.0.113.8")
		answer := new(dns.Msg).SetReply(question)
		answer.Answer = []dns.RR{rr}
		_ = w.WriteMsg(answer)
	})
	for namespace, address := range map[string]string{l.Neighbor: kerneltest.NeighborIPv4 + ":53", l.Host: "127.0.0.53:53"} {
		var packets net.PacketConn
		fixture.OK(t, kerneltest.Do(namespace, func() (err error) {
			packets, err = net.ListenPacket("udp", address)
			return err
		}))
		server := &dns.Server{PacketConn: packets, Handler: handler}
		go func() { _ = server.ActivateAndServe() }()
		defer server.Shutdown() //nolint:errcheck // nothing is left to be answered
	}
	origin := t.TempDir() + "/resolv.conf"
	fixture.OK(t, os.WriteFile(origin, []byte("nameserver 127.0.0.53\n"), 0o600))
	c := l.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "front", ""))
	for i, test := range []struct {
		option libnetwork.SandboxOption
		asked  int64
	}{
		{libnetwork.OptionOriginResolvConfPath(origin), 1}, {libnetwork.OptionOriginResolvConfPath(origin), 1},
		{libnetwork.OptionDNS(kerneltest.NeighborIPv4), 2}, {libnetwork.OptionDNS(kerneltest.NeighborIPv4), 3},
	} {
		name := fmt.Sprint("client", i)
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name, test.option))
		fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name)).Join(sb))
		wantNames(t, sb, dns.TypeA, map[string]string{"outside.example": "203.0.113.8"})
		if got := asked.Load(); got != test.asked {
			t.Errorf("%s: the servers were asked %d times by now, want %d", name, got, test.asked)
		}
	}
	fixture.Empty(t, c)
}

// glibc, busybox and Go find containers and what is outside by the files that the sandbox
// has, unchanged.
func TestLibraries(t *testing.T) {
	l := fixture.NewLAN(t)
	startDNSMasq(t, l.Neighbor)
	c := l.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "front", ""))
	fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "db"))
	folder := t.TempDir()
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("web", libnetwork.OptionDNS(kerneltest.NeighborIPv4), libnetwork.OptionDNSSearch("example"),
		libnetwork.OptionHostname("web"), libnetwork.OptionExtraHost("host.internal", "host-gateway"), libnetwork.OptionHostsPath(folder+"/hosts"), libnetwork.OptionResolvConfPath(folder+"/resolv.conf")))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("web"))
	fixture.OK(t, ep.Join(sb))
	db := fixture.LookUp(t, sb.Key(), "db", dns.TypeA)
	for name, want := range map[string]string{"db": db, "db.front": db, "outside.example": "203.0.113.5", "outside": "203.0.113.5", "web": fixture.Address(ep).String(), "host.internal": fixture.Gateway(ep)} {
		for library, command := range map[string]string{
			"glibc": "getent ahostsv4 " + name, "busybox": "busybox nslookup " + name + ".", "go": lookedUp + "=" + name + " /proc/self/exe",
		} {
			if library == "busybox" && (name == "web" || name == "outside" || name == "host.internal") {
				continue // its nslookup looks into no hosts file, and tries search domains first
			}
			command = strings.Replace(command, "/proc/self/exe", fmt.Sprintf("/proc/%d/exe", os.Getpid()), 1)
			got := fixture.Run(t, sb.Key(), "unshare", "--mount", "sh", "-ec", fmt.Sprintf(
				"mount --bind %s/resolv.conf /etc/resolv.conf; mount --bind %s/hosts /etc/hosts; %s", folder, folder, command))
			if !strings.Contains(got, want) {
				t.Errorf("%s: %s: want %s, got\n%s", library, name, want, got)
			}
		}
	}
	fixture.Empty(t, c)
}
