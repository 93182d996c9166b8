package dnet

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func (m *machine) awaitAnswer(from, address string) {
	m.t.Helper()
	m.await("an answer from "+address, func() error {
		_, err := kerneltest.Ask(from, "tcp", address, time.Second)
		return err
	}, m.daemon.log)
}

func TestServiceOnOneAddress(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	m, other, client := hosts[0], hosts[1], outside(t, hosts[0])
	m.dnet("network", "create", "--driver", "overlay", "--ipv6", "app")
	for _, bad := range []string{"0.0.0.0", "127.0.0.2", "[::1]", "224.0.0.1", "[fe80::1]"} {
		m.refuse("port 80 of a service", "service", "create", "--publish", bad+":8080:80", "web.app")
	}
	run(t, m.host, "ip", "address", "add", "192.0.2.11/24", "dev", "eth0")
	// The host without the address keeps the port for its own process.
	kerneltest.Serve(t, other.host, "process", 8080)
	m.dnet("service", "create", "--publish", "192.0.2.11:8080:80", "--publish", "192.0.2.12:8080:80", "--publish", "[2001:db8::1]:8081:80",
		"--publish", "127.0.0.1:8082:80", "web.app")
	other.await("the network", func() error { _, err := other.try("service", "inspect", "web.app"); return err }, other.daemon.log)
	other.connect("app", "one", "--service", "web")
	kerneltest.Serve(t, other.dnet("sandbox", "key", "one"), "one", 80)
	run(t, m.host, "ip", "address", "add", "192.0.2.12/24", "dev", "eth0")
	for _, address := range []string{"192.0.2.11:8080", "192.0.2.12:8080", "[2001:db8::1]:8081"} {
		m.awaitAnswer(client, address)
		m.awaitAnswer(other.host, address)
	}
	m.awaitAnswer(m.host, "127.0.0.1:8082")
	other.awaitAnswer(other.host, "127.0.0.1:8082")
	for _, address := range []string{"192.0.2.1:8080", "[2001:db8::1]:8080", "192.0.2.1:8081", "[2001:db8::2]:8081", "192.0.2.1:8082", "192.0.2.2:8082"} {
		if answer, err := kerneltest.Ask(client, "tcp", address, time.Second); err == nil {
			t.Errorf("%s answers %q", address, answer)
		}
	}
	if answer, err := kerneltest.Ask(client, "tcp", "192.0.2.2:8080", kerneltest.Limit); !strings.HasPrefix(answer, "process") {
		t.Errorf("the process of the other host: %q, %v", answer, err)
	}
	for address, arrives := range map[string]bool{"192.0.2.11:8080": true, "192.0.2.1:8080": false, "192.0.2.1:8082": false} {
		m.await("why for "+address, func() error {
			if out, _ := m.try("why", "--format", "{{.Outcome}}", "192.0.2.50", address); strings.HasPrefix(out, "arrives") != arrives {
				return errors.New(out)
			}
			return nil
		}, m.daemon.log)
	}
	m.dnet("service", "update", "--publish", "8080:80", "web.app")
	m.awaitAnswer(client, "192.0.2.1:8080")
}

// With no backend left, nothing but the drain itself can tell the client.
func TestDrainResetsTheLastBackend(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewLan(t).Host)
	m.arguments = []string{"--no-default-network"}
	m.start()
	m.dnet("network", "create", "--subnet", "10.9.0.0/24", "net")
	m.dnet("service", "create", "--ip", "10.9.0.200", "web.net")
	m.connect("net", "one", "--service", "web")
	echo(t, m.dnet("sandbox", "key", "one"), "one")
	m.connect("net", "client")
	client := m.dnet("sandbox", "key", "client")
	m.awaitAnswer(client, "10.9.0.200:80")
	open, err := dialEcho(client, "10.9.0.200:80")
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close() //nolint:errcheck // it is reset
	m.dnet("service", "drain", "--for", "0s", "one")
	if _, err := open.lines.ReadString('\n'); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the client got %v, want a reset", err)
	}
}
