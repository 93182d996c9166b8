package cni

import (
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// bothWays runs a test without a daemon, and with one.
func bothWays(t *testing.T, test func(*testing.T, *machine, *daemon)) {
	t.Helper()
	t.Run("alone", func(t *testing.T) { test(t, newMachine(t), nil) })
	t.Run("daemon", func(t *testing.T) {
		m := newMachine(t)
		test(t, m, m.withDaemon())
	})
}

// list is a configuration with a name and a subnet.
func list(name, subnet string, more object) object {
	return with(object{"name": name, "subnet": subnet}, more)
}

// attach makes a container's interface and takes it away again: a list under which that works
// has the network that it wants.
func (m *machine) attach(k key, conf object, address string) {
	m.t.Helper()
	m.must(m.call("STATUS", key{}, conf))
	if got := m.must(m.call("ADD", k, conf)).address(m.t, 0); got != address {
		m.t.Errorf("%v: got %s, want %s", conf, got, address)
	}
	if conf["driver"] == nil {
		if err := kerneltest.Ping(m.host, netip.MustParseAddr(address)); err != nil {
			m.t.Errorf("%v: %v", conf, err)
		}
	}
	m.must(m.call("DEL", k, conf))
}

// TestRenamed: a list gets another name and keeps its subnet or its bridge. The old network has
// no containers and gives way, and so it is on the way back.
func TestRenamed(t *testing.T) {
	bothWays(t, func(_ *testing.T, m *machine, _ *daemon) {
		k := m.container()
		m.attach(k, list("pods", "10.85.0.0/24", nil), "10.85.0.2")
		m.attach(k, list("pods2", "10.85.0.0/24", nil), "10.85.0.2")
		m.attach(k, list("pods", "10.85.0.0/24", nil), "10.85.0.2")
		m.attach(k, list("wide", "10.84.0.0/15", object{"bridge": "cni7"}), "10.84.0.2")
		m.attach(k, list("bridge", "10.90.0.0/24", object{"bridge": "cni7"}), "10.90.0.2")
		m.attach(k, list("six", "fd85::/64", nil), "fd85::2")
		dual := object{"subnets": []string{"fd85::/48", "10.90.0.128/25"}}
		m.configuration["name"] = "dual"
		delete(m.configuration, "subnet")
		m.attach(k, dual, "10.90.0.130")
		m.attach(k, list("part", "fd85:0:0:7::/64", object{"gateway": "fd85:0:0:7::9"}), "fd85:0:0:7::1")
	})
}

// TestAnotherDriver: so it is when the networks are of different drivers, or cannot share a
// parent.
func TestAnotherDriver(t *testing.T) {
	kerneltest.NeedFeature(t, "macvlan")
	bothWays(t, func(_ *testing.T, m *machine, _ *daemon) {
		m.exec("ip", "link", "add", "parent0", "type", "veth", "peer", "name", "wire0")
		defer m.exec("ip", "link", "del", "parent0")
		k := m.container()
		parent := func(mode string) object { return object{"driver": "macvlan", "master": "parent0", "mode": mode} }
		m.attach(k, list("pods", "10.85.0.0/24", nil), "10.85.0.2")
		m.attach(k, list("pods", "10.85.0.0/24", parent("bridge")), "10.85.0.2")
		m.attach(k, list("lan", "10.86.0.0/24", parent("passthru")), "10.86.0.2")
		m.attach(k, list("pods", "10.86.0.0/24", nil), "10.86.0.2")
		m.must(m.call("GC", key{}, nil))
	})
}

// TestRenamedWithContainers: they keep their network, and the new list is refused with what to
// do. Runtimes that have read it delete the old containers by the new name.
func TestRenamedWithContainers(t *testing.T) {
	bothWays(t, func(t *testing.T, m *machine, _ *daemon) {
		pods, pods2 := list("pods", "10.85.0.0/24", published(8080)), list("pods2", "10.85.0.0/16", published(8080))
		old, young, lost := m.container(), m.container(), m.container()
		made := m.must(m.call("ADD", old, pods)).took
		m.must(m.call("ADD", lost, list("pods", "10.85.0.0/24", nil)))
		m.refused(m.call("STATUS", key{}, pods2), 50, `overlaps that of network "pods"`)
		m.refused(m.call("ADD", young, pods2), 102, `remove the containers of network "pods" first`)
		m.refused(m.call("CHECK", old, with(pods2, object{"prevResult": made})), 3, `in network "pods", and not in "pods2"`)
		m.must(m.call("CHECK", old, with(pods, object{"prevResult": made})))
		m.refused(m.call("ADD", old, list("other", "10.99.0.0/24", nil)), 102, `already has interface "eth0" in network "pods"`)
		m.must(m.call("GC", key{}, with(pods2, object{"cni.dev/valid-attachments": []object{{"containerID": old.container, "ifname": "eth0"}}})))
		if err := kerneltest.Ping(old.netns, netip.MustParseAddr("10.85.0.1")); err != nil {
			t.Errorf("the old container: %v", err)
		}
		m.must(m.call("DEL", old, pods2))
		// A container whose namespace has gone without a DEL does not keep the network.
		deleteNamespace(t, lost.netns)
		m.must(m.call("ADD", young, pods2))
		m.must(m.call("DEL", young, pods2))
	})
}

// TestChanged: a list keeps its name. The network is made anew if it has no containers.
func TestChanged(t *testing.T) {
	bothWays(t, func(t *testing.T, m *machine, _ *daemon) {
		k, stays := m.container(), m.container()
		for what, conf := range map[string]object{
			`"subnets"`:      list("pods", "10.86.0.0/24", nil),
			`"gateway"`:      list("pods", "10.85.0.0/24", object{"gateway": "10.85.0.9"}),
			`driver.mtu`:     list("pods", "10.85.0.0/24", object{"mtu": 1400}),
			`masquerade`:     list("pods", "10.85.0.0/24", object{"ipMasq": false}),
			`bridge.name`:    list("pods", "10.85.0.0/24", object{"bridge": "cni7"}),
			`"internal"`:     list("pods", "10.85.0.0/24", object{"internal": true}),
			`now "macvlan"`:  list("pods", "10.85.0.0/24", object{"driver": "macvlan"}),
			`"ipv6"`:         list("pods", "10.85.0.0/24", object{"ipv6": true}),
			`"fd85::/64"`:    {"name": "pods", "subnet": nil, "subnets": []string{"10.85.0.0/24", "fd85::/64"}},
			`now unset`:      {"name": "pods", "subnet": nil},
			`"range":"10.85`: list("pods", "10.85.0.0/24", object{"range": "10.85.0.128/25"}),
		} {
			before := list("pods", "10.85.0.0/24", nil)
			made := m.must(m.call("ADD", stays, before)).took
			m.refused(m.call("STATUS", key{}, conf), 50, what)
			m.refused(m.call("ADD", k, conf), 7, "restore that configuration, or remove them first")
			m.must(m.call("ADD", k, before))
			m.must(m.call("DEL", k, conf))
			m.must(m.call("CHECK", stays, with(conf, object{"prevResult": made})))
			m.must(m.call("GC", key{}, with(conf, object{"cni.dev/valid-attachments": []object{{"containerID": stays.container, "ifname": "eth0"}}})))
			m.must(m.call("CHECK", stays, with(conf, object{"prevResult": made})))
			m.must(m.call("DEL", stays, conf))
			if conf["driver"] != nil {
				continue // its kernel may not have it
			}
			m.must(m.call("STATUS", key{}, conf))
			m.must(m.call("ADD", k, conf))
			m.must(m.call("DEL", k, conf))
		}
	})
}

// TestOthersStay: what was made by dnet does not give way, nor is it swept; what a list of old
// has left is.
func TestOthersStay(t *testing.T) {
	m := newMachine(t)
	d := m.withDaemon()
	for _, arguments := range [][]string{{"--subnet", "10.85.0.0/24", "web"}, {"--subnet", "10.86.0.0/24", "--label", "cni.network={}", "pods"}} {
		if out, err := d.says(append([]string{"network", "create"}, arguments...)...); err != nil {
			t.Fatal(out)
		}
	}
	k := m.container()
	m.attach(k, list("old", "10.87.0.0/24", nil), "10.87.0.2")
	m.refused(m.call("ADD", k, list("new", "10.85.0.0/16", nil)), 102, `network "web"`)
	m.refused(m.call("STATUS", key{}, list("new", "10.85.0.0/16", nil)), 50, `network "web"`)
	m.refused(m.call("ADD", k, list("pods", "10.88.0.0/24", nil)), 7, "dnet network rm pods")
	m.must(m.call("GC", key{}, nil))
	if out, err := d.says("network", "ls", "--format", "{{.Name}}"); err != nil || strings.Join(strings.Fields(out), " ") != "pods web" {
		t.Errorf("there are %q: %v", out, err)
	}
	for _, name := range []string{"web", "pods"} {
		if out, err := d.says("network", "rm", name); err != nil {
			t.Error(out)
		}
	}
}

// TestRenamedAtOnce: containers come by the new list all at once, and each is attached. When
// they come by two lists of one subnet, those of one list are attached and the others are refused.
func TestRenamedAtOnce(t *testing.T) {
	bothWays(t, func(t *testing.T, m *machine, _ *daemon) {
		const each = 4
		keys := make([]key, 2*each)
		for i := range keys {
			keys[i] = m.container()
		}
		m.attach(keys[0], list("pods", "10.85.0.0/24", nil), "10.85.0.2")
		// together has all come, container i by the list that name returns, and returns the
		// answers.
		together := func(command string, name func(i int) string) []answer {
			answers := make([]answer, len(keys))
			var group sync.WaitGroup
			for i, k := range keys {
				call := m.prepare(command, k, list(name(i), "10.85.0.0/24", nil))
				group.Go(func() { answers[i] = m.run(call) })
			}
			group.Wait()
			return answers
		}
		for round := range 3 {
			same := func(int) string { return fmt.Sprintf("pods-%d", round) }
			for _, got := range together("ADD", same) {
				m.must(got)
			}
			together("DEL", same)
			two := func(i int) string { return fmt.Sprintf("list-%d-%d", round, i%2) }
			attached := [2]int{}
			for i, got := range together("ADD", two) {
				if got.status == 0 {
					attached[i%2]++
				} else {
					m.refused(got, 102, "remove the containers of network \""+two(i+1)+"\" first")
				}
			}
			if attached != [2]int{each, 0} && attached != [2]int{0, each} {
				t.Errorf("of two lists with one subnet %v containers were attached", attached)
			}
			together("DEL", two)
		}
	})
}

// TestDaemonFromNowOn: a list gets a socket. What was made without the daemon gives way, as it
// does for another list, and its containers can be deleted.
func TestDaemonFromNowOn(t *testing.T) {
	m := newMachine(t)
	old, gone, young := m.container(), m.container(), m.container()
	m.must(m.call("ADD", old, published(8080)))
	m.must(m.call("ADD", gone, nil))
	m.withDaemon()
	m.refused(m.call("ADD", young, published(8080)), 102, "created without the daemon")
	m.must(m.call("DEL", old, nil))
	m.must(m.call("GC", key{}, object{"cni.dev/valid-attachments": []object{}}))
	if links := m.exec("ip", "-o", "link"); strings.Contains(links, "br-") {
		t.Errorf("links are left:\n%s", links)
	}
	m.must(m.call("ADD", young, published(8080)))
	kerneltest.Serve(t, young.netns, "young", 80)
	if said, err := kerneltest.Ask(m.host, "tcp", "127.0.0.1:8080", kerneltest.Limit); err != nil || !strings.HasPrefix(said, "young") {
		t.Errorf("the port says %q: %v", said, err)
	}
}
