package cni

import (
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// daemon is a process of dnet that the machine's plugin asks.
type daemon struct {
	m            *machine
	socket, file string
	*testhost.Process
}

// withDaemon makes the machine's plugin ask a daemon, which runs until the test ends.
func (m *machine) withDaemon() *daemon {
	m.t.Helper()
	host := m.scratchHost()
	d := &daemon{m: m, socket: host.Socket(), file: host.WriteConfig(m.t, "")}
	m.configuration["socket"] = d.socket
	d.start()
	m.t.Cleanup(func() {
		if d.Running() {
			m.must(m.call("GC", key{}, nil))
		}
		d.stop()
		delete(m.configuration, "socket") // the last call works without a daemon
		host.WantNoMounts(m.t)
	})
	return d
}

func (d *daemon) start() {
	d.m.t.Helper()
	d.Process = d.m.scratch.StartOutside(d.m.t, "daemon",
		exec.Command(program(d.m.t, buildDaemon), "daemon", "-c", d.file, "-H", "unix://"+d.socket, "--no-default-network"))
	d.m.scratch.AwaitDaemon(d.m.t, d.Process)
}

func (d *daemon) dnet(arguments ...string) error {
	_, err := d.says(arguments...)
	return err
}

func (d *daemon) says(arguments ...string) (string, error) {
	out, err := d.m.scratch.CLI(program(d.m.t, buildDaemon), arguments...).CombinedOutput()
	return string(out), err
}

func (d *daemon) stop() {
	d.m.t.Helper()
	if err := d.Stop(syscall.SIGTERM); err != nil {
		d.m.t.Error(err)
	}
}

// TestDaemon: the verbs, by the daemon, which both programs ask.
func TestDaemon(t *testing.T) {
	for name, whole := range map[string]bool{"dnet-cni": true, "dnet-cni-client": false} {
		t.Run(name, func(t *testing.T) { testDaemon(t, whole) })
	}
}

func testDaemon(t *testing.T, whole bool) {
	m := newMachine(t)
	m.whole = whole
	m.withDaemon()
	m.must(m.call("STATUS", key{}, nil))
	m.must(m.call("DEL", key{"absent", "eth0", ""}, nil))
	one, two := m.container(), m.container()
	named := with(published(8080), nil)
	named["runtimeConfig"].(object)["aliases"] = []string{"web"}
	made := m.must(m.call("ADD", one, named))
	links := made.took["interfaces"].([]any)
	if name := links[0].(object)["name"].(string); len(links) != 3 || !strings.HasPrefix(name, "br-") {
		t.Errorf("links are %v", links)
	}
	m.refused(m.call("ADD", one, named), 102, "run DEL first")
	m.refused(m.call("ADD", two, object{"network": "app", "driver": "overlay"}), 101, "dnet network create --driver overlay app")
	again := m.must(m.call("ADD", two, nil))
	if dns := again.took["dns"].(object); dns["nameservers"].([]any)[0] != "127.0.0.11" {
		t.Errorf("name resolution is %v", dns)
	}
	// Names are answered in the container.
	if said := run(t, two.netns, "dig", "+short", "+time=5", "@127.0.0.11", "web"); strings.TrimSpace(said) != made.address(t, 0) {
		t.Errorf("web is at %q", said)
	}
	kerneltest.Serve(t, one.netns, "one", 80)
	if said, err := kerneltest.Ask(m.host, "tcp", "127.0.0.1:8080", kerneltest.Limit); err != nil || !strings.HasPrefix(said, "one") {
		t.Errorf("the port says %q: %v", said, err)
	}
	m.must(m.call("CHECK", one, with(named, object{"prevResult": made.took})))
	run(t, one.netns, "ip", "addr", "flush", "dev", "eth0")
	m.refused(m.call("CHECK", one, with(named, object{"prevResult": made.took})), 105, "add addr")
	second := two
	second.ifname = "eth1"
	m.must(m.call("ADD", second, nil))
	m.must(m.call("DEL", second, nil))
	deleteNamespace(t, one.netns)
	m.must(m.call("DEL", one, nil))
	m.must(m.call("DEL", one, nil))
	if err := kerneltest.Ping(two.netns, netip.MustParseAddr("10.20.0.1")); err != nil {
		t.Error(err)
	}
	// A container whose namespace is gone without a DEL does not disturb others.
	deleteNamespace(t, two.netns)
	m.makeNamespace(two.netns + "-again")
	two.netns += "-again"
	m.must(m.call("ADD", two, nil))
	m.refused(m.call("STATUS", key{}, object{"subnet": "10.21.0.0/16"}), 50, "a different configuration")
	m.refused(m.call("ADD", one, object{"subnet": "10.21.0.0/16"}), 8, "CNI_NETNS")
	m.refused(m.call("ADD", m.container(), object{"subnet": "10.21.0.0/16"}), 7, "restore that configuration, or remove them first")
}

// TestDaemonAtOnce: the network is made once.
func TestDaemonAtOnce(t *testing.T) {
	m := newMachine(t)
	d := m.withDaemon()
	var group sync.WaitGroup
	for i := range 8 {
		k := m.container()
		group.Go(func() {
			for range 5 {
				if got := m.call("ADD", k, published(8080+i)); got.status != 0 {
					t.Error(got.text)
				}
				if got := m.call("DEL", k, nil); got.status != 0 {
					t.Error(got.text)
				}
			}
			if got := m.call("ADD", k, published(8080+i)); got.status != 0 {
				t.Error(got.text)
			}
		})
	}
	group.Wait()
	if text, err := d.says("sandbox", "ls", "-q"); err != nil || strings.Count(text, "\n") != 8 {
		t.Errorf("there are these sandboxes: %v\n%s", err, text)
	}
	m.must(m.call("GC", key{}, object{"cni.dev/valid-attachments": []object{{"containerID": "c1", "ifname": "eth0"}}}))
	if text, err := d.says("sandbox", "ls", "-q"); err != nil || strings.Count(text, "\n") != 1 {
		t.Errorf("after GC there are these sandboxes: %v\n%s", err, text)
	}
}

// TestDaemonsNetwork: containers may join what the daemon has, which GC leaves there.
func TestDaemonsNetwork(t *testing.T) {
	m := newMachine(t)
	d := m.withDaemon()
	if out, err := d.says("network", "create", "--subnet", "10.20.0.0/16", "shared"); err != nil {
		t.Fatal(out)
	}
	m.configuration["network"] = "shared"
	m.must(m.call("ADD", m.container(), nil))
	delete(m.configuration, "subnet")
	m.must(m.call("ADD", m.container(), nil))
	m.refused(m.call("ADD", m.container(), object{"internal": true}), 7, `"internal"`)
	m.must(m.call("GC", key{}, nil))
	if out, err := d.says("network", "rm", "shared"); err != nil {
		t.Errorf("the network is gone, or not free: %s", out)
	}
}

// TestDaemonAway: what to do without it is said, with the codes for that.
func TestDaemonAway(t *testing.T) {
	m := newMachine(t)
	d := m.withDaemon()
	k := m.container()
	m.must(m.call("ADD", k, nil))
	m.must(m.call("DEL", k, nil))
	m.must(m.call("GC", key{}, nil))
	d.stop()
	m.refused(m.call("ADD", k, nil), 11, "cannot reach the daemon")
	m.refused(m.call("DEL", k, nil), 11, "dnet daemon")
	m.refused(m.call("STATUS", key{}, nil), 51, "cannot reach the daemon")
	m.refused(m.call("ADD", k, object{"socket": "relative"}), 7, `"socket"`)
}

// TestClientBecomesPlugin: dnet-cni-client takes lists that name no daemon, too, as long as dnet-cni is
// there; without it an error says what to install.
func TestClientBecomesPlugin(t *testing.T) {
	m := newMachine(t)
	client := program(t, buildClient)
	alone := filepath.Join(m.folder, "dnet-cni")
	text, err := os.ReadFile(client)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(alone, text, 0o700); err != nil {
		t.Fatal(err)
	}
	call := func(path, command string, k key, more object) answer {
		c := m.prepare(command, k, more)
		c.Path = path
		return m.run(c)
	}
	k := m.container()
	m.refused(call(alone, "ADD", k, nil), 11, `requires "dnet-cni", which was not found in `+m.folder+" or ")
	m.refused(call(alone, "STATUS", key{}, nil), 50, "install it there")
	m.must(call(client, "STATUS", key{}, nil))
	// More than a pipe holds.
	made := m.must(call(client, "ADD", k, object{"cni.dev/long": strings.Repeat("x", 1<<18)}))
	m.must(call(client, "CHECK", k, object{"prevResult": made.took}))
	m.must(call(client, "DEL", k, nil))
}
