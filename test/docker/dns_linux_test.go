package docker

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// dnsSite is a host with Docker 28 or later and no DNS setting. The container "far" is on another host, on the overlay networks "app" and
// the internal "back", and has the alias "web" on both.
type dnsSite struct {
	*firewallSite
	manager *testhost.ServiceManager
	// far has that container's address on each network, and farNamespace is its namespace.
	far          map[string]string
	farDaemon    string // the other host's API address
	farNamespace string

	mu sync.Mutex
	// asked are the names that the upstream servers were asked for.
	asked []string
}

// The host's DNS server answers every name with hostAnswer, and the one for --dns with ownAnswer.
const hostAnswer, ownServer, ownAnswer = "198.51.100.1", "203.0.113.2", "198.51.100.2"

// Both servers take slowTime for the names in slowDomain.
const slowDomain, slowTime = ".slow.example.", 3 * time.Second

func newDNSSite(t testing.TB) *dnsSite {
	t.Helper()
	s := &dnsSite{firewallSite: newFirewallSite(t), far: make(map[string]string)}
	s.manager = testhost.NewServiceManager(t, s.folder)
	s.serveDNS(s.Neighbor, kerneltest.NeighborIPv4, hostAnswer)
	private := s.Uplink(t, "private0", []string{"203.0.113.1"}, []string{ownServer})
	s.serveDNS(private, ownServer, ownAnswer)
	ok(t, os.WriteFile("/etc/resolv.conf", []byte("nameserver "+kerneltest.NeighborIPv4+"\n"), 0o644)) // kerneltest.Main has mounted a private one
	t.Cleanup(func() { ok(t, os.Truncate("/etc/resolv.conf", 0)) })
	s.startManaged()
	s.startEngine()
	if s.dockerDo("version", "--format", "{{.Server.APIVersion}}") < "1.48" {
		t.Skip("needs Docker 28 or later: scripts/install-runtime docker")
	}
	s.importImage()
	join := regexp.MustCompile(`cluster join .*`).FindString(s.dnetDo("cluster", "init", "--address", kerneltest.HostIPv4))
	for name, flags := range map[string][]string{"app": nil, "back": {"--internal"}} {
		s.dnetDo(append([]string{"network", "create", "--driver", "overlay", name}, flags...)...)
		s.dockerDo(append([]string{"network", "create", "-d", "cluster", "--ipam-driver", "null", "-o", "network=" + name, name}, flags...)...)
	}

	other := &firewallSite{clusterSite: &clusterSite{site: s.neighbor()}}
	other.dnet = s.dnet
	s.farDaemon = "unix://" + other.folder + "/dnet.sock"
	t.Setenv("DNET_HOST", s.farDaemon)
	other.startDaemon("--no-default-network")
	t.Cleanup(func() { other.end(&other.dnetd, syscall.SIGTERM) })
	other.dnetDo(strings.Fields(join)...)
	other.dnetDo("container", "create", "far")
	s.farNamespace = other.field("far", "{{.Key}}")
	for _, name := range []string{"app", "back"} {
		other.dnetDo("network", "connect", "--alias", "web", name, "far")
		s.far[name] = fixture.LookUp(t, s.farNamespace, "far."+name, dns.TypeA)
	}
	t.Setenv("DNET_HOST", "unix://"+s.folder+"/dnet.sock")
	s.await("the other host's container", func() error { return s.says("far", "service", "ls", "--network", "back") })
	return s
}

// startManaged starts the daemon as systemd does, with the sockets that the last one has stored.
func (s *dnsSite) startManaged(flags ...string) {
	s.t.Helper()
	cmd := exec.Command("env", "DOCKER_HOST=unix://"+s.folder+"/d.sock", s.dnet, "daemon", "--host", "unix://"+s.folder+"/dnet.sock",
		"--data-dir", s.folder+"/daemon", "--exec-root", s.folder+"/run", "--cfg-file", "/dev/null", "--no-default-network", "--plugin", "cluster")
	cmd.Args = append(cmd.Args, flags...)
	s.manager.Prepare(cmd)
	s.dnetd = s.scratch.Start(s.t, "daemon", cmd)
	for _, file := range cmd.ExtraFiles {
		ok(s.t, file.Close())
	}
	s.await("the daemon", func() error { _, err := s.tryDnet("info"); return err })
}

func (s *dnsSite) serveDNS(namespace, address, answer string) {
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		q, reply := query.Question[0], new(dns.Msg).SetReply(query)
		s.mu.Lock()
		s.asked = append(s.asked, strings.ToLower(q.Name))
		s.mu.Unlock()
		if strings.HasSuffix(q.Name, slowDomain) {
			<-time.After(slowTime)
		}
		reply.RecursionAvailable = true
		if !strings.HasSuffix(q.Name, ".example.") {
			reply.Rcode = dns.RcodeNameError
		} else if q.Qtype == dns.TypeA {
			reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 60}, A: net.ParseIP(answer)}}
		}
		_ = w.WriteMsg(reply) // the client reports a missing reply
	})
	udp, tcp := &dns.Server{Handler: handler}, &dns.Server{Handler: handler}
	ok(s.t, kerneltest.Do(namespace, func() (err error) {
		if udp.PacketConn, err = net.ListenPacket("udp", address+":53"); err == nil {
			tcp.Listener, err = net.Listen("tcp", address+":53")
		}
		return err
	}))
	for _, server := range []*dns.Server{udp, tcp} {
		go server.ActivateAndServe() //nolint:errcheck // it ends when its socket is closed
	}
	s.t.Cleanup(func() { ok(s.t, errors.Join(udp.PacketConn.Close(), tcp.Listener.Close())) })
}

func (s *dnsSite) wasAsked(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.asked, name+".")
}

// box starts a container, and returns its namespace once the daemon knows its labels.
func (s *dnsSite) box(name string, options ...string) string {
	s.t.Helper()
	s.run(name, options...)
	s.awaitLabels(name)
	return s.dockerDo("inspect", "--format", "{{.NetworkSettings.SandboxKey}}", name)
}

func (s *dnsSite) awaitLabels(name string) {
	s.t.Helper()
	s.await("the labels of "+name, func() error {
		if out := s.dnetDo("endpoint", "ls", "--format", "json"); strings.Contains(out, cnm.LabelsPending) {
			return errors.New(out)
		}
		return nil
	})
}

// want asks by UDP and by TCP.
func (s *dnsSite) want(namespace, name string, addresses ...string) {
	s.t.Helper()
	slices.Sort(addresses)
	if got := fixture.LookUp(s.t, namespace, name, dns.TypeA); got != strings.Join(addresses, " ") {
		s.t.Errorf("%s resolves to %s, want %s", name, got, addresses)
	}
}

// firstQuery returns the output of a new container whose first act is to look up a name.
func (s *dnsSite) firstQuery(name string, networks ...string) string {
	arguments := []string{"run", "--rm"}
	for _, network := range networks {
		arguments = append(arguments, "--network", network)
	}
	out, err := s.tryDocker(append(arguments, image, "busybox", "nslookup", "-type=a", "-retry=1", name)...)
	return fmt.Sprint(out, "\n", err)
}

// wantNoLeak sends a query to every socket at 127.0.0.11, from several source addresses, and fails if it is answered or goes upstream.
func (s *dnsSite) wantNoLeak(namespace, name string) {
	s.t.Helper()
	sockets := regexp.MustCompile(`(?m)^(udp|tcp) .* (127\.0\.0\.11:\d+) `).FindAllStringSubmatch(s.sh(namespace, "ss -lntu"), -1)
	if len(sockets) < 2 {
		s.t.Fatalf("Docker's sockets are not among %q", sockets)
	}
	var group sync.WaitGroup
	for _, socket := range append(sockets, []string{"", "udp", fixture.Embedded}, []string{"", "tcp", fixture.Embedded}) {
		for _, source := range []net.IP{{127, 0, 0, 1}, {127, 0, 0, 11}, {127, 0, 0, 13}} {
			client := dns.Client{Net: socket[1], Timeout: 300 * time.Millisecond}
			client.Dialer = (&net.Dialer{Timeout: client.Timeout, LocalAddr: &net.UDPAddr{IP: source}})
			if client.Net == "tcp" {
				client.Dialer.LocalAddr = &net.TCPAddr{IP: source}
			}
			group.Go(func() {
				var reply *dns.Msg
				_ = kerneltest.Do(namespace, func() (err error) { // most get no reply
					reply, _, err = client.Exchange(new(dns.Msg).SetQuestion(name+".", dns.TypeA), socket[2])
					return err
				})
				if reply != nil && len(reply.Answer) > 0 {
					s.t.Errorf("%s %s answers %s: %s", socket[1], socket[2], source, reply.Answer)
				}
			})
		}
	}
	group.Wait()
	if s.wasAsked(name) {
		s.t.Errorf("the query for %s went upstream", name)
	}
}

func TestDNSInsideDockerContainers(t *testing.T) {
	s := newDNSSite(t)
	for network, address := range s.far {
		if out := s.firstQuery("web", network); !strings.Contains(out, address+"\n") {
			t.Errorf("the first query on %s does not return %s:\n%s", network, address, out)
		}
	}
	s.dockerDo("network", "create", "plain")
	plain := s.box("plain", "--network", "plain", "--network-alias", "web", "--publish", "8080:80")
	s.order(plain)
	client := s.box("client", "--network", "app", "--network-alias", "web", "--dns", ownServer)
	s.dnetDo("policy", "create", "jail.app", "--egress", "--for", "role=jailed", "--allow", "allowed.example:443")
	jailed := s.box("jailed", "--network", "app", "--label", "role=jailed")
	s.withoutConntrack(client)
	s.names(client)
	s.hostNames(s.farNamespace)
	s.confined(jailed, client)
	s.localNames(jailed)
	s.restarts(client, jailed)

	s.end(&s.dnetd, syscall.SIGTERM)
	s.manager.Release()
	s.want(plain, "stopped.example", hostAnswer)
	s.want(plain, "plain", s.addressOf("plain", "plain"))
	s.wantWeb(s.Neighbor, kerneltest.HostIPv4+":8080", "plain")
	s.want(client, "stopped.example", ownAnswer)
	s.want(client, "jailed", s.addressOf("jailed", "app"))
	s.wantNoLeak(jailed, "secret-while-stopped.example")

	s.startManaged()
	s.want(client, "far", s.far["app"])
	s.want(jailed, "allowed.example", hostAnswer)

	// A container that leaves its last network of ours is Docker's alone, also if it was confined.
	s.dockerDo("network", "disconnect", "app", "jailed")
	s.dockerDo("network", "connect", "plain", "jailed")
	s.want(jailed, "free.example", hostAnswer)
	s.want(jailed, "far", "NXDOMAIN")
	s.removeAll()
	s.await("the sockets to be released", func() error {
		if names := s.manager.Names(); len(names) > 0 {
			return fmt.Errorf("still kept: %q", names)
		}
		return nil
	})
}

// withoutConntrack checks that a container has lost Docker's NAT rules, and that one with CAP_NET_ADMIN keeps them.
func (s *dnsSite) withoutConntrack(client string) {
	admin := s.box("admin", "--network", "app", "--cap-add", "net_admin")
	if strings.Contains(s.sh(admin, "nft list tables"), "ip nat") { // not with iptables-legacy, or Docker's nftables backend
		s.await("Docker's NAT rules to be replaced", func() error {
			if tables := s.sh(client, "nft list tables"); strings.Contains(tables, "ip nat") {
				return errors.New(tables)
			}
			return nil
		})
	}
	if tables := s.sh(admin, "nft list tables"); strings.Contains(tables, "netdev") {
		s.t.Errorf("a container with CAP_NET_ADMIN has:\n%s", tables)
	}
	s.dockerDo("rm", "--force", "admin")
}

// names checks a container on "app" with the alias "web" and its own DNS server, while its networks change.
func (s *dnsSite) names(client string) {
	s.want(client, "web", s.far["app"], s.addressOf("client", "app"))
	s.want(client, "own.example", ownAnswer)
	s.want(client, "far.back", "NXDOMAIN")
	s.dockerDo("network", "connect", "back", "client")
	s.dockerDo("network", "connect", "plain", "client")
	s.want(client, "far.back", s.far["back"])
	s.want(client, "plain", s.addressOf("plain", "plain"))
	for address, name := range map[string]string{s.far["app"]: "far.app.", s.addressOf("plain", "plain"): "plain.plain."} {
		if got := fixture.LookUp(s.t, client, fixture.Must[string](s.t)(dns.ReverseAddr(address)), dns.TypePTR); got != name {
			s.t.Errorf("%s has the name %s, want %s", address, got, name)
		}
	}
	s.dockerDo("network", "disconnect", "back", "client")
	s.dockerDo("network", "disconnect", "plain", "client")
	s.want(client, "far.back", "NXDOMAIN")
	s.want(client, "plain", "NXDOMAIN") // Docker's names are not cached

	internal := s.box("internal", "--network", "back")
	s.want(internal, "internal.example", "SERVFAIL")
	if s.wasAsked("internal.example") {
		s.t.Error("a query from an internal network went upstream")
	}
}

// confined checks a container that started under a policy, and one that gets a policy and loses it while it runs.
func (s *dnsSite) confined(jailed, client string) {
	s.want(jailed, "far", s.far["app"])
	s.want(jailed, "client", s.addressOf("client", "app"))
	s.want(jailed, "allowed.example", hostAnswer)
	s.want(jailed, "secret.example", "NXDOMAIN")
	s.wantNoLeak(jailed, "secret.example")

	if out := s.dnetDo("policy", "create", "late.app", "--egress", "--for", "name=client", "--allow", "late.example:443"); strings.Contains(out, "DNS") {
		s.t.Errorf("policy create warns of DNS:\n%s", out)
	}
	s.want(client, "late.example", ownAnswer)
	s.wantNoLeak(client, "later.example")
	s.dnetDo("policy", "rm", "late.app")
	s.want(client, "later.example", ownAnswer)

	s.sh(jailed, "nft delete table ip libnetwork-resolver")
	s.dnetDo("repair")
	s.wantNoLeak(jailed, "secret-after-repair.example")
}

// restarts checks that the next daemon answers what containers ask after a crash.
func (s *dnsSite) restarts(namespaces ...string) {
	s.end(&s.dnetd, syscall.SIGKILL)
	var waiting []*dns.Conn
	for _, namespace := range namespaces {
		for _, network := range []string{"udp", "tcp"} {
			ok(s.t, kerneltest.Do(namespace, func() error {
				conn, err := dns.Dial(network, fixture.Embedded)
				if err != nil {
					return err
				}
				waiting = append(waiting, conn)
				return conn.WriteMsg(new(dns.Msg).SetQuestion("far.", dns.TypeA))
			}))
		}
	}
	s.startManaged()
	for _, conn := range waiting {
		ok(s.t, conn.SetDeadline(time.Now().Add(kerneltest.Limit)))
		if reply, err := conn.ReadMsg(); err != nil || !strings.Contains(reply.String(), s.far["app"]+"\n") {
			s.t.Errorf("a query by %s during the restart got %v, %v", conn.LocalAddr().Network(), reply, err)
		}
		ok(s.t, conn.Close())
	}
}

func TestFirstQueriesOfDockerContainers(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newDNSSite(t)
	const count = 200
	unanswered := 0
	for i := range count {
		network := []string{"app", "back"}[i%2]
		if out := s.firstQuery("web", network); !strings.Contains(out, s.far[network]+"\n") {
			unanswered++
			t.Errorf("container %d on %s:\n%s", i, network, out)
		}
	}
	t.Logf("%d of %d first queries went unanswered", unanswered, count)
}
