package dns_test

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// serveAddress answers each question for an IPv4 address with the given one, at an address of
// a namespace, by UDP and TCP, until the test ends. It returns how many there were.
func serveAddress(t testing.TB, namespace, at, answer string) *atomic.Int64 {
	t.Helper()
	asked := new(atomic.Int64)
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) {
		asked.Add(1)
		reply := new(dns.Msg).SetReply(question)
		if question.Question[0].Qtype == dns.TypeA {
			rr, _ := dns.NewRR(question.Question[0].Name + " 0 IN A " + answer)
			reply.Answer = []dns.RR{rr}
		}
		_ = w.WriteMsg(reply)
	})
	var packets net.PacketConn
	var streams net.Listener
	fixture.OK(t, kerneltest.Do(namespace, func() (err error) {
		if packets, err = net.ListenPacket("udp", net.JoinHostPort(at, "53")); err == nil {
			streams, err = net.Listen("tcp", net.JoinHostPort(at, "53"))
		}
		return err
	}))
	for _, server := range []*dns.Server{{PacketConn: packets, Handler: handler}, {Listener: streams, Handler: handler}} {
		done, started := make(chan struct{}), make(chan struct{})
		server.NotifyStartedFunc = func() { close(started) }
		go func() {
			defer close(done)
			_ = server.ActivateAndServe() // it ends with the test
		}()
		<-started
		t.Cleanup(func() {
			_ = server.Shutdown()
			<-done
		})
	}
	return asked
}

// hostResolvConf writes the file of the machine that the tests have to themselves.
func hostResolvConf(t testing.TB, lines ...string) {
	t.Helper()
	write := func(content string) error { return os.WriteFile("/etc/resolv.conf", []byte(content), 0o644) }
	fixture.OK(t, write(strings.Join(lines, "\n")))
	t.Cleanup(func() { fixture.OK(t, write("")) })
}

// Whatever the host's resolv.conf names, containers get answers of it if the host does: by
// the other IP version, on the host itself, behind a packet filter.
func TestNameServersThatOnlyTheHostReaches(t *testing.T) {
	l := fixture.NewLAN(t)
	fixture.Run(t, l.Host, "nft", `table inet closed {
		chain input { type filter hook input priority 0; iifname "br-*" meta l4proto { tcp, udp } drop; }
		chain forward { type filter hook forward priority 0; ip daddr `+kerneltest.RemoteIPv4+` drop; ip6 daddr `+kerneltest.RemoteIPv6+` reject; }
	}`)
	const neighbor = "fe80::53"
	fixture.Run(t, l.Neighbor, "ip", "address", "add", neighbor+"/64", "dev", "eth0", "nodad")
	fixture.Run(t, l.Host, "ip", "address", "add", "fe80::1/64", "dev", kerneltest.LanLink, "nodad")
	for _, at := range []struct{ namespace, address, answer string }{
		{l.Host, "127.0.0.1", "203.0.113.1"}, {l.Host, "::1", "203.0.113.2"}, {l.Host, "127.0.0.53", "203.0.113.3"},
		{l.Host, kerneltest.HostIPv4, "203.0.113.4"}, {l.Host, kerneltest.HostIPv6, "203.0.113.5"},
		{l.Neighbor, kerneltest.NeighborIPv4, "203.0.113.6"}, {l.Neighbor, kerneltest.NeighborIPv6, "203.0.113.7"},
		{l.Neighbor, neighbor + "%eth0", "203.0.113.8"},
		{l.Remote, kerneltest.RemoteIPv4, "203.0.113.9"}, {l.Remote, kerneltest.RemoteIPv6, "203.0.113.10"},
	} {
		serveAddress(t, at.namespace, at.address, at.answer)
	}
	c := l.Open(t)
	defer fixture.Empty(t, c)
	networks := []libnetwork.Network{
		fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "four", "")),
		fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "six", "", libnetwork.NetworkOptionEnableIPv4(false), libnetwork.NetworkOptionEnableIPv6(true))),
		fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "both", "", libnetwork.NetworkOptionEnableIPv6(true))),
	}
	for i, test := range []struct{ file, want string }{
		{"", "203.0.113.1"},
		{"# nothing here", "203.0.113.1"},
		{"nameserver 0.0.0.0", "203.0.113.1"},
		{"nameserver ::", "203.0.113.2"},
		{"nameserver 127.0.0.53\noptions edns0 trust-ad\nsearch .\n", "203.0.113.3"},
		{"nameserver " + kerneltest.HostIPv4, "203.0.113.4"},
		{"nameserver " + kerneltest.HostIPv6, "203.0.113.5"},
		{"nameserver " + kerneltest.NeighborIPv4, "203.0.113.6"},
		{"nameserver " + kerneltest.NeighborIPv6, "203.0.113.7"},
		{"nameserver " + neighbor + "%" + kerneltest.LanLink, "203.0.113.8"},
		{"nameserver " + kerneltest.RemoteIPv4, "203.0.113.9"},
		{"nameserver " + kerneltest.RemoteIPv6, "203.0.113.10"},
		{"nameserver 192.0.2.77\nnameserver " + kerneltest.NeighborIPv6, "203.0.113.7"},
		{"nameserver " + kerneltest.NeighborIPv6 + "\noptions edns0 rotate use-vc timeout:1 attempts:1 single-request", "203.0.113.7"},
	} {
		hostResolvConf(t, test.file)
		for _, n := range networks {
			name := fmt.Sprint(n.Name(), i)
			sb := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, name))
			if got := fixture.LookUp(t, sb.Key(), "outside.example", dns.TypeA); got != test.want {
				t.Errorf("%s with %q: answer %q, want %q", name, test.file, got, test.want)
			}
			fixture.OK(t, sb.Delete())
		}
	}
}

// What was given for a container is asked from there, and from the host only by an IP version
// that the container lacks. Internal networks lead to no server at all.
func TestNameServersThatWereGiven(t *testing.T) {
	l := fixture.NewLAN(t)
	asked := serveAddress(t, l.Neighbor, kerneltest.NeighborIPv6, "203.0.113.7")
	serveAddress(t, l.Host, "127.0.0.1", "203.0.113.1")
	hostResolvConf(t, "nameserver "+kerneltest.NeighborIPv6)
	c := l.Open(t)
	defer fixture.Empty(t, c)
	open := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "open", ""))
	internal := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "inside", "", libnetwork.NetworkOptionInternalNetwork()))
	for i, test := range []struct {
		n      libnetwork.Network
		server string
		want   string
		asked  bool
	}{
		{open, kerneltest.NeighborIPv6, "203.0.113.7", true},
		{open, "127.0.0.1", "SERVFAIL", false}, // the container's own loopback, where no server is
		{internal, kerneltest.NeighborIPv6, "SERVFAIL", false},
		{internal, "", "SERVFAIL", false},
	} {
		before := asked.Load()
		var options []libnetwork.SandboxOption
		if test.server != "" {
			options = append(options, libnetwork.OptionDNS(test.server))
		}
		name := fmt.Sprint("client", i)
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name, options...))
		fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(test.n.CreateEndpoint(name)).Join(sb))
		if got := fixture.LookUp(t, sb.Key(), "outside.example", dns.TypeA); got != test.want || (asked.Load() > before) != test.asked {
			t.Errorf("%s with server %q: answer %q, the server outside was asked %d times; want %q, asked: %t",
				test.n.Name(), test.server, got, asked.Load()-before, test.want, test.asked)
		}
	}
}

// A container without the embedded resolver, as on Docker's default bridge, cannot reach the host's loopback.
func TestFallbackWithoutEmbeddedResolver(t *testing.T) {
	l := fixture.NewLAN(t)
	serveAddress(t, l.Neighbor, kerneltest.NeighborIPv4, "203.0.113.6")
	const resolved = "/run/systemd/resolve"
	fixture.OK(t, os.MkdirAll(resolved, 0o755))
	t.Cleanup(func() { fixture.OK(t, os.RemoveAll(resolved)) })
	fixture.OK(t, os.WriteFile(resolved+"/resolv.conf", []byte("nameserver "+kerneltest.NeighborIPv4), 0o644))
	hostResolvConf(t, "nameserver 127.0.0.53")
	c := l.Open(t)
	defer fixture.Empty(t, c)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "front", ""))
	path := t.TempDir() + "/resolv.conf"
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("web", libnetwork.OptionResolvConfPath(path)))
	servers := func() []string { return fixture.Must[*dns.ClientConfig](t)(dns.ClientConfigFromFile(path)).Servers }
	if got := servers(); len(got) != 0 {
		t.Errorf("a container without networks has the servers %v", got)
	}
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("web", libnetwork.CreateOptionDisableResolution())).Join(sb))
	if got := servers(); len(got) != 1 || got[0] != kerneltest.NeighborIPv4 {
		t.Fatalf("servers are %v, want the upstream server of systemd-resolved", got)
	}
	if got := fixture.Run(t, sb.Key(), "dig", "@"+servers()[0], "+short", "outside.example"); strings.TrimSpace(got) != "203.0.113.6" {
		t.Errorf("answer %q", got)
	}

	hostResolvConf(t, "nameserver 127.0.0.1")
	fixture.Eventually(t, "the file names the public servers", func() bool { return slices.Contains(servers(), "8.8.8.8") })
}

// Containers that run follow the host's resolv.conf, unless they were given something else or
// their user has changed their file.
func TestHostsResolvConfIsFollowed(t *testing.T) {
	l := fixture.NewLAN(t)
	serveAddress(t, l.Neighbor, kerneltest.NeighborIPv4, "203.0.113.6")
	serveAddress(t, l.Neighbor, kerneltest.NeighborIPv6, "203.0.113.7")
	hostResolvConf(t, "nameserver "+kerneltest.NeighborIPv4, "search old.example")
	c := l.Open(t)
	defer fixture.Empty(t, c)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "front", ""))
	folder := t.TempDir()
	client := func(name string, options ...libnetwork.SandboxOption) libnetwork.Sandbox {
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name, append(options, libnetwork.OptionResolvConfPath(folder+"/"+name))...))
		fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name)).Join(sb))
		wantNames(t, sb, dns.TypeA, map[string]string{"outside.example": "203.0.113.6"})
		return sb
	}
	file := func(name string) string { return string(fixture.Must[[]byte](t)(os.ReadFile(folder + "/" + name))) }
	plain, edited := client("plain"), client("edited")
	given := client("given", libnetwork.OptionDNS(kerneltest.NeighborIPv4), libnetwork.OptionDNSSearch("mine.example"))
	const own = "nameserver 127.0.0.11\nsearch edited.example\n"
	fixture.OK(t, os.WriteFile(folder+"/edited", []byte(own), 0o644))
	before := file("given")

	hostResolvConf(t, "nameserver "+kerneltest.NeighborIPv6, "search new.example")
	begin := time.Now()
	becomes(t, "the new server is asked", plain.Key(), "outside.example", dns.TypeA, "203.0.113.7")
	t.Logf("after %v", time.Since(begin))
	becomes(t, "the new server is asked", edited.Key(), "outside.example", dns.TypeA, "203.0.113.7")
	if got := file("plain"); !strings.Contains(got, "\nsearch new.example\n") {
		t.Errorf("the container's file has not followed:\n%s", got)
	}
	if got := file("edited"); got != own {
		t.Errorf("what the user wrote has become:\n%s", got)
	}
	wantNames(t, given, dns.TypeA, map[string]string{"outside.example": "203.0.113.6"})
	if got := file("given"); got != before {
		t.Errorf("the file of a container with servers and domains of its own has become:\n%s", got)
	}
}

// Options of the host's file are about the host: a machine outside with a container's name,
// in a domain that the host searches, does not take the container's place.
func TestHostsOptionsAreAboutTheHost(t *testing.T) {
	l := fixture.NewLAN(t)
	serveAddress(t, l.Neighbor, kerneltest.NeighborIPv4, "203.0.113.6")
	c := l.Open(t)
	defer fixture.Empty(t, c)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "front", ""))
	fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "app"))
	app := fixture.Address(fixture.Must[libnetwork.Endpoint](t)(n.EndpointByName("app"))).String()
	folder := t.TempDir()
	for i, test := range []struct{ host, given, want string }{
		{"ndots:1", "", app}, {"ndots:5", "", app}, {"ndots:1 no-tld-query", "", app}, {"ndots:1", "timeout:3", app},
		{"", "ndots:1", "203.0.113.6"}, // it was given for this container
	} {
		hostResolvConf(t, "nameserver "+kerneltest.NeighborIPv4, "search corp.example", "options "+test.host)
		name := fmt.Sprint("client", i)
		options := []libnetwork.SandboxOption{libnetwork.OptionResolvConfPath(folder + "/" + name)}
		if test.given != "" {
			options = append(options, libnetwork.OptionDNSOptions(test.given))
		}
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name, options...))
		fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name)).Join(sb))
		got := fixture.Run(t, sb.Key(), "unshare", "--mount", "sh", "-ec", "mount --bind "+folder+"/"+name+" /etc/resolv.conf; getent ahostsv4 app")
		if fields := strings.Fields(got); len(fields) == 0 || fields[0] != test.want {
			t.Errorf("with %+v: got %q, want %s", test, got, test.want)
		}
	}
}
