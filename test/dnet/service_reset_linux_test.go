package dnet

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// route is a client's way to a service.
type route struct{ client, namespace, address string }

// openCalls has one connection by each route, by the name of its backend.
type openCalls struct {
	t     *testing.T
	calls map[string]map[route]call
}

// callAll opens a connection to each backend by each route.
func (m *machine) callAll(t *testing.T, routes []route, backends ...string) openCalls {
	t.Helper()
	o := openCalls{t, make(map[string]map[route]call)}
	for _, name := range backends {
		o.calls[name] = make(map[route]call)
	}
	for _, r := range routes {
		// The next port answers at once, while dialEcho would wait long for a backend that is not reachable yet.
		m.await(fmt.Sprint(r.client, " reaches ", r.address), func() error {
			_, err := kerneltest.Ask(r.namespace, "tcp", strings.TrimSuffix(r.address, "0")+"1", time.Second)
			return err
		}, m.daemon.log)
		for _, name := range backends {
			m.await(fmt.Sprint(r.client, " reaches ", name, " at ", r.address), func() error {
				c, err := dialEcho(r.namespace, r.address)
				if err != nil {
					return err
				}
				if c.by != name {
					return errors.Join(fmt.Errorf("%s answers", c.by), c.Close())
				}
				t.Cleanup(func() { _ = c.Close() })
				o.calls[name][r] = c
				return nil
			}, m.daemon.log)
		}
	}
	return o
}

// want sends a line on each connection to a backend. The line is repeated while a backend that has yet to be cut off answers it.
func (o openCalls) want(backend string, want error, limit time.Duration) {
	o.t.Helper()
	end := time.Now().Add(limit)
	for r, c := range o.calls[backend] {
		err := errors.Join(c.SetDeadline(end), c.ask())
		for err == nil && want != nil {
			err = c.ask()
		}
		if !errors.Is(err, want) {
			o.t.Errorf("%s to %s at %s: got %v, want %v", r.client, backend, r.address, err, want)
			end = time.Now().Add(time.Second)
		}
	}
}

func (o openCalls) wantOpen(backend string) { o.t.Helper(); o.want(backend, nil, kerneltest.Limit) }

func (o openCalls) wantReset(backend string) {
	o.t.Helper()
	o.want(backend, syscall.ECONNRESET, kerneltest.Limit)
}

func (m *machine) echoBackend(name string, options ...string) {
	m.t.Helper()
	m.connect("app", name, append(options, "--service", "web")...)
	echo(m.t, m.dnet("sandbox", "key", name), name)
	kerneltest.Serve(m.t, m.dnet("sandbox", "key", name), name, 81)
}

// resetLab is two hosts with the network "app". It returns the routes that need only the first host, and the others.
func resetLab(t *testing.T, guarded bool) (front, back *machine, routes func() (byFront, byBack []route)) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	front, back = hosts[0], hosts[1]
	if guarded {
		strict(t, hosts)
		for _, m := range hosts {
			run(t, m.host, "nft", "delete table inet strict") // with br_netfilter it drops all IPv6 within an overlay network
			run(t, m.host, "nft", `table inet closed { chain in { type filter hook input priority 0; ct state established accept; tcp dport { 0, 8080 } iif != lo drop; }; }`)
		}
		front.awaitCreate("other")
	} else {
		front.dnet("network", "create", "--driver", "overlay", "other")
	}
	client := outside(t, front)
	front.dnet("network", "create", "--driver", "overlay", "--ipv6", "-o", fmt.Sprint("encrypted=", !guarded), "app")
	if guarded {
		front.dnet("policy", "create", "--from", "0.0.0.0/0", "--from", "::/0", "--port", "80-81", "clients.app")
	}
	front.connect("app", "client1")
	back.connect("app", "client2")
	return front, back, func() (byFront, byBack []route) {
		add := func(to *[]route, client, namespace string, addresses ...string) {
			for _, address := range addresses {
				*to = append(*to, route{client, namespace, address})
			}
		}
		one, two := front.dnet("sandbox", "key", "client1"), back.dnet("sandbox", "key", "client2")
		front.settle()
		vips := strings.Fields(front.dnet("service", "inspect", "--format", "{{range .Addresses}}{{.Addr}} {{end}}", "web.app"))
		vips = []string{vips[0] + ":80", "[" + vips[1] + "]:80"}
		add(&byFront, "a container of the first host", one, append(vips, "192.0.2.1:8080")...)
		add(&byFront, "an outside client", client, "192.0.2.1:8080", "[2001:db8::1]:8080")
		add(&byFront, "the first host", front.host, "192.0.2.1:8080", "[2001:db8::1]:8080", "127.0.0.1:8080")
		add(&byBack, "a container of the second host", two, vips...)
		add(&byBack, "an outside client", client, "192.0.2.2:8080", "[2001:db8::2]:8080")
		add(&byBack, "the second host", back.host, "192.0.2.1:8080", "[2001:db8::1]:8080")
		return byFront, byBack
	}
}

func eachGuard(t *testing.T, test func(t *testing.T, guarded bool)) {
	kerneltest.NeedLong(t)
	t.Parallel()
	t.Run("encrypted", func(t *testing.T) { test(t, false) })
	t.Run("iptables, a policy and closed input", func(t *testing.T) { test(t, true) })
}

func TestLeavingBackendResetsItsConnections(t *testing.T) {
	eachGuard(t, func(t *testing.T, guarded bool) {
		front, back, routes := resetLab(t, guarded)
		front.dnet("service", "create", "--publish", "8080-8081:80-81", "web.app")
		front.echoBackend("near")
		back.echoBackend("disconnected")
		back.echoBackend("removed")
		back.echoBackend("disabled")
		back.dnet("network", "connect", "other", "disconnected") // so it keeps its gateway address
		byFront, byBack := routes()
		all := front.callAll(t, append(byFront, byBack...), "near", "disconnected", "removed", "disabled")

		back.dnet("service", "disable", "disabled")
		back.dnet("network", "disconnect", "app", "disconnected")
		all.wantReset("disconnected")
		back.dnet("container", "rm", "--force", "removed")
		all.wantReset("removed")
		back.dnet("service", "update", "--alias", "www", "web.app")
		all.wantOpen("near")

		back.stop(syscall.SIGKILL)
		front.dnet("network", "disconnect", "app", "near")
		back.start()
		all.wantReset("near")
		all.wantOpen("disabled")
	})
}

// The service, its VIP and its port go with the backend.
func TestLastBackendResetsItsConnections(t *testing.T) {
	eachGuard(t, func(t *testing.T, guarded bool) {
		front, back, routes := resetLab(t, guarded)
		back.echoBackend("last", "--publish-service", "8080-8081:80-81")
		byFront, byBack := routes()
		all := front.callAll(t, append(byFront, byBack...), "last")
		back.dnet("network", "disconnect", "app", "last")
		all.wantReset("last")
	})
}

// The first host tracks an aborted connection for 10 s more, with the backend's host in its mark.
func TestPortOfAbortedConnectionLeadsToNextBackend(t *testing.T) {
	eachGuard(t, func(t *testing.T, guarded bool) {
		front, back, routes := resetLab(t, guarded)
		front.dnet("service", "create", "--publish", "8080-8081:80-81", "web.app")
		back.connect("app", "old", "--service", "web")
		abortConnections(t, back.dnet("sandbox", "key", "old"))
		front.echoBackend("next")
		front.dnet("service", "disable", "next")

		byFront, _ := routes()
		byFront = slices.DeleteFunc(byFront, func(r route) bool { return strings.HasPrefix(r.address, "127.") }) // the proxy chooses the port
		for i, r := range byFront {
			front.await(fmt.Sprint(r.client, " is reset at ", r.address), func() error {
				if _, err := r.greetFrom(40000 + i); !errors.Is(err, syscall.ECONNRESET) {
					return fmt.Errorf("want a reset: %w", err)
				}
				return nil
			}, front.daemon.log)
		}

		front.dnet("service", "enable", "next")
		back.dnet("network", "disconnect", "app", "old")
		front.settle()

		for i, r := range byFront {
			if name, err := r.greetFrom(40000 + i); name != "next\n" {
				t.Errorf("%s to %s: got %q and %v, want the next backend", r.client, r.address, name, err)
			}
		}
	})
}

// abortConnections answers the first data of each connection to port 80 with an RST.
func abortConnections(t *testing.T, namespace string) {
	t.Helper()

	var listener *net.TCPListener
	err := kerneltest.Do(namespace, func() (err error) {
		listener, err = net.ListenTCP("tcp", &net.TCPAddr{Port: 80})
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })

	go func() {
		for conn, err := listener.AcceptTCP(); err == nil; conn, err = listener.AcceptTCP() {
			_, _ = conn.Read(make([]byte, 1))
			_ = errors.Join(conn.SetLinger(0), conn.Close()) // the client checks the result
		}
	}()
}

// greetFrom sends a line from a fixed port, and returns the first line of the answer.
func (r route) greetFrom(port int) (answer string, _ error) {
	err := kerneltest.Do(r.namespace, func() error {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{Port: port}, Timeout: 3 * time.Second}
		conn, err := dialer.Dial("tcp", r.address)
		if err != nil {
			return err
		}
		defer conn.Close() //nolint:errcheck // the answer has been read

		_, err = io.WriteString(conn, "?\n")
		if err = errors.Join(err, conn.SetDeadline(time.Now().Add(kerneltest.Limit))); err == nil {
			answer, err = bufio.NewReader(conn).ReadString('\n')
		}
		return err
	})

	return answer, err
}

func TestLostHostResetsItsConnections(t *testing.T) {
	eachGuard(t, func(t *testing.T, guarded bool) {
		front, back, routes := resetLab(t, guarded)
		front.dnet("service", "create", "--publish", "8080-8081:80-81", "web.app")
		back.echoBackend("far")
		backends := []string{"far"}
		if guarded { // otherwise it is the last one, which stays a backend while its host is down
			front.echoBackend("near")
			backends = append(backends, "near")
		}
		byFront, _ := routes()
		all := front.callAll(t, byFront, backends...)

		run(t, back.segment, "ip", "link", "set", "port2", "nomaster")
		front.awaitLog("a host answers no probes", func() {})
		run(t, back.segment, "ip", "link", "set", "port2", "master", "segment")
		// Each tunnel is judged by itself. One that stayed down until the power cut would be lost sooner.
		front.await("all tunnels to answer probes again", func() error {
			log := front.daemon.log.String()
			if down, up := strings.Count(log, "a host answers no probes"), strings.Count(log, "a host answers probes again"); down != up {
				return fmt.Errorf("%d went down, and %d came up", down, up)
			}
			return nil
		}, front.daemon.log)
		all.wantOpen("far")

		start := time.Now() // the link goes down before powerOff returns, on a busy machine by seconds
		back.powerOff()
		front.awaitFor(liveness.LostAfter+kerneltest.Limit, "the host is lost", func() error {
			if !strings.Contains(front.daemon.log.String(), "connections to its backends are reset") {
				return errors.New("the log does not say so")
			}
			return nil
		}, front.daemon.log)
		if took := time.Since(start); took < liveness.LostAfter {
			t.Errorf("the host is lost after %v", took)
		}
		all.wantReset("far")
		all.wantOpen("near")
		if !guarded {
			front.says("no ready backend", "why", "192.0.2.50", "192.0.2.1:8080")
		}
		back.powerOn()
		front.callAll(t, byFront, "far").wantOpen("far")
	})
}
