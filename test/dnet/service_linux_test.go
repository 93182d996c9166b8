package dnet

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// A service has one name and one address for all of its members, as long as there are some.
func TestService(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewLan(t).Host)
	m.arguments = []string{"--no-default-network"}
	m.start()
	m.dnet("network", "create", "--ipv6", "--subnet", "10.9.0.0/24", "--subnet", "fd09::/64", "net")
	member := func(name string) {
		t.Helper()
		m.connect("net", name, "--service", "web")
		kerneltest.Serve(t, m.dnet("sandbox", "key", name), name, 80)
	}
	m.connect("net", "client")
	// addresses are where the service is: by IPv4 and IPv6.
	addresses := func() (out []string) {
		t.Helper()
		const format = `{{range .Subnets}}{{range .Holders}}{{if eq .Name "web"}}{{.Address}} {{end}}{{end}}{{end}}`
		for _, address := range strings.Fields(m.dnet("network", "inspect", "--format", format, "net")) {
			out = append(out, net.JoinHostPort(address, "80"))
		}
		return out
	}
	// answers are the names of those who answer the container, by both protocols and both families.
	answers := func(from string) []string {
		t.Helper()
		of := addresses()
		key, seen := m.dnet("sandbox", "key", from), make(map[string]bool)
		for i := range 80 {
			answer, err := kerneltest.Ask(key, []string{"tcp", "udp"}[i/2%2], of[i%2], kerneltest.Limit)
			if err != nil {
				t.Fatalf("%s asks for the service at %s: %v", from, of[i%2], err)
			}
			name, _, _ := strings.Cut(answer, " ")
			seen[name] = true
		}
		return slices.Sorted(maps.Keys(seen))
	}
	want := func(when, from string, names ...string) {
		t.Helper()
		m.settle() // clients get their VIP rules in the background, and no connection may fail after that
		m.await(when, func() error {
			if got := answers(from); !slices.Equal(got, names) {
				return fmt.Errorf("%s is answered by %v, want %v", from, got, names)
			}
			return nil
		}, m.daemon.log)
	}
	member("one")
	want("the first member", "client", "one")
	member("two")
	want("the second member", "client", "one", "two")
	want("a member's own questions", "one", "one", "two")
	if got := m.dnet("exec", "client", "--", "getent", "hosts", "web"); !strings.HasPrefix(got, "fd09::") {
		t.Errorf("the service is at %s", got)
	}
	if all := m.dnet("exec", "client", "--", "getent", "ahostsv4", "tasks.web"); strings.Count(all, "STREAM") != 2 {
		t.Errorf("the members are %s", all)
	}
	m.dnet("container", "create", "late")
	m.refuse("which is not a service", "network", "connect", "--service", "client", "net", "late")

	m.stop(syscall.SIGKILL)
	m.daemon = nil
	m.start()
	member("three")
	want("a member after a restart", "client", "one", "three", "two")
	// One socket of UDP stays with a member, until that ends.
	ask := conversation(t, m.dnet("sandbox", "key", "client"), addresses()[0], 100*time.Millisecond)
	first := ask()
	if again := ask(); again != first {
		t.Errorf("%s answers, and then %s", first, again)
	}
	m.dnet("container", "rm", "--force", first)
	left := slices.DeleteFunc([]string{"one", "three", "two"}, func(name string) bool { return name == first })
	m.await("another member", func() error { // the command does not wait until the kernel has deleted the link
		if next := ask(); !slices.Contains(left, next) {
			return fmt.Errorf("%s answers after the end of %s", next, first)
		}
		return nil
	}, m.daemon.log)
	m.dnet("network", "disconnect", "net", left[0])
	want("the end of two members", "client", left[1])
	m.dnet("container", "rm", "--force", left[1])
	m.settle()
	if out, err := m.try("exec", "client", "--", "getent", "hosts", "web"); err == nil {
		t.Errorf("the service without members is %s", out)
	}
	wantService(m)
	m.dnet("container", "rm", "--force", "client")
	m.dnet("network", "rm", "net")
}

// wantService makes a service by itself. Containers that have its name as an alias, as all runtimes can say, are its members.
func wantService(m *machine) {
	m.t.Helper()
	m.dnet("service", "create", "--ip", "10.9.0.200", "--ip", "fd09::200", "shop.net")
	members := func(want string) {
		m.t.Helper()
		m.settle()
		if got := m.dnet("service", "inspect", "--format", "{{.Members}}", "shop.net"); got != want {
			m.t.Errorf("the members are %s, want %s", got, want)
		}
	}
	members("[]")
	for i, name := range []string{"left", "right"} {
		// Neighbours remember the addresses of those who were there before, as this daemon announces none.
		m.connect("net", name, "--alias", "shop", "--ip", fmt.Sprint("10.9.0.10", i), "--ip", fmt.Sprint("fd09::10", i))
		kerneltest.Serve(m.t, m.dnet("sandbox", "key", name), name, 80)
	}
	members("[left right]")
	for _, address := range []string{"10.9.0.200:80", "[fd09::200]:80"} {
		if answer, err := kerneltest.Ask(m.dnet("sandbox", "key", "client"), "tcp", address, kerneltest.Limit); err != nil {
			m.t.Errorf("%s answers %q, %v", address, answer, err)
		}
	}
	if out := m.dnet("exec", "client", "--", "getent", "ahostsv4", "shop"); !strings.HasPrefix(out, "10.9.0.200") {
		m.t.Errorf("the service is at %s", out)
	}
	m.dnet("container", "rm", "--force", "left", "right")
	members("[]")
	m.dnet("service", "rm", "shop.net")
}

// conversation returns a function that asks by one socket of UDP who answers, again after each pause until somebody does.
func conversation(t testing.TB, namespace, address string, pause time.Duration) func() string {
	t.Helper()
	var conn net.Conn
	err := kerneltest.Do(namespace, func() (err error) {
		conn, err = new(net.Dialer).DialContext(t.Context(), "udp", address)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	raw, err := conn.(*net.UDPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	return func() string {
		t.Helper()
		buffer := make([]byte, 128)
		// A question that was repeated may have been answered twice.
		_ = raw.Control(func(fd uintptr) {
			for err := error(nil); err == nil; {
				_, err = syscall.Read(int(fd), buffer)
			}
		})
		for end := time.Now().Add(kerneltest.Limit); time.Now().Before(end); {
			_, _ = conn.Write([]byte("?")) // it returns the error of the question before
			_ = conn.SetReadDeadline(time.Now().Add(pause))
			if n, err := conn.Read(buffer); err == nil {
				name, _, _ := strings.Cut(string(buffer[:n]), " ")
				return name
			}
		}
		t.Fatalf("nobody answers at %s", address)
		return ""
	}
}

// TestServiceCheck has a service with a check: what fails it gets no connections.
func TestServiceCheck(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewLan(t).Host)
	m.arguments = []string{"--no-default-network"}
	m.start()
	m.dnet("network", "create", "--subnet", "10.9.0.0/24", "net")
	m.refuse(`want tcp:PORT, http:PORT/PATH or "exec:/PATH`, "service", "create", "--check", "ftp:21", "web.net")
	m.dnet("service", "create", "--ip", "10.9.0.200", "--check", "tcp:80", "web.net")
	m.connect("net", "client")
	client := m.dnet("sandbox", "key", "client")
	want := func(when string, names ...string) {
		t.Helper()
		m.await(when, func() error {
			seen := make(map[string]bool)
			for range 30 {
				answer, err := kerneltest.Ask(client, "tcp", "10.9.0.200:80", time.Second)
				if err != nil {
					return err
				}
				name, _, _ := strings.Cut(answer, " ")
				seen[name] = true
			}
			if got := slices.Sorted(maps.Keys(seen)); !slices.Equal(got, names) {
				return fmt.Errorf("answers are from %v, want %v", got, names)
			}
			return nil
		}, m.daemon.log)
	}
	stop := make(map[string]func())
	serve := func(name string) {
		t.Helper()
		end, err := kerneltest.StartServer(m.dnet("sandbox", "key", name), name, ":80")
		if err != nil {
			t.Fatal(err)
		}
		stop[name] = end
	}
	for _, name := range []string{"one", "two"} {
		m.connect("net", name, "--service", "web")
	}
	serve("one")
	want("the program of the first member", "one")
	serve("two")
	want("the program of the second member", "one", "two")
	stop["one"]()
	want("the end of the first program", "two")
	stop["two"]()
}
