package dnet

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// answers returns who answers a container at a service's name, by several connections.
func (m *machine) answers(from, address string) []string {
	m.t.Helper()
	key, seen := m.dnet("sandbox", "key", from), make(map[string]bool)
	for range 30 {
		answer, err := kerneltest.Ask(key, "tcp", address, kerneltest.Limit)
		if err != nil {
			m.t.Fatalf("%s asks %s: %v", from, address, err)
		}
		name, _, _ := strings.Cut(answer, " ")
		seen[name] = true
	}
	return slices.Sorted(maps.Keys(seen))
}

// TestServiceAffinity: a client stays with its member as long as that is there, also when others come and when the daemon restarts.
func TestServiceAffinity(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewLan(t).Host)
	m.arguments = []string{"--no-default-network"}
	m.start()
	m.dnet("network", "create", "--subnet", "10.9.0.0/24", "net")
	m.dnet("service", "create", "--session-affinity", "ClientIP", "--ip", "10.9.0.200", "web.net")
	member := func(name string) {
		t.Helper()
		m.connect("net", name, "--service", "web")
		kerneltest.Serve(t, m.dnet("sandbox", "key", name), name, 80)
	}
	member("one")
	member("two")
	chosen, used := make(map[string]string), make(map[string]bool)
	same := func(when string) {
		t.Helper()
		for client, by := range chosen {
			if got := m.answers(client, "10.9.0.200:80"); !slices.Equal(got, []string{by}) {
				t.Errorf("%s: %s is answered by %v, and was by %s", when, client, got, by)
			}
		}
	}
	// A hash of the client's random endpoint ID picks the backend, so eight clients all pick one in 1 run of 128.
	for i := 0; i < 8 || (len(used) < 2 && i < 32); i++ {
		client := fmt.Sprint("client", i)
		m.connect("net", client)
		got := m.answers(client, "10.9.0.200:80")
		if len(got) != 1 {
			t.Fatalf("%s is answered by %v", client, got)
		}
		chosen[client], used[got[0]] = got[0], true
	}
	if len(used) != 2 {
		t.Errorf("all of %d clients have chosen %v", len(chosen), used)
	}
	member("three")
	same("another member")
	m.dnet("service", "disable", "two")
	for client, by := range chosen {
		if by == "two" {
			m.await("another choice", func() error {
				if got := m.answers(client, "10.9.0.200:80"); len(got) != 1 || got[0] == "two" {
					return fmt.Errorf("%s is answered by %v", client, got)
				}
				return nil
			}, m.daemon.log)
			chosen[client] = m.answers(client, "10.9.0.200:80")[0]
		}
	}
	m.dnet("service", "enable", "two")
	same("the member is back")
	m.stop(syscall.SIGKILL)
	m.daemon = nil
	m.start()
	member("four")
	same("a restart")
}

// TestServiceNames: ports of a service are found by SRV records, and one without an address by those of its members.
func TestServiceNames(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewLan(t).Host)
	m.arguments = []string{"--no-default-network"}
	m.start()
	m.dnet("network", "create", "--subnet", "10.9.0.0/24", "net")
	m.dnet("service", "create", "--ip", "10.9.0.200", "--alias", "www", "--port", "http=80", "--port", "dns=53/udp", "web.net")
	m.dnet("service", "create", "--endpoint-mode", "dnsrr", "--port", "sql=5432", "db.net")
	for i, name := range []string{"one", "two"} {
		m.connect("net", name, "--service", "web", "--alias", "db", "--ip", fmt.Sprint("10.9.0.1", i))
		kerneltest.Serve(t, m.dnet("sandbox", "key", name), name, 80)
	}
	m.connect("net", "three", "--alias", "www", "--ip", "10.9.0.12")
	kerneltest.Serve(t, m.dnet("sandbox", "key", "three"), "three", 80)
	m.connect("net", "client")
	for _, c := range []struct{ kind, name, want string }{
		{"A", "web", "10.9.0.200"}, {"A", "www.net", "10.9.0.200"}, {"A", "tasks.web", "10.9.0.10 10.9.0.11"}, {"PTR", "200.0.9.10.in-addr.arpa", "web.net."},
		{"SRV", "_http._tcp.web", "0 1 80 web."}, {"SRV", "_dns._udp.www.net", "0 1 53 web."},
		{"A", "db", "10.9.0.10 10.9.0.11"}, {"SRV", "_sql._tcp.db", "0 1 5432 one. 0 1 5432 two."},
	} {
		lines := strings.Split(m.dnet("exec", "client", "--", "dig", "+short", "@127.0.0.11", c.kind, c.name), "\n")
		slices.Sort(lines)
		if got := strings.Join(lines, " "); got != c.want {
			t.Errorf("%s %s: %s, want %s", c.kind, c.name, got, c.want)
		}
	}
	if got := m.answers("client", "10.9.0.200:80"); !slices.Equal(got, []string{"one", "three", "two"}) {
		t.Errorf("answers are from %v", got)
	}
	m.refuse("which is not a service", "service", "create", "--alias", "client", "x.net")
	m.refuse("another service of the network has the name", "service", "create", "--alias", "www", "x.net")
	m.dnet("container", "create", "www")
	m.refuse("a service of the network has the name", "network", "connect", "net", "www")
	m.dnet("service", "disable", "one")
	if got := m.dnet("exec", "client", "--", "dig", "+short", "@127.0.0.11", "A", "db"); got != "10.9.0.11" {
		t.Errorf("with one member disabled the service is at %s", got)
	}
}

// TestServiceCheckByProgram: a program of the host decides, in the network namespace of the member.
func TestServiceCheckByProgram(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewLan(t).Host)
	m.arguments = []string{"--no-default-network"}
	m.start()
	m.dnet("network", "create", "--subnet", "10.9.0.0/24", "net")
	script := filepath.Join(t.TempDir(), "check")
	// It succeeds where the address is that of the second member.
	if err := os.WriteFile(script, []byte("#!/bin/sh\nip -o address show | grep -q \"$1\" || { echo not here; exit 3; }\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	m.dnet("service", "create", "--ip", "10.9.0.200", "--check", "exec:"+script+" 10.9.0.11", "web.net")
	for i, name := range []string{"one", "two"} {
		m.connect("net", name, "--service", "web", "--ip", fmt.Sprint("10.9.0.1", i))
		kerneltest.Serve(t, m.dnet("sandbox", "key", name), name, 80)
	}
	m.connect("net", "client")
	m.await("the checks", func() error {
		const format = `{{range .Balance.Members}}{{.Name}}:{{.State}}:{{.Reason}} {{end}}`
		if got := m.dnet("service", "inspect", "--format", format, "web.net"); got != "one:failing:exit status 3: not here two:ready:" {
			return errors.New(got)
		}
		return nil
	}, m.daemon.log)
	if got := m.answers("client", "10.9.0.200:80"); !slices.Equal(got, []string{"two"}) {
		t.Errorf("answers are from %v", got)
	}
	// A program that hangs is ended, with what it has started.
	if err := os.WriteFile(script, []byte("#!/bin/sh\nsleep 1234 & wait\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	m.await("the end of the check's time", func() error {
		if got := m.dnet("service", "inspect", "--format", `{{range .Balance.Members}}{{.Reason}}{{end}}`, "web.net"); got != "timed out"+"its health check has timed out" {
			return errors.New(got)
		}
		return nil
	}, m.daemon.log)
	all, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	left := 0
	for _, path := range all {
		if text, _ := os.ReadFile(path); string(text) == "sleep\x001234\x00" { // others have ended
			left++
		}
	}
	if left > 2 { // each member has a check under way
		t.Errorf("%d programs of checks are left", left)
	}
}
