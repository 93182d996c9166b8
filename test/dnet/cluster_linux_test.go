package dnet

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// newHosts makes hosts on one segment, rack1 at 192.0.2.1 and so on, each with a daemon that runs in its namespace.
// The functions are called for each host before its daemon starts.
func newHosts(t testing.TB, count int, setUp ...func(*machine)) []*machine {
	t.Helper()
	testhost.Reserve(t, count)
	segment := kerneltest.NewNamespace(t)
	run(t, segment, "ip", "link", "add", "segment", "type", "bridge")
	run(t, segment, "ip", "link", "set", "segment", "up")
	var out []*machine
	for i := range count {
		m := newMachine(t, kerneltest.NewNamespace(t))
		m.segment = segment
		port := fmt.Sprintf("port%d", i+1)
		run(t, segment, "ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", m.host)
		run(t, segment, "ip", "link", "set", port, "master", "segment", "up")
		run(t, m.host, "ip", "link", "set", "lo", "up")
		run(t, m.host, "ip", "address", "add", fmt.Sprintf("192.0.2.%d/24", i+1), "dev", "eth0")
		run(t, m.host, "ip", "address", "add", fmt.Sprintf("2001:db8::%d/64", i+1), "dev", "eth0", "nodad")
		run(t, m.host, "ip", "link", "set", "eth0", "up")
		run(t, m.host, "ip", "route", "add", "default", "via", "192.0.2.254")
		m.arguments = []string{"--no-default-network"}
		m.prepare = func(c *exec.Cmd) {
			in := []string{"nsenter", "--net=" + m.host, "--", "unshare", "--uts", "sh", "-c", fmt.Sprintf(`hostname rack%d; exec "$@"`, i+1), "sh"}
			c.Path, c.Args = "/usr/bin/nsenter", append(in, c.Args...)
		}
		for _, change := range setUp {
			change(m)
		}
		m.start()
		t.Cleanup(func() { // or the end of each daemon waits for a store that has ended
			if m.daemon != nil {
				_, _ = m.try("cluster", "leave", "--force")
			}
		})
		out = append(out, m)
	}
	return out
}

// newCluster makes hosts of which the first has begun a cluster, and the others have joined it.
func newCluster(t testing.TB, count int) []*machine {
	t.Helper()
	hosts := newHosts(t, count)
	line := joinLine(t, hosts[0].dnet("cluster", "init"))
	for _, m := range hosts[1:] {
		m.dnet(line...)
	}
	return hosts
}

// joinLine finds what other hosts are to run in the output of a command.
func joinLine(t testing.TB, out string) []string {
	t.Helper()
	line := regexp.MustCompile(`(?m)^dnet (cluster join \S+ dnet-1-\S+)$`).FindStringSubmatch(out)
	if line == nil {
		t.Fatalf("no line for other hosts in\n%s", out)
	}
	return strings.Fields(line[1])
}

// refuse runs a command that must fail, and say so.
func (m *machine) refuse(says string, arguments ...string) {
	m.t.Helper()
	if out, err := m.try(arguments...); err == nil || !strings.Contains(out, says) {
		m.t.Errorf("%q: %v, %s; want %q", arguments, err, out, says)
	}
}

// serve makes a container that answers by HTTP with its name.
func (m *machine) serve(network, name string) {
	m.t.Helper()
	m.dnet("container", "create", name)
	m.dnet("network", "connect", network, name)
	kerneltest.Serve(m.t, m.dnet("sandbox", "key", name), name, 80)
}

// fetch asks a container for its name from within another one.
func (m *machine) fetch(from, name string) error {
	out, err := m.try("exec", from, "--", "curl", "--silent", "--show-error", "--max-time", "5", "telnet://"+name+":80")
	if err == nil && !strings.Contains(out, name) {
		err = fmt.Errorf("%s answered %q", name, out)
	}
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// heard returns what awaits the event that a network was made, in a stream that begins now.
func (m *machine) heard(network string) func() {
	m.t.Helper()
	c := m.client()
	m.t.Cleanup(c.Close)
	found := make(chan error, 1)
	ctx, cancel := context.WithCancel(m.t.Context())
	m.t.Cleanup(cancel)
	go func() {
		for event, err := range c.Events(ctx, client.EventOptions{}) {
			if err != nil || (event.Type == "network" && event.Action == "create" && event.Name == network) {
				found <- err
				return
			}
		}
		found <- ctx.Err()
	}()
	return func() {
		m.t.Helper()
		defer time.AfterFunc(kerneltest.Limit, cancel).Stop() // the limit starts now, not with the subscription
		if err := <-found; err != nil {
			m.t.Errorf("the event of network %q: %v", network, err)
		}
	}
}

// Two commands make a cluster, while containers that are there go on.
func TestClusterInTwoCommands(t *testing.T) {
	beside(t, 2)
	hosts := newHosts(t, 2)
	one, two := hosts[0], hosts[1]
	one.dnet("network", "create", "before")
	one.serve("before", "old")
	one.dnet("container", "create", "asker")
	one.dnet("network", "connect", "before", "asker")
	key := one.dnet("sandbox", "key", "asker")
	heard := one.heard("app")
	var begun string
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		begun, err = one.try("cluster", "init")
	}()
	asked := 0
	for changing := true; changing; asked++ {
		select {
		case <-done:
			changing = false
		default:
		}
		conn := ask(t, key, "udp", "old.")
		if answer, err := conn.ReadMsg(); err != nil || len(answer.Answer) != 1 {
			t.Errorf("a name while the daemon changes its store: %v, %v", answer, err)
		}
		_ = conn.Close() // all is read
	}
	if err != nil || asked < 10 {
		t.Fatalf("init: %v: %s; %d names were asked for meanwhile", err, begun, asked)
	}
	if du, err := exec.Command("du", "-sm", string(one.membership().Data())).Output(); err != nil {
		t.Error(err)
	} else if mib, err := strconv.Atoi(strings.Fields(string(du))[0]); err != nil || mib > 32 {
		t.Errorf("a new etcd member takes these MiB, want 32 at most: %s", du)
	}
	line := joinLine(t, begun)
	if out := two.dnet(line...); !strings.Contains(out, "joined the cluster of host") || !strings.Contains(out, "192.0.2.2") {
		t.Errorf("join says %q", out)
	}
	one.dnet("network", "create", "--driver", "overlay", "app")
	heard()
	one.serve("app", "db")
	two.settle()
	two.serve("app", "web")
	two.await("a container of the other host", func() error { return two.fetch("web", "db") }, two.daemon.log)

	one.stop(syscall.SIGKILL)
	if err := two.fetch("web", "db"); err != nil {
		t.Errorf("without the daemon of the other host: %v", err)
	}
	two.await("the end of the store, which a killed daemon leaves behind", func() error {
		if _, err := kerneltest.Ask(one.host, "tcp", "192.0.2.1:2387", time.Second); !errors.Is(err, syscall.ECONNREFUSED) {
			return fmt.Errorf("port 2387: %w", err)
		}
		return nil
	}, two.daemon.log)
	one.start()
	one.dnet("network", "create", "--driver", "overlay", "more")
	two.await("a network of the store that was started again", func() error { _, err := two.try("network", "inspect", "more"); return err }, two.daemon.log)
	one.await("a container of the other host", func() error { return one.fetch("db", "web") }, one.daemon.log)

	two.refuse("on cluster networks", "cluster", "leave")
	two.dnet("cluster", "leave", "--force")
	if out := one.dnet("cluster", "ls", "-q"); strings.Contains(out, "\n") {
		t.Errorf("the hosts are\n%s", out)
	}
	if out := two.dnet("network", "ls", "--format", "{{.Name}}"); strings.Contains(out, "app") || strings.Contains(out, "more") {
		t.Errorf("the host that has left has the networks\n%s", out)
	}
	one.dnet("container", "rm", "--force", "db")
	if out := one.dnet("cluster", "leave"); !strings.Contains(out, "no longer exists") {
		t.Errorf("leave says %q", out)
	}
	if err := one.fetch("asker", "old"); err != nil {
		t.Error(err)
	}
}

// The flags of the cluster commands and of the daemon reach the membership manager. TestClusterRefuses in test/rig has the other refusals.
func TestClusterFlags(t *testing.T) {
	beside(t, 2)
	hosts := newHosts(t, 2)
	one, two := hosts[0], hosts[1]
	one.refuse("create a cluster with", "cluster", "ls")
	one.refuse("must be this host's", "cluster", "init", "--address", "192.0.2.77")
	line := joinLine(t, one.dnet("cluster", "init", "--address", "192.0.2.1"))
	short := joinLine(t, one.dnet("cluster", "token", "--ttl", "1s"))
	time.Sleep(1100 * time.Millisecond) // tokens are valid for whole seconds
	two.refuse("not valid, or has expired", short...)
	one.dnet("cluster", "token", "--revoke")
	two.refuse("once its tokens have expired", line...)
	one.dnet("cluster", "token")
	two.refuse("not valid, or has expired", line...)

	two.stop(syscall.SIGTERM)
	two.arguments = append(two.arguments, "--cluster-store", "etcd://192.0.2.9:2379")
	two.start()
	two.refuse("shares the store etcd://192.0.2.9:2379", "cluster", "init")
	two.refuse("shares the store etcd://192.0.2.9:2379", line...)
	two.stop(syscall.SIGTERM)
	two.arguments = two.arguments[:1]
}

// keep waits until so many hosts keep the cluster's store, as this one knows it.
func (m *machine) keep(count int) {
	m.t.Helper()
	var err error
	for range kerneltest.Poll(3 * kerneltest.Limit) { // etcd adds and promotes members one at a time
		var out string
		if out, err = m.try("cluster", "ls", "--format", "{{.Store}}"); err == nil && strings.Count(out, "true") == count {
			return
		}
		err = fmt.Errorf("%w: %s", err, out)
	}
	m.t.Fatalf("waited for %d hosts that keep the store: %v\n%s", count, err, m.daemon.log)
}

// From three hosts on any of them may fail, the first one included, and for good.
func TestAnyHostMayFail(t *testing.T) {
	beside(t, 4)
	hosts := newHosts(t, 4)
	one, two, three, four := hosts[0], hosts[1], hosts[2], hosts[3]
	line := joinLine(t, one.dnet("cluster", "init"))
	two.dnet(line...)
	one.keep(1)
	three.dnet(line...)
	for _, m := range hosts[:3] {
		m.keep(3)
	}
	has := func(m *machine, network string) {
		t.Helper()
		m.await("network "+network, func() error { _, err := m.try("network", "inspect", network); return err }, m.daemon.log)
	}
	id := one.dnet("info", "--format", "{{.ControllerID}}")
	one.stop(syscall.SIGKILL)
	two.dnet("network", "create", "--driver", "overlay", "app")
	has(three, "app")
	one.start()
	has(one, "app")
	one.keep(3)

	// Another host lets new ones in.
	two.await("a token", func() error { _, err := two.try("cluster", "token"); return err }, two.daemon.log)
	one.stop(syscall.SIGKILL)
	four.dnet(joinLine(t, two.dnet("cluster", "token"))...)
	has(four, "app")
	two.dnet("cluster", "rm", "--force", id)
	four.keep(3)
	four.dnet("network", "rm", "app")

	// Down to one again.
	if out := four.dnet("cluster", "leave"); strings.Count(out, "warning") != 1 || !strings.Contains(out, "keeps only one etcd member") {
		t.Errorf("leave says %s\n%s", out, four.daemon.log)
	}
	two.keep(1)
	two.dnet("network", "create", "--driver", "overlay", "last")
	has(three, "last")

	// The host that was removed comes back, and joins again.
	one.start()
	one.await("the reason", func() error {
		if out, err := one.try("cluster", "ls"); err == nil || !strings.Contains(out, "was removed from the cluster") {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}, one.daemon.log)
	one.dnet("cluster", "leave", "--force")
	one.dnet(joinLine(t, two.dnet("cluster", "token"))...)
	has(one, "last")
	two.keep(3)

	// The power fails.
	for _, m := range hosts[:3] {
		m.stop(syscall.SIGKILL)
	}
	for _, m := range hosts[:3] {
		m.start()
	}
	three.dnet("network", "create", "--driver", "overlay", "after")
	has(one, "after")
}

// The disk of the only host that kept the data is lost. It begins again from a backup, and the others go on.
func TestClusterIsRestored(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	one, two := hosts[0], hosts[1]
	one.dnet("network", "create", "--driver", "overlay", "app")
	two.settle()
	two.serve("app", "web")
	two.refuse("only etcd members can back up", "cluster", "backup", two.folder+"/backup")
	one.dnet("cluster", "backup", one.folder+"/backup")
	id := one.dnet("info", "--format", "{{.ControllerID}}")
	two.serve("app", "newer") // the backup knows nothing of it

	one.stop(syscall.SIGKILL)
	run(t, one.host, "rm", "-r", one.folder+"/data")
	one.start()
	one.dnet("repair", "--controller", id[:12]) // a host that was installed anew has none of that
	one.refuse("not found", "network", "inspect", "app")
	one.refuse("is not a backup, or is incomplete", "cluster", "restore", "/etc/hostname")
	if err := two.daemon.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	joinLine(t, one.dnet("cluster", "restore", one.folder+"/backup"))
	one.await("the network", func() error { _, err := one.try("network", "inspect", "app"); return err }, one.daemon.log)
	one.dnet("container", "create", "thief")
	one.dnet("network", "connect", "app", "thief")
	if err := two.daemon.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	one.dnet("network", "create", "--driver", "overlay", "more")
	two.await("a network that was made since", func() error { _, err := two.try("network", "inspect", "more"); return err }, two.daemon.log)
	two.await("a word on the address that was given away", func() error {
		if !strings.Contains(two.daemon.log.String(), "another host uses the address of a local container") {
			return errors.New("there is none")
		}
		return nil
	}, two.daemon.log)
	two.dnet("network", "disconnect", "app", "newer")
	two.dnet("network", "connect", "app", "newer")
	one.dnet("container", "create", "db")
	one.dnet("network", "connect", "app", "db")
	for _, name := range []string{"web", "newer"} {
		one.await("a container of the other host", func() error { return one.fetch("db", name) }, one.daemon.log)
	}
	// What the other host gives back is not the address that is another one's now.
	three := one.dnet("network", "inspect", "--format", "{{range .Subnets}}{{range .Holders}}{{.Address}} {{end}}{{end}}", "app")
	if addresses := strings.Fields(three); len(addresses) != 4 || len(slices.Compact(slices.Sorted(slices.Values(addresses)))) != 4 {
		t.Errorf("four containers have the addresses %s", three)
	}
}

// move gives a host another address on the segment.
func (m *machine) move(from, to string) {
	m.t.Helper()
	run(m.t, m.host, "ip", "address", "del", from+"/24", "dev", "eth0")
	run(m.t, m.host, "ip", "address", "add", to+"/24", "dev", "eth0")
	run(m.t, m.host, "ip", "route", "replace", "default", "via", "192.0.2.254")
}

// TestHostMoves: a host that gets another address keeps its place in the cluster, whether its daemon runs meanwhile or not,
// and whether it keeps the data or not.
func TestHostMoves(t *testing.T) {
	beside(t, 3)
	hosts := newHosts(t, 3)
	one, two, three := hosts[0], hosts[1], hosts[2]
	line := joinLine(t, one.dnet("cluster", "init"))
	two.dnet(line...)
	one.dnet("network", "create", "--driver", "overlay", "app")
	two.settle()
	one.serve("app", "first")
	two.serve("app", "second")
	listed := func(address string) {
		t.Helper()
		one.awaitFor(kerneltest.Limit, "a host at "+address, func() error {
			out, err := one.try("cluster", "ls")
			// Without quorum the list is the last view, and a join would still be refused.
			if err == nil && (!strings.Contains(out, address+" ") || strings.Contains(out, "no quorum")) {
				err = errors.New(out)
			}
			return err
		}, two.daemon.log)
		one.await("the container there", func() error { return one.fetch("first", "second") }, one.daemon.log)
		two.await("the container of the first host", func() error { return two.fetch("second", "first") }, two.daemon.log)
	}
	listed("192.0.2.2")
	two.move("192.0.2.2", "192.0.2.77")
	listed("192.0.2.77")
	two.stop(syscall.SIGKILL)
	two.move("192.0.2.77", "192.0.2.78")
	two.start()
	listed("192.0.2.78")

	one.move("192.0.2.1", "192.0.2.101")
	one.awaitFor(kerneltest.Limit, "an error that says what to do", func() error {
		if said := one.daemon.log.String(); !strings.Contains(said, "give it the old address back") {
			return errors.New(said)
		}
		return nil
	}, one.daemon.log)
	one.move("192.0.2.101", "192.0.2.1")
	listed("192.0.2.78")

	three.dnet(line...)
	two.keep(3)
	two.move("192.0.2.78", "192.0.2.79")
	listed("192.0.2.79")
	for _, m := range hosts {
		m.keep(3)
	}
	one.stop(syscall.SIGKILL) // the others can do without it only if both of them keep the data
	three.await("another network", func() error { _, err := three.try("network", "create", "--driver", "overlay", "more"); return err }, three.daemon.log)
	one.start()
	one.dnet("container", "rm", "--force", "first")
	two.dnet("container", "rm", "--force", "second")
}
