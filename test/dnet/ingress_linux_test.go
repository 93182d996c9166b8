package dnet

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// outside makes a neighbour of a cluster's hosts, which is none of them.
func outside(t testing.TB, m *machine) (namespace string) {
	t.Helper()
	namespace = kerneltest.NewNamespace(t)
	run(t, m.segment, "ip", "link", "add", "outside", "type", "veth", "peer", "name", "eth0", "netns", namespace)
	run(t, m.segment, "ip", "link", "set", "outside", "master", "segment", "up")
	run(t, namespace, "ip", "address", "add", "192.0.2.50/24", "dev", "eth0")
	run(t, namespace, "ip", "address", "add", "2001:db8::50/64", "dev", "eth0", "nodad")
	run(t, namespace, "ip", "link", "set", "eth0", "up")
	return namespace
}

// A port of a service is published on all hosts. Its members see the client's address, whichever host is asked.
func TestPublishedService(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, options string
		prepare       func(*testing.T, []*machine)
	}{
		{"encrypted", "", nil},
		{"in clear", "encrypted=false", nil},
		{"beside strict rules", "encrypted=false", strict},
	} {
		t.Run(test.name, func(t *testing.T) {
			beside(t, 3)
			hosts := newCluster(t, 3)
			if test.prepare != nil {
				test.prepare(t, hosts)
			}
			client := outside(t, hosts[0])
			create := []string{"network", "create", "--driver", "overlay", "--ipv6", "app"}
			if test.options != "" {
				create = slices.Insert(create, 2, "-o", test.options)
			}
			hosts[0].dnet(create...)
			for i, m := range hosts[1:] {
				member := fmt.Sprint("member", i+2)
				m.connect("app", member, "--service", "web", "--publish-service", "8080:80", "--publish-service", "8080:80/udp")
				kerneltest.Serve(t, m.dnet("sandbox", "key", member), member, 80)
			}
			for _, protocol := range []string{"tcp", "udp"} {
				for _, address := range []string{"192.0.2.%d", "2001:db8::%d"} {
					wantMembers(t, hosts, client, protocol, address, 8080, "member2", "member3")
				}
			}
			if out := hosts[0].dnet("why", "outside", "host:8080"); !strings.Contains(out, "one of 2 backends on other hosts") {
				t.Errorf("why outside host:8080 says\n%s", out)
			}
			if test.prepare != nil {
				return
			}
			wantNamedHost(t, hosts, client)
			wantClientsLogged(t, hosts, client)
			hosts[0].stop(syscall.SIGKILL)
			kerneltest.Eventually(t, func() error { // without a daemon, waiting can only make up for a slow answer
				return allMembers(client, "tcp", "192.0.2.1:8080", "192.0.2.50", "member2", "member3")
			})
			hosts[0].start()
			wantMembers(t, hosts[:1], client, "tcp", "192.0.2.%d", 8080, "member2", "member3")
			for i, m := range hosts[1:] {
				m.dnet("container", "rm", "--force", fmt.Sprint("member", i+2))
			}
			for _, m := range hosts {
				m.await("nothing of it to be left", func() error {
					if left := run(t, m.host, "sh", "-c", "ip route; ip -6 route; nft list tables"); strings.Contains(left, "ingress") {
						return errors.New(left)
					}
					return nil
				}, m.daemon.log)
			}
		})
	}
}

// wantNamedHost publishes a service on one of the hosts, and has a member on another.
func wantNamedHost(t *testing.T, hosts []*machine, client string) {
	t.Helper()
	hosts[0].refuse(`host "rack9": not found`, "service", "create", "--publish", "8082:80", "--publish-on", "rack9", "narrow.app")
	hosts[0].dnet("service", "create", "--publish", "8082:80", "--publish-on", "rack2", "narrow.app")
	hosts[2].connect("app", "narrow1", "--service", "narrow")
	kerneltest.Serve(t, hosts[2].dnet("sandbox", "key", "narrow1"), "narrow1", 80)
	hosts[1].await("the service on its host", func() error {
		return allMembers(client, "tcp", "192.0.2.2:8082", "192.0.2.50", "narrow1")
	}, hosts[1].daemon.log)
	for _, other := range []string{"192.0.2.1:8082", "192.0.2.3:8082"} {
		if answer, err := kerneltest.Ask(client, "tcp", other, time.Second); err == nil {
			t.Errorf("%s answers %q, and only rack2 is to publish the port", other, answer)
		}
	}
	hosts[2].dnet("container", "rm", "--force", "narrow1")
	hosts[0].dnet("service", "rm", "narrow.app")
}

// wantClientsLogged has a web server and a DNS server behind a host without either: their logs have the client's address.
func wantClientsLogged(t *testing.T, hosts []*machine, client string) {
	t.Helper()
	hosts[1].connect("app", "servers", "--service", "logged", "--publish-service", "8083:80", "--publish-service", "8053:53/udp")
	namespace, log := hosts[1].dnet("sandbox", "key", "servers"), &kerneltest.Log{}
	startWith(t, namespace, log, "busybox", "httpd", "-f", "-v", "-h", t.TempDir())
	startWith(t, namespace, log, "dnsmasq", "--keep-in-foreground", "--no-resolv", "--no-hosts", "--conf-file=/dev/null", "--user=root", "--pid-file=",
		"--log-queries", "--log-facility=-", "--address=/logged.test/192.0.2.7")
	ask := func(want string, arguments ...string) {
		hosts[0].await(arguments[0], func() error {
			return kerneltest.Do(client, func() error {
				out, err := exec.Command(arguments[0], arguments[1:]...).CombinedOutput()
				if !strings.Contains(string(out), want) {
					return fmt.Errorf("%s: %w", out, err)
				}
				return nil
			})
		}, log)
	}
	ask("404", "curl", "--silent", "--max-time", "2", "http://192.0.2.1:8083/")
	ask("192.0.2.7", "dig", "+short", "+time=1", "+tries=1", "-p", "8053", "@192.0.2.3", "logged.test")
	hosts[1].await("the client in the logs", func() error {
		for _, line := range []string{"192.0.2.50]:", "query[A] logged.test from 192.0.2.50"} {
			if !strings.Contains(log.String(), line) {
				return fmt.Errorf("no line has %q", line)
			}
		}
		return nil
	}, log)
	hosts[1].dnet("container", "rm", "--force", "servers")
}

// wantMembers waits until each host leads a client to all members, which see its address.
func wantMembers(t *testing.T, hosts []*machine, client, protocol, address string, port uint16, members ...string) {
	t.Helper()
	for i, m := range hosts {
		asked := netip.AddrPortFrom(netip.MustParseAddr(fmt.Sprintf(address, i+1)), port).String()
		m.await("all members", func() error { return allMembers(client, protocol, asked, fmt.Sprintf(address, 50), members...) }, m.daemon.log)
	}
}

// allMembers returns an error unless these members answer, and no others, and see the client's address.
func allMembers(client, protocol, asked, own string, members ...string) error {
	seen := make(map[string]bool)
	for range 20 * len(members) {
		answer, err := kerneltest.Ask(client, protocol, asked, time.Second)
		if err != nil {
			return fmt.Errorf("%s %s: %w", protocol, asked, err)
		}
		seen[answer] = true
	}
	got := strings.Join(slices.Sorted(maps.Keys(seen)), ", ")
	if want := strings.Join(members, " "+own+", ") + " " + own; got != want {
		return fmt.Errorf("%s %s: the answers are %s; want %s", protocol, asked, got, want)
	}
	return nil
}

// An address that is asked moves from host to host, to one with a member and to one without, and back. All connections go on, but for those
// to a member that leaves meanwhile.
func TestPublishedAddressMoves(t *testing.T) {
	beside(t, 3)
	hosts := newCluster(t, 3)
	client := outside(t, hosts[0])
	hosts[0].dnet("network", "create", "--driver", "overlay", "-o", "encrypted=false", "app")
	for i, m := range hosts[1:] {
		member := fmt.Sprint("member", i+2)
		m.connect("app", member, "--service", "web", "--publish-service", "8080:80", "--publish-service", "8081:81")
		converser(t, m.dnet("sandbox", "key", member), 80, staying)
		kerneltest.Serve(t, m.dnet("sandbox", "key", member), member, 81)
	}
	hosts[2].connect("app", "leaves", "--service", "web")
	converser(t, hosts[2].dnet("sandbox", "key", "leaves"), 80, leaving)
	kerneltest.Serve(t, hosts[2].dnet("sandbox", "key", "leaves"), "leaves", 81)
	const moving = "192.0.2.100"
	run(t, hosts[0].host, "ip", "address", "add", moving+"/24", "dev", "eth0")
	// Who takes a connection must not change meanwhile.
	wantMembers(t, hosts, client, "tcp", "192.0.2.%d", 8081, "leaves", "member2", "member3")
	all := converse(t, client, moving+":8080", kerneltest.Count(150, 1500), hosts...)
	const between = 700 * time.Millisecond
	all.arrived()
	time.Sleep(between)
	t.Logf("before, the longest answer takes %s", all.longestAnswer())
	for _, move := range [][2]int{{0, 1}, {1, 2}, {2, 0}} {
		from, to := hosts[move[0]], hosts[move[1]]
		run(t, from.host, "ip", "address", "del", moving+"/24", "dev", "eth0")
		run(t, to.host, "ip", "address", "add", moving+"/24", "dev", "eth0")
		mac := strings.Fields(run(t, to.host, "ip", "-brief", "link", "show", "eth0"))[2]
		run(t, client, "ip", "neighbour", "replace", moving, "lladdr", mac, "dev", "eth0")
		all.arrived()
		if move[1] == 1 {
			hosts[2].dnet("container", "rm", "--force", "leaves")
		}
		time.Sleep(between)
		t.Logf("with the address on host %d, the longest answer takes %s", move[1]+1, all.longestAnswer())
	}
	all.wantAll()

	// A host that loses its power tells nobody.
	run(t, hosts[2].host, "ip", "link", "set", "eth0", "down")
	defer run(t, hosts[2].host, "ip", "link", "set", "eth0", "up")
	hosts[0].awaitFor(time.Minute, "its member to get nothing new", func() error { return allMembers(client, "tcp", "192.0.2.1:8081", "192.0.2.50", "member2") }, hosts[0].daemon.log)
}

// Greetings, of one byte each.
const staying, leaving = "s", "l"

// converser says a greeting to each client at a port of a namespace, and then answers each byte with the same.
func converser(t testing.TB, namespace string, port uint16, greeting string) {
	t.Helper()
	var listener net.Listener
	err := kerneltest.Do(namespace, func() (err error) {
		listener, err = net.Listen("tcp", fmt.Sprint(":", port))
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
				_, _ = io.WriteString(conn, greeting)
				// io.Copy would take two more descriptors for each connection, to splice.
				plain := struct{ io.ReadWriter }{conn}
				_, _ = io.CopyBuffer(plain, plain, make([]byte, 512))
				_ = conn.Close()
			}()
		}
	}()
}

// say sends a byte and waits for it to come back.
func say(conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(kerneltest.Limit)); err != nil {
		return err
	}
	if _, err := conn.Write([]byte{'x'}); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, make([]byte, 1))
	return err
}

// conversations are connections by which a byte goes forth and back all the time.
type conversations struct {
	t       testing.TB
	capture *testhost.Capture
	stop    chan struct{}
	results chan error
	count   int // of those to members that stay
	// since is when the address that is asked has come where it is, and longest what an answer to a question since then took at
	// most: both in nanoseconds.
	since, longest atomic.Int64
}

func (c *conversations) arrived() {
	c.capture.Notef("the address has arrived")
	c.since.Store(time.Now().UnixNano())
	c.longest.Store(0)
}

func (c *conversations) longestAnswer() time.Duration { return time.Duration(c.longest.Load()) }

// converse opens connections from a namespace. It captures their packets there, and on the given hosts.
func converse(t testing.TB, namespace, address string, count int, hosts ...*machine) *conversations {
	t.Helper()
	captured := map[string]string{"client": namespace}
	for i, m := range hosts {
		captured[fmt.Sprint("host", i+1)] = m.host
	}
	c := &conversations{t: t, capture: testhost.StartCapture(t, captured), stop: make(chan struct{}), results: make(chan error, count)}
	// All are open before the first one speaks: what they say keeps the processors busy.
	var open []net.Conn
	err := kerneltest.Do(namespace, func() error {
		for range count {
			conn, err := net.DialTimeout("tcp", address, kerneltest.Limit)
			if err != nil {
				return err
			}
			open = append(open, conn)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, conn := range open {
		greeting := make([]byte, 1)
		if _, err := io.ReadFull(conn, greeting); err != nil {
			t.Fatal(err)
		} else if string(greeting) == leaving {
			t.Cleanup(func() { _ = conn.Close() })
			continue
		}
		c.count++
		go func() {
			defer conn.Close() //nolint:errcheck // nothing to lose
			for {
				select {
				case <-c.stop:
					c.results <- nil
					return
				case <-time.After(100 * time.Millisecond):
				}
				start := time.Now()
				if err := say(conn); err != nil {
					c.results <- c.capture.Lost(start, err)
					return
				}
				took := int64(time.Since(start))
				if start.UnixNano() < c.since.Load() {
					continue
				}
				for longest := c.longest.Load(); took > longest && !c.longest.CompareAndSwap(longest, took); longest = c.longest.Load() {
				}
			}
		}()
	}
	return c
}

func (c *conversations) wantAll() {
	c.t.Helper()
	close(c.stop)
	lost := 0
	for range c.count {
		if err := <-c.results; err != nil {
			if lost++; lost < 5 {
				c.t.Error(err)
			}
		}
	}
	c.capture.Stop()
	c.t.Logf("%d of %d connections are lost", lost, c.count)
}

// A service of one host is published there. The host itself reaches it, and containers do.
func TestPublishedServiceOfOneHost(t *testing.T) {
	beside(t, 1)
	m := newHosts(t, 1)[0]
	client := outside(t, m)
	m.dnet("network", "create", "shop")
	m.dnet("service", "create", "--publish", "8080:80", "--publish", "8080:80/udp", "web.shop")
	if _, err := kerneltest.Ask(client, "tcp", "192.0.2.1:8080", time.Second); err == nil {
		t.Error("a service without members answers")
	}
	for _, name := range []string{"one", "two"} {
		m.connect("shop", name, "--service", "web")
		kerneltest.Serve(t, m.dnet("sandbox", "key", name), name, 80)
	}
	m.dnet("container", "create", "asks")
	m.dnet("network", "connect", "shop", "asks")
	want := func(when string, members ...string) {
		t.Helper()
		m.await("the loopback", func() error {
			_, err := kerneltest.Ask(m.host, "tcp", "127.0.0.1:8080", kerneltest.Limit)
			return err
		}, m.daemon.log)
		for who, from := range map[string]string{"a neighbour": client, "the host": m.host, "a container": m.dnet("sandbox", "key", "asks"), "a member": m.dnet("sandbox", "key", "two")} {
			for _, protocol := range []string{"tcp", "udp"} {
				m.await(when, func() error {
					seen := make(map[string]bool)
					for range 20 * len(members) {
						answer, err := kerneltest.Ask(from, protocol, "192.0.2.1:8080", 3*time.Second)
						if err != nil {
							return fmt.Errorf("%s, %s: %w", who, protocol, err)
						}
						name, _, _ := strings.Cut(answer, " ")
						seen[name] = true
					}
					if got := slices.Sorted(maps.Keys(seen)); !slices.Equal(got, members) {
						return fmt.Errorf("%s, %s: is answered by %s", who, protocol, got)
					}
					return nil
				}, m.daemon.log)
			}
		}
	}
	want("both members", "one", "two")
	if out := m.dnet("why", "outside", "host:8080"); !strings.Contains(out, `service "web"`) || !strings.Contains(out, "2 backends, 2 of which are on this host") || !strings.Contains(out, "arrives") {
		t.Errorf("why outside host:8080 says\n%s", out)
	}
	if out := m.dnet("service", "inspect", "web.shop"); !kerneltest.ContainsWord(out, "8080") {
		t.Errorf("the service does not show its published port:\n%s", out)
	}
	stop, err := kerneltest.StartServer(m.host, "program", ":9090")
	if err != nil {
		t.Fatal(err)
	}
	m.connect("shop", "three", "--service", "api", "--publish-service", "9090:80")
	kerneltest.Serve(t, m.dnet("sandbox", "key", "three"), "three", 80)
	answers := func(who string) error {
		answer, err := kerneltest.Ask(client, "tcp", "192.0.2.1:9090", kerneltest.Limit)
		if !strings.HasPrefix(answer, who) {
			return fmt.Errorf("%q answers, want %s: %w", answer, who, err)
		}
		return nil
	}
	m.await("the port to be found taken", func() error {
		if !strings.Contains(m.daemon.log.String(), "port 9090 is in use by") {
			return errors.New("the log says nothing of it")
		}
		return answers("program")
	}, m.daemon.log)
	stop()
	m.await("the port to be free", func() error { return answers("three") }, m.daemon.log)

	run(t, m.host, "nft", "flush", "ruleset")
	want("what another program took away", "one", "two")
	m.stop(syscall.SIGKILL)
	if _, err := kerneltest.Ask(client, "tcp", "192.0.2.1:8080", kerneltest.Limit); err != nil {
		t.Errorf("without a daemon: %v", err)
	}
	m.start()
	want("a restart", "one", "two")
	m.dnet("container", "rm", "--force", "one")
	want("the end of a member", "two")
	m.dnet("service", "rm", "web.shop")
	m.await("the end of the service", func() error {
		if _, err := kerneltest.Ask(client, "tcp", "192.0.2.1:8080", 200*time.Millisecond); err == nil {
			return errors.New("it still answers")
		}
		if rules := run(t, m.host, "nft", "list", "ruleset"); kerneltest.ContainsWord(rules, "8080") {
			return fmt.Errorf("rules are left:\n%s", rules)
		}
		return nil
	}, m.daemon.log)
}
