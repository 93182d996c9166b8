package dnet

import (
	"errors"
	"net/netip"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// refuses runs a command that must fail with the exit code, and with all of the words.
func (m *machine) refuses(code int, words []string, arguments ...string) {
	m.t.Helper()
	out, err := m.try(arguments...)
	exit, failed := err.(*exec.ExitError) //nolint:errorlint // Run returns it as it is
	if !failed || exit.ExitCode() != code {
		m.t.Errorf("dnet %s: %v, want exit code %d: %s", strings.Join(arguments, " "), err, code, out)
	}
	for _, word := range words {
		if !strings.Contains(out, word) {
			m.t.Errorf("dnet %s: no %q in: %s", strings.Join(arguments, " "), word, out)
		}
	}
}

// TestRemovingWhatIsInUse: a running program keeps its network, and the daemon its default
// one, unless the removal is forced.
func TestRemovingWhatIsInUse(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	m.dnet("network", "create", "web")
	running := exec.Command(program(t), "-H", "unix://"+m.socket, "run", "--network", "web", "--name", "a-long-name-of-a-container", "--", "sleep", "60")
	if err := running.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = running.Process.Signal(syscall.SIGTERM)
		_ = running.Wait() // it was ended by a signal
	})
	const name = "a-long-name-of-a-container"
	m.await("the program", func() error { _, err := m.try("exec", name, "--", "true"); return err }, &kerneltest.Log{})
	m.await("the program in its network", func() error {
		if out, _ := m.try("sandbox", "rm", name); !strings.Contains(out, "(sleep) runs in it") {
			return errors.New(out)
		}
		return nil
	}, &kerneltest.Log{})
	if out := m.dnet("ps"); !strings.Contains(out, "\n"+name+" ") {
		t.Errorf("ps cuts names:\n%s", out)
	}
	m.refuses(5, []string{"process ", "--force"}, "sandbox", "rm", name)
	m.refuses(5, []string{"process ", "--force"}, "container", "rm", name)
	m.refuses(5, []string{"--force"}, "endpoint", "rm", name)
	m.dnet("exec", name, "--", "ip", "address", "show", "eth0")

	m.refuses(5, []string{"default network", "--force"}, "network", "rm", "bridge")
	m.dnet("network", "create", "unused")
	if out := m.dnet("network", "prune"); out != "unused" {
		t.Errorf("pruned are %q", out)
	}
	m.dnet("network", "rm", "--force", "bridge")
	m.refuses(3, []string{"default network", "dnet network create bridge"}, "run", "--", "true")

	m.dnet("container", "rm", "--force", name)
	if out := m.dnet("ps", "-q"); out != "" {
		t.Errorf("after the removal there is %q", out)
	}
	m.dnet("container", "create", "idle")
	m.dnet("container", "rm", "idle")
}

// TestNetworksByName: names that stand for something else, and names and ids of what there is.
func TestNetworksByName(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	m.refuses(2, []string{"stands for", "choose another"}, "network", "create", "container:c1")
	links := func(network string) string { return m.dnet("run", "--network", network, "--", "ip", "-o", "link") }
	for network, eth0 := range map[string]bool{"none": false, "host": false, "bridge": true, "default": true, "Default": true} {
		if out := links(network); strings.Contains(out, "eth0") != eth0 {
			t.Errorf("on the network %s there are\n%s", network, out)
		}
	}
	id := m.dnet("network", "create", "web")
	service := m.dnet("service", "publish", "www.web")
	for _, key := range []string{"www.web", service, service[:12], service + ".web", service[:12] + ".web", "www." + id, "www." + id[:12], service[:8] + "." + id[:8]} {
		if out := m.dnet("service", "info", key); !strings.Contains(out, service) {
			t.Errorf("service info %s: %s", key, out)
		}
	}
	if out := links(id[:12]); !strings.Contains(out, "eth0") {
		t.Errorf("on the network with the id there are\n%s", out)
	}
	m.refuses(3, []string{`did you mean "www.web"?`}, "service", "unpublish", "www")
	m.refuses(3, []string{`did you mean "web"? available: bridge, web`}, "run", "--network", "wbe", "--", "true")
	m.dnet("network", "create", "--id", "abcdef01", "one")
	m.dnet("network", "create", "--id", "abcdef02", "two")
	m.refuses(2, []string{"ambiguous", "abcdef01 (one)", "abcdef02 (two)"}, "network", "rm", "abcdef0")
	m.dnet("service", "unpublish", service[:12]+".web")
}

// TestDaemonWithoutItsDefaultNetwork: what keeps the default network from being made does not
// keep the daemon from serving what there is.
func TestDaemonWithoutItsDefaultNetwork(t *testing.T) {
	beside(t, 1)
	lan := kerneltest.NewLan(t)
	m := newMachine(t, lan.Host)
	m.arguments = []string{"--default-subnet", "192.0.2.0/24"}
	m.start()
	if log := m.daemon.log.String(); !strings.Contains(log, "the default network cannot be created") || !strings.Contains(log, kerneltest.LanLink) {
		t.Errorf("the log does not say why there is no default network:\n%s", log)
	}
	m.dnet("network", "create", "web")
	m.dnet("run", "--network", "web", "--", "true")
	if err := kerneltest.Ping(lan.Host, netip.MustParseAddr(kerneltest.NeighborIPv4)); err != nil {
		t.Error(err)
	}
}
