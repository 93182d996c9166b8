package dnet

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// openProxied connects from a host to a new container's port on ::1, which only the userland proxy can relay. The function checks
// that the connection still carries data.
func (m *machine) openProxied() (check func(when string)) {
	m.t.Helper()
	m.dnet("network", "create", "proxied")
	m.connect("proxied", "listener", "--publish", "8080:80")
	var listener net.Listener
	var client net.Conn
	err := kerneltest.Do(m.dnet("sandbox", "key", "listener"), func() (err error) { listener, err = net.Listen("tcp", ":80"); return err })
	if err == nil {
		err = kerneltest.Do(m.host, func() (err error) { client, err = net.Dial("tcp", "[::1]:8080"); return err })
	}
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { _, _ = listener.Close(), client.Close() })
	go func() {
		if server, err := listener.Accept(); err == nil {
			_, _ = io.Copy(server, struct{ io.Reader }{server})
			_ = server.Close()
		}
	}()
	return func(when string) {
		m.t.Helper()
		_, sending := client.Write([]byte{1})
		deadline := client.SetDeadline(time.Now().Add(kerneltest.Limit))
		if _, err := client.Read([]byte{0}); errors.Join(sending, deadline, err) != nil {
			m.t.Fatalf("the proxied connection %s: %v", when, errors.Join(sending, deadline, err))
		}
	}
}

func TestMembershipKeepsProxiedConnections(t *testing.T) {
	beside(t, 2)
	hosts := newHosts(t, 2)
	first, second := hosts[0].openProxied(), hosts[1].openProxied()
	first("before init")
	second("before join")
	line := joinLine(t, hosts[0].dnet("cluster", "init"))
	first("after init")
	hosts[1].dnet(line...)
	second("after join")
	hosts[1].dnet("cluster", "leave")
	second("after leave")
}
