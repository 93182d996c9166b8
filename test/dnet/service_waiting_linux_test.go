package dnet

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// endedAfter is how long the manual says that a connection outlasts another host's container that is known to have ended.
const endedAfter = 12 * time.Second

// callBoth connects from a container to port 80 of the IPv4 and the IPv6 address with the given last number.
func (m *machine) callBoth(client string, number int) (calls []call) {
	m.t.Helper()

	for _, address := range []string{fmt.Sprintf("10.9.0.%d:80", number), fmt.Sprintf("[fd09::%d]:80", number)} {
		m.await(client+" reaches "+address, func() error {
			c, err := dialEcho(m.dnet("sandbox", "key", client), address)
			if err == nil {
				m.t.Cleanup(func() { _ = c.Close() })
				calls = append(calls, c)
			}
			return err
		}, m.daemon.log)
	}
	return calls
}

// echoAt starts a container of the network "app", with the addresses that callBoth calls.
func (m *machine) echoAt(name string, number int, options ...string) {
	m.t.Helper()
	m.connect("app", name, append(options, "--ip", fmt.Sprint("10.9.0.", number), "--ip", fmt.Sprint("fd09::", number))...)
	echo(m.t, m.dnet("sandbox", "key", name), name)
}

// wantWoken waits on each connection without sending anything, and wants an error within a limit.
func wantWoken(t *testing.T, calls []call, want error, limit time.Duration) {
	t.Helper()

	deadline := time.Now().Add(limit + kerneltest.Limit)
	for _, c := range calls {
		err := c.SetDeadline(deadline)
		if err == nil {
			_, err = c.lines.ReadByte()
		}
		if !errors.Is(err, want) {
			t.Errorf("waiting for %s at %s: got %v, want %v", c.by, c.RemoteAddr(), err, want)
		}
	}
}

func wantAnswers(t *testing.T, calls []call) {
	t.Helper()

	for _, c := range calls {
		if err := errors.Join(c.SetDeadline(time.Now().Add(kerneltest.Limit)), c.ask()); err != nil {
			t.Errorf("asking %s at %s: %v", c.by, c.RemoteAddr(), err)
		}
	}
}

// newWaitingLab returns two hosts with the network "app". The first has the container "client".
func newWaitingLab(t *testing.T) (front, back *machine) {
	beside(t, 2)

	hosts := newCluster(t, 2)
	hosts[0].dnet("network", "create", "--driver", "overlay", "--ipv6", "--subnet", "10.9.0.0/24", "--subnet", "fd09::/64", "app")
	hosts[0].connect("app", "client")
	return hosts[0], hosts[1]
}

// The network has no service. The test holds the servers' sockets, so a container that is removed sends no FIN.
func TestWaitingClientOfEndedContainer(t *testing.T) {
	kerneltest.NeedLong(t)
	front, back := newWaitingLab(t)
	back.echoAt("ends", 101)
	back.echoAt("replaced", 102)
	back.echoAt("stays", 103)
	ended := front.callBoth("client", 101)
	replaced := front.callBoth("client", 102)
	open := front.callBoth("client", 103)

	back.dnet("container", "rm", "--force", "replaced")
	back.echoAt("successor", 102)
	open = append(open, front.callBoth("client", 102)...)
	back.dnet("container", "rm", "--force", "ends")

	wantWoken(t, replaced, syscall.ECONNRESET, endedAfter)
	wantWoken(t, ended, syscall.ECONNABORTED, endedAfter)
	wantAnswers(t, open)
}

func TestWaitingClientOfLostBackend(t *testing.T) {
	kerneltest.NeedLong(t)
	front, back := newWaitingLab(t)
	front.dnet("service", "create", "--ip", "10.9.0.200", "--ip", "fd09::200", "web.app")
	back.echoAt("far", 101, "--service", "web")
	byVIP := front.callBoth("client", 200)
	direct := front.callBoth("client", 101)

	run(t, back.segment, "ip", "link", "set", "port2", "nomaster")
	wantWoken(t, byVIP, syscall.ECONNRESET, liveness.LostAfter)

	run(t, back.segment, "ip", "link", "set", "port2", "master", "segment")
	front.awaitLog("a host answers probes again", func() {})
	back.echoAt("ends", 102)
	marker := front.callBoth("client", 102)
	back.dnet("container", "rm", "--force", "ends")
	wantWoken(t, marker, syscall.ECONNABORTED, endedAfter) // so the checks after the partition are over

	wantAnswers(t, direct)
}

func TestHalfClosedConnectionToVIPIsKept(t *testing.T) {
	m := newServiceHost(t)
	m.connect("net", "server", "--service", "web")
	listener := listenIn(t, m.dnet("sandbox", "key", "server"), ":80")
	client := m.dnet("sandbox", "key", "client")

	var conn net.Conn
	m.await("a connection to the VIP", func() error {
		return kerneltest.Do(client, func() (err error) {
			conn, err = net.DialTimeout("tcp", "10.9.0.200:80", time.Second)
			return err
		})
	}, m.daemon.log)
	defer conn.Close() //nolint:errcheck // nothing was written
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}

	// The server has not accepted the connection, but its kernel acknowledges the FIN.
	m.await("a half-closed conntrack entry that lasts", func() error {
		entries := run(t, client, "conntrack", "-L", "-p", "tcp")
		match := regexp.MustCompile(`(\d+) CLOSE_WAIT`).FindStringSubmatch(entries)
		if match == nil {
			return errors.New(entries)
		}
		if seconds, _ := strconv.Atoi(match[1]); seconds < 3000 {
			return fmt.Errorf("the entry to %s expires in %d s", listener.Addr(), seconds)
		}
		return nil
	}, m.daemon.log)
}

// newServiceHost returns a host whose network "net" has the container "client" and the service "web" at 10.9.0.200.
func newServiceHost(t *testing.T) *machine {
	beside(t, 1)

	m := newMachine(t, kerneltest.NewLan(t).Host)
	m.arguments = []string{"--no-default-network"}
	m.start()
	m.dnet("network", "create", "--subnet", "10.9.0.0/24", "net")
	m.dnet("service", "create", "--ip", "10.9.0.200", "web.net")
	m.connect("net", "client")
	return m
}

func listenIn(t *testing.T, namespace, address string) (listener net.Listener) {
	t.Helper()

	err := kerneltest.Do(namespace, func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

// The client is on another host, which must learn each change of the backend's rank.
func TestSlowBackendIsLastResort(t *testing.T) {
	const hangs = 0

	kerneltest.NeedLong(t)
	front, back := newWaitingLab(t)
	front.dnet("service", "create", "--ip", "10.9.0.200", "--check", "http:8008/", "web.app")
	start := func(name string, first int32) *atomic.Int32 {
		status := new(atomic.Int32)
		status.Store(first)
		back.connect("app", name, "--service", "web")
		namespace := back.dnet("sandbox", "key", name)
		kerneltest.Serve(t, namespace, name, 80)

		check := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if code := status.Load(); code != hangs {
				w.WriteHeader(int(code))
			} else {
				<-r.Context().Done()
			}
		})
		go http.Serve(listenIn(t, namespace, ":8008"), check) //nolint:errcheck // it ends with its listener
		return status
	}
	wantOnly := func(name string) {
		t.Helper()
		front.answeredBy(front.dnet("sandbox", "key", "client"), "10.9.0.200:80", name)
	}

	primary := start("primary", http.StatusOK)
	other := start("never-ready", hangs)
	wantOnly("primary")

	primary.Store(hangs)
	front.says("their health checks time out, but none is ready", "why", "client", "web:80")
	wantOnly("primary")

	other.Store(http.StatusOK)
	wantOnly("never-ready")
	other.Store(http.StatusServiceUnavailable)
	wantOnly("primary")

	primary.Store(http.StatusServiceUnavailable)
	front.says("none of its backends accepts new connections", "why", "client", "web:80")
}
