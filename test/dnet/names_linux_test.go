package dnet

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// TestNamesWhileTheDaemonRestarts: what a container asks while no daemon runs is answered by the next one.
func TestNamesWhileTheDaemonRestarts(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	manager := testhost.NewServiceManager(t, m.folder)
	m.prepare = manager.Prepare
	m.start()
	m.dnet("network", "create", "web", "--subnet", "10.9.0.0/24")
	for _, name := range []string{"one", "two"} {
		m.dnet("container", "create", name)
		m.dnet("network", "connect", "web", name)
	}
	keeps := func(want int) func() error {
		return func() error {
			if names := manager.Names(); len(names) != want {
				return fmt.Errorf("kept are %q, want %d", names, want)
			}
			return nil
		}
	}
	key := m.dnet("sandbox", "key", "one")
	for range 2 {
		m.await("two sockets for each container", keeps(4), m.daemon.log)
		m.stop(syscall.SIGKILL)
		asked := []*dns.Conn{ask(t, key, "udp", "two."), ask(t, key, "tcp", "two.")}
		began := time.Now()
		m.daemon = m.run()
		for _, conn := range asked {
			answer, err := conn.ReadMsg()
			if err != nil || len(answer.Answer) != 1 || answer.Answer[0].(*dns.A).A.String() != "10.9.0.3" {
				t.Fatalf("the answer is %v: %v\n%s", answer, err, m.daemon.log)
			}
			_ = conn.Close() // all is read
		}
		t.Logf("answered %v after the start", time.Since(began))
		m.await("a daemon", func() error { return m.client().ping() }, m.daemon.log)
	}
	m.dnet("container", "rm", "--force", "one")
	m.await("the sockets of the container that is left", keeps(2), m.daemon.log)
}

// ask sends a container's question for an address, and does not wait for the answer.
func ask(t *testing.T, key, network, name string) (conn *dns.Conn) {
	t.Helper()
	err := kerneltest.Do(key, func() (err error) {
		conn, err = dns.DialTimeout(network, "127.0.0.11:53", kerneltest.Limit)
		if err != nil {
			return err
		}
		return conn.WriteMsg(new(dns.Msg).SetQuestion(name, dns.TypeA))
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := conn.SetReadDeadline(time.Now().Add(kerneltest.Limit)); err != nil {
		t.Fatal(err)
	}
	return conn
}
