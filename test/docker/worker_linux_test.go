package docker

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// member is a host with a daemon, which takes part in a swarm without an engine.
type member struct {
	*site
	daemon, swarm *testhost.Process
	program       string
}

// newMember returns one beside the host of an engine.
func newMember(s *site) *member {
	s.t.Helper()
	program := binaries.Path(s.t, "dnet-swarm")
	m := &member{site: s.neighbor(), program: program}
	m.dnet = s.dnet
	s.t.Cleanup(func() {
		m.end(&m.swarm, syscall.SIGTERM)
		m.end(&m.daemon, syscall.SIGTERM)
	})
	m.startDaemon()
	return m
}

func (m *member) host() string { return "unix://" + m.scratch.Socket() }

func (m *member) startDaemon() {
	m.t.Helper()
	m.daemon = m.start("daemon", m.dnet, "daemon", "--host", m.host(), "--data-dir", m.folder+"/daemon", "--exec-root", m.folder+"/run", "--cfg-file", "/dev/null")
	m.await("the daemon", func() error {
		c, err := client.New(m.host())
		if err != nil {
			return err
		}
		defer c.Close() //nolint:errcheck // it only drops connections
		_, err = c.Info(context.Background())
		return err
	})
}

func (m *member) startSwarm(arguments ...string) {
	m.t.Helper()
	m.swarm = m.start("swarm", m.program, append(arguments, "--host", m.host(), "--data-dir", m.folder+"/swarm")...)
}

// try runs dnet.
func (m *member) try(arguments ...string) (string, error) {
	out, err := m.tryDnet(append([]string{"--host", m.host()}, arguments...)...)
	return strings.TrimSpace(out), err
}

// serve starts a container that answers by HTTP with its name.
func (m *member) serve(name string, options ...string) {
	m.t.Helper()
	arguments := append([]string{"run", "--detach", "--name", name}, options...)
	if out, err := m.try(append(arguments, "--", "sh", "-c", "mkdir -p "+m.folder+"/"+name+"; cd "+m.folder+"/"+name+"; echo "+name+" >index.html; exec busybox httpd -f -p 80")...); err != nil {
		m.t.Fatalf("%v\n%s\n%s", err, out, m.allLogs())
	}
}

// inside runs a program in a container of the daemon.
func (m *member) inside(container string, arguments ...string) (string, error) {
	return m.try(append([]string{"exec", container, "--", "busybox"}, arguments...)...)
}

// newSwarm returns a manager with an engine, and a host with a daemon that has joined it. They have a network.
func newSwarm(t *testing.T) (*site, *member) {
	manager := newManager(t)
	m := newMember(manager)
	m.startSwarm("join", "--token", manager.dockerDo("swarm", "join-token", "--quiet", "worker"), kerneltest.HostIPv4)
	m.awaitReady(manager)
	return manager, m
}

// newManager returns the only node of a new swarm, which has the attachable network "app".
func newManager(t *testing.T) *site {
	path := program(t)
	manager := newHost(t)
	manager.dnet = path
	manager.startEngine()
	manager.importImage()
	manager.dockerDo("swarm", "init", "--advertise-addr", kerneltest.HostIPv4)
	manager.dockerDo("network", "create", "-d", "overlay", "--attachable", "--subnet", "10.91.0.0/24", "app")
	return manager
}

func (m *member) awaitReady(manager *site) {
	m.t.Helper()
	m.await("both hosts to be ready", func() error {
		out, err := manager.tryDocker("node", "ls", "--format", "{{.Status}}")
		if err != nil || strings.Count(out, "Ready") != 2 {
			return errors.Join(err, errors.New(out))
		}
		return nil
	})
}

// node returns the id by which the manager knows the host.
func (m *member) node(manager *site) string {
	m.t.Helper()
	for line := range strings.Lines(manager.dockerDo("node", "ls", "--format", "{{.ID}} {{.Self}}")) {
		if id, self, _ := strings.Cut(strings.TrimSpace(line), " "); self == "false" {
			return id
		}
	}
	m.t.Fatal("the manager knows no other host")
	return ""
}

var networkNotFound = regexp.MustCompile(`network \w+ not found`)

// TestWorker has a host without an engine in a swarm of the installed engine, and kills what it consists of.
func TestWorker(t *testing.T) {
	manager, m := newSwarm(t)
	manager.run("theirs", "--network", "app", "--network-alias", "near")
	m.serve("ours", "--network", "app", "--network-alias", "far", "--service", "shop")
	m.reachEachOther(manager)
	m.refusals(manager)
	m.services(manager)
	m.changes(manager, number("CHANGES", kerneltest.Count(6, 12))/2)

	t.Log("the host publishes the port of a service")
	const port = kerneltest.NeighborIPv4 + ":8080"
	manager.service("published", "--replicas", "2", "--publish", "8080:80", notOnMembers)
	manager.awaitPort(port, 2)
	if out, err := m.try("run", "--network", "ingress", "--", "true"); err == nil || !strings.Contains(out, "for its tasks only") {
		t.Errorf("a container in the ingress network: %v: %s", err, out)
	}

	m.explains()

	t.Log("the host is promoted, and stays a worker")
	manager.dockerDo("node", "promote", m.node(manager))
	m.await("the advice to users", func() error {
		if log := m.scratch.Log("swarm"); !strings.Contains(log, "stays a worker") {
			return errors.New(log)
		}
		return nil
	})

	t.Log("both programs of ours are killed")
	m.serve("brief", "--network", "app")
	m.end(&m.swarm, syscall.SIGKILL)
	begin := time.Now()
	if out, err := m.try("container", "rm", "--force", "brief"); err != nil || time.Since(begin) > 10*time.Second {
		t.Errorf("a container was removed after %s: %v: %s", time.Since(begin), err, out)
	}
	m.end(&m.daemon, syscall.SIGKILL)
	manager.ping("theirs", "10.91.0.2") // what is in the kernel goes on
	m.startDaemon()
	m.startSwarm("run")
	m.reachEachOther(manager)
	manager.dockerDo("service", "scale", "--detach", "published=3")
	manager.awaitPort(port, 3)
	manager.dockerDo("service", "rm", "published")
	m.serve("second", "--network", "app")
	manager.await("a container that came after the restart", func() error {
		_, err := manager.tryDocker("exec", "theirs", "ping", "-c", "1", "-W", "1", "second")
		return err
	})

	t.Log("the engine is killed")
	manager.end(&manager.engine, syscall.SIGKILL)
	manager.startEngine()
	// The engine restores the container's old attachment, and deletes its copy of the network when it ends that. A start
	// at that moment fails, and no command shows whether it has passed.
	manager.await("the engine to end the old attachment", func() error {
		out, err := manager.tryDocker("start", "theirs")
		if err != nil && !networkNotFound.MatchString(out+err.Error()) {
			t.Fatal(err, out)
		}
		return err
	})
	m.reachEachOther(manager)

	t.Log("the host leaves")
	if out, err := exec.Command(m.program, "leave", "--host", m.host(), "--data-dir", m.folder+"/swarm").CombinedOutput(); err == nil || !strings.Contains(string(out), "--force") {
		t.Errorf("leaving with containers: %v: %s", err, out)
	}
	for _, name := range []string{"ours", "second"} {
		if out, err := m.try("container", "rm", "--force", name); err != nil {
			t.Error(err, out)
		}
	}
	if out, err := exec.Command(m.program, "leave", "--host", m.host(), "--data-dir", m.folder+"/swarm").CombinedOutput(); err != nil {
		t.Errorf("leaving: %v: %s", err, out)
	}
	ok(t, m.swarm.Wait())
	m.swarm = nil
	if out, err := m.try("network", "ls"); err != nil || strings.Contains(out, "overlay") {
		t.Errorf("networks of the swarm are still there: %v: %s", err, out)
	}
	// Addresses of containers that have gone would be in its way.
	manager.dockerDo("rm", "--force", "theirs")
	m.await("the network to go", func() error { _, err := manager.tryDocker("network", "rm", "app"); return err })
}

// explains asks what is wrong, where hosts share no store.
func (m *member) explains() {
	m.t.Helper()
	for command, want := range map[string]string{
		"doctor": `network "app" is neither encrypted`, "why ours theirs:80": "pings are answered", "why outside host:8080": "docker service ps published",
	} {
		if out, _ := m.try(strings.Fields(command)...); !strings.Contains(out, want) || strings.Contains(out, "no container of the host") {
			m.t.Errorf("dnet %s says:\n%s\nwant %q", command, out, want)
		}
	}
}

// refusals are networks that containers here cannot be in.
func (m *member) refusals(manager *site) {
	m.t.Helper()
	manager.dockerDo("network", "create", "-d", "overlay", "closed")
	manager.dockerDo("network", "create", "-d", "overlay", "--attachable", "--ipv6", "--subnet", "fd00:92::/64", "six")
	for name, reason := range map[string]string{"nowhere": "there is no such network", "closed": "--attachable", "six": "no IPv4 subnet"} {
		if out, err := m.try("run", "--network", name, "--", "true"); err == nil || !strings.Contains(out, reason) {
			m.t.Errorf("a container in network %s: %v: %s; want %q", name, err, out, reason)
		}
	}
	manager.dockerDo("network", "rm", "closed")
	if out, err := m.try("cluster", "init"); err == nil || !strings.Contains(out, "dnet-swarm leave") {
		m.t.Errorf("a cluster of another kind: %v: %s", err, out)
	}
}

// reachEachOther has the containers on both hosts reach each other by address, name and alias, with packets of all sizes.
func (m *member) reachEachOther(manager *site) {
	m.t.Helper()
	for _, test := range []struct {
		by    func(arguments ...string) (string, error)
		to    string
		names []string
	}{
		{func(arguments ...string) (string, error) { return m.inside("ours", arguments...) }, "theirs", []string{"theirs", "near"}},
		{func(arguments ...string) (string, error) {
			return manager.tryDocker(append([]string{"exec", "theirs", "busybox"}, arguments...)...)
		}, "ours", []string{"ours", "far", "shop"}},
	} {
		for _, name := range test.names {
			m.await("a ping to "+name, func() error { _, err := test.by("ping", "-c", "1", "-W", "1", name); return err })
			if out, err := test.by("ping", "-c", "1", "-W", "3", "-s", "1422", name); err != nil { // 1450 with the headers of IP and ICMP
				m.t.Errorf("a packet of full size to %s: %v: %s", name, err, out)
			}
			out, err := test.by("timeout", "3", "wget", "-q", "-O", "-", "http://"+name+"/")
			if err != nil {
				m.t.Errorf("%s by HTTP: %v", name, err)
			}
			m.wantText("what "+name+" says", out, test.to)
		}
	}
}

// services are two of the engine, with an address and without one. The host runs no tasks, and says so.
func (m *member) services(manager *site) {
	m.t.Helper()
	for name, mode := range map[string]string{"balanced": "vip", "listed": "dnsrr"} {
		manager.service(name, "--replicas", "2", "--network", "name=app,alias="+name+"-alias", "--endpoint-mode", mode, notOnMembers)
	}
	manager.dockerDo("service", "create", "--quiet", "--detach", "--name", "refused", "--mode", "global", image, "sleep", "1000")
	for _, service := range []string{"balanced", "listed"} {
		for _, name := range []string{service, service + "-alias", "tasks." + service} {
			answers := make(map[string]bool)
			m.await("answers of both tasks at "+name, func() error {
				out, err := m.inside("ours", "timeout", "2", "wget", "-q", "-O", "-", "http://"+name+"/")
				if err != nil {
					return err
				}
				answers[out] = true
				if len(answers) != 2 {
					return fmt.Errorf("answers %v", answers)
				}
				return nil
			})
		}
	}
	manager.await("the reason why a task does not run", func() error {
		out, err := manager.tryDocker("service", "ps", "--no-trunc", "--format", "{{.CurrentState}} {{.Error}}", "refused")
		if err != nil || !strings.Contains(out, "this host runs no tasks") {
			return errors.Join(err, errors.New(out))
		}
		return nil
	})
	manager.dockerDo("service", "rm", "balanced", "listed", "refused")
	m.await("the names to go", func() error {
		if out, err := m.inside("ours", "nslookup", "balanced"); err == nil {
			return errors.New(out)
		}
		return nil
	})
}
