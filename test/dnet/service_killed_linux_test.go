package dnet

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// start runs a program in a container until the test ends, or it is killed.
func start(t testing.TB, namespace string, arguments ...string) *os.Process {
	t.Helper()
	return startWith(t, namespace, nil, arguments...)
}

// startWith is start with a log for what the program says.
func startWith(t testing.TB, namespace string, log io.Writer, arguments ...string) *os.Process {
	t.Helper()
	cmd := exec.Command(arguments[0], arguments[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := kerneltest.Do(namespace, cmd.Start); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { _ = cmd.Wait(); close(ended) }()
	t.Cleanup(func() { _ = cmd.Process.Kill(); <-ended })
	return cmd.Process
}

// TestServiceKilled has real servers behind services: busybox answers by HTTP and dnsmasq by UDP. One of each is killed.
func TestServiceKilled(t *testing.T) {
	beside(t, 1)
	killBackends(t)
}

func BenchmarkGoalFailover(b *testing.B) {
	for b.Loop() {
		tcp, udp := killBackends(b)
		b.ReportMetric(tcp.Seconds(), "tcp-s")
		b.ReportMetric(udp.Seconds(), "udp-s")
		if tcp > 4*time.Second || udp > time.Second {
			b.Errorf("failover took %v for TCP and %v for UDP, want at most 4s and 1s", tcp, udp)
		}
	}
}

// killBackends returns how long new TCP connections, and a UDP flow, take to move to the other backend.
func killBackends(t testing.TB) (tcp, udp time.Duration) {
	m := newMachine(t, kerneltest.NewLan(t).Host)
	m.arguments = []string{"--no-default-network"}
	m.start()
	m.dnet("network", "create", "--subnet", "10.9.0.0/24", "net")
	m.dnet("service", "create", "--ip", "10.9.0.200", "--check", "http:80/name", "web.net")
	m.dnet("service", "create", "--ip", "10.9.0.201", "names.net")
	servers := make(map[string]*os.Process)
	for i, name := range []string{"one", "two"} {
		m.connect("net", name, "--service", "web", "--alias", "names", "--ip", fmt.Sprint("10.9.0.1", i))
		folder, key := t.TempDir(), m.dnet("sandbox", "key", name)
		if err := os.WriteFile(filepath.Join(folder, "name"), []byte(name+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		servers[name] = start(t, key, "busybox", "httpd", "-f", "-p", "80", "-h", folder)
		start(t, key, "dnsmasq", "--keep-in-foreground", "--no-resolv", "--no-hosts", "--conf-file=/dev/null", "--user=root", "--pid-file=", "--bind-interfaces",
			"--listen-address=10.9.0.1"+fmt.Sprint(i), "--txt-record=who.test,"+name)
	}
	m.connect("net", "client")
	client := m.dnet("sandbox", "key", "client")
	fetch := func() (string, error) {
		var out []byte
		err := kerneltest.Do(client, func() (err error) {
			out, err = exec.Command("curl", "--silent", "--fail", "--max-time", "2", "http://10.9.0.200/name").Output()
			return err
		})
		return strings.TrimSpace(string(out)), err
	}
	// want asks until all of the names, and no others, have answered.
	want := func(ask func() (string, error), names ...string) {
		t.Helper()
		m.await("answers", func() error {
			var seen []string
			for range 20 {
				name, err := ask()
				if err != nil {
					return err
				}
				seen = append(seen, name)
			}
			slices.Sort(seen)
			if seen = slices.Compact(seen); !slices.Equal(seen, names) {
				return fmt.Errorf("answers are from %v, want %v", seen, names)
			}
			return nil
		}, m.daemon.log)
	}
	look := func() (string, error) {
		out, err := m.try("exec", "client", "--", "dig", "+short", "+time=1", "+tries=1", "@10.9.0.201", "TXT", "who.test")
		return strings.Trim(strings.TrimSpace(out), `"`), err
	}
	want(fetch, "one", "two")
	want(look, "one", "two")
	if err := servers["one"].Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	killed := time.Now()
	m.await("the check", func() error {
		for range 20 {
			if name, err := fetch(); err != nil || name != "two" {
				return errors.Join(err, fmt.Errorf("%q answers", name))
			}
		}
		return nil
	}, m.daemon.log)
	tcp = time.Since(killed)

	// A client that has one socket of UDP goes on with another member when its own is gone.
	kerneltest.Serve(t, m.dnet("sandbox", "key", "one"), "one", 90)
	kerneltest.Serve(t, m.dnet("sandbox", "key", "two"), "two", 90)
	ask := conversation(t, client, "10.9.0.201:90", 5*time.Millisecond)
	first := ask()
	m.dnet("container", "rm", "--force", first)
	gone := time.Now()
	next := ask()
	for next == first { // an answer that was under way
		next = ask()
	}
	return tcp, time.Since(gone)
}
