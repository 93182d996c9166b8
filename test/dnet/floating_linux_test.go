package dnet

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

const floating4, floating6 = "192.0.2.100", "2001:db8::100"

func hostPort(address string, port uint16) string {
	return netip.AddrPortFrom(netip.MustParseAddr(address), port).String()
}

// holds reports whether a host has an address.
func (m *machine) holds(address string) bool {
	return strings.Contains(run(m.t, m.host, "ip", "-brief", "address"), " "+address+"/")
}

// awaitHolder waits until exactly one of the hosts has an address, and returns its index.
func awaitHolder(hosts []*machine, address string) (holder int) {
	hosts[0].t.Helper()
	err := testhost.Await(kerneltest.Limit, "one holder of "+address, func() error {
		var holders []int
		for i, m := range hosts {
			if m.holds(address) {
				holder, holders = i, append(holders, i)
			}
		}
		if len(holders) != 1 {
			return fmt.Errorf("the holders are %v", holders)
		}
		return nil
	})
	if err != nil {
		hosts[0].t.Fatal(err)
	}
	return holder
}

// floatingCluster returns three hosts and a client on their segment. The first host holds both floating addresses, and the others have
// a backend each, which answers with its name at port 80 and echoes at port 81.
func floatingCluster(t testing.TB, prepare func([]*machine)) (hosts []*machine, client string) {
	t.Helper()
	hosts = newCluster(t, 3)
	prepare(hosts)
	client = outside(t, hosts[0])
	hosts[0].dnet("network", "create", "--driver", "overlay", "-o", "encrypted=false", "--ipv6", "app")
	create := []string{"service", "create", "--floating", "--publish-on", "rack1", "web.app"}
	for _, address := range []string{floating4, floating6} {
		create = append(create, "-p", hostPort(address, 443)+":80", "-p", hostPort(address, 443)+":80/udp", "-p", hostPort(address, 81)+":81")
	}
	hosts[0].dnet(create...)
	for i, m := range hosts[1:] {
		member := fmt.Sprint("member", i+2)
		m.connect("app", member, "--service", "web")
		kerneltest.Serve(t, m.dnet("sandbox", "key", member), member, 80)
		converser(t, m.dnet("sandbox", "key", member), 81, staying)
	}
	wantFloatingServed(hosts[0], client)
	hosts[1].dnet("service", "update", "--publish-on", "", "web.app")
	for _, m := range hosts {
		m.says(floating4+" on rack1, "+floating6+" on rack1", "service", "ls")
	}
	return hosts, client
}

// wantFloatingServed waits until a client reaches both backends at both addresses, and they see its address.
func wantFloatingServed(m *machine, client string) {
	m.t.Helper()
	for address, own := range map[string]string{floating4: "192.0.2.50", floating6: "2001:db8::50"} {
		for _, protocol := range []string{"tcp", "udp"} {
			m.await("both backends", func() error { return allMembers(client, protocol, hostPort(address, 443), own, "member2", "member3") }, m.daemon.log)
		}
	}
}

// unplug cuts a host off at the switch, or with false connects it again. The host keeps its carrier.
func (m *machine) unplug(port string, cut bool) {
	m.t.Helper()
	if cut {
		run(m.t, m.segment, "ip", "link", "set", port, "nomaster")
	} else {
		run(m.t, m.segment, "ip", "link", "set", port, "master", "segment")
	}
}

// A floating address survives a restart of its holder's daemon and the loss of that host, with its open connections.
func TestFloatingAddress(t *testing.T) {
	kerneltest.NeedLong(t)
	t.Parallel()
	for name, prepare := range map[string]func(*testing.T, []*machine){"plain": func(*testing.T, []*machine) {}, "beside strict rules": strict, "with the flow cache": cached} {
		t.Run(name, func(t *testing.T) {
			beside(t, 3)
			hosts, client := floatingCluster(t, func(hosts []*machine) { prepare(t, hosts) })
			first := hosts[0]
			wantOnlyPublishedPorts(t, first, client)
			wantHolderShown(hosts)
			open4, open6 := converse(t, client, hostPort(floating4, 81), 10), converse(t, client, hostPort(floating6, 81), 10)

			for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
				first.stop(signal)
				wantFloatingServed(hosts[1], client)
				first.start()
				first.says(floating4+" on rack1, "+floating6+" on rack1", "service", "ls")
				wantFloatingServed(first, client)
			}
			if log := hosts[1].daemon.log.String() + hosts[2].daemon.log.String(); strings.Contains(log, "now holds") {
				t.Errorf("a restart has moved an address:\n%s", log)
			}

			first.unplug("port1", true)
			first.stop(syscall.SIGKILL)
			wantFloatingServed(hosts[1], client)
			second := 1 + awaitHolder(hosts[1:], floating4)
			first.start()
			first.unplug("port1", false)
			if got := awaitHolder(hosts, floating4); got != second {
				t.Errorf("the address has moved from rack%d to rack%d when rack1 returned", second+1, got+1)
			}
			awaitHolder(hosts, floating6)
			wantFloatingServed(first, client)
			open4.wantAll()
			open6.wantAll()
			for _, m := range hosts { // also from a standby whose own backend answers
				m.answeredBy(m.host, hostPort(floating4, 443), "member2", "member3")
			}

			first.await("quorum", func() error { _, err := first.try("service", "update", "--floating=false", "web.app"); return err }, first.daemon.log)
			for _, m := range hosts {
				m.await("nothing to be left", func() error {
					if left := run(t, m.host, "sh", "-c", "ip address; nft list tables"); m.holds(floating4) || m.holds(floating6) || strings.Contains(left, "floating") {
						return fmt.Errorf("the host has\n%s", left)
					}
					return nil
				}, m.daemon.log)
			}
		})
	}
}

// wantOnlyPublishedPorts checks that the holder's programs, and the ports of its containers, answer at its own address only.
func wantOnlyPublishedPorts(t *testing.T, holder *machine, client string) {
	t.Helper()
	kerneltest.Serve(t, holder.host, "program", 22)
	kerneltest.Serve(t, holder.host, "program", 443)
	holder.dnet("network", "create", "--ipv6", "local")
	holder.connect("local", "private", "--publish", "8080:80", "--publish", "8080:80/udp")
	kerneltest.Serve(t, holder.dnet("sandbox", "key", "private"), "private", 80)
	closed := func() error {
		for own, floating := range map[string]string{"192.0.2.1": floating4, "2001:db8::1": floating6} {
			for _, port := range []uint16{22, 8080} {
				for _, protocol := range []string{"tcp", "udp"} {
					if _, err := kerneltest.Ask(client, protocol, hostPort(own, port), time.Second); err != nil {
						return fmt.Errorf("%s port %d at the host's own address: %w", protocol, port, err)
					}
					if answer, err := kerneltest.Ask(client, protocol, hostPort(floating, port), 100*time.Millisecond); err == nil {
						return fmt.Errorf("%q answers at %s port %d of %s", answer, protocol, port, floating)
					}
				}
			}
		}
		return nil
	}
	holder.await("only published ports to answer", closed, holder.daemon.log)
	for _, address := range []string{floating4, floating6} {
		run(t, client, "busybox", "ping", "-c", "1", "-w", "10", address)
	}
	if route := run(t, holder.host, "sh", "-c", "ip route get 192.0.2.101; ip route get 2001:db8::101"); strings.Contains(route, floating4) || strings.Contains(route, floating6) {
		t.Errorf("the host sends from a floating address: %s", route)
	}
	saved := run(t, holder.host, "nft", "list", "ruleset")
	for line := range strings.Lines(saved) {
		if table, is := strings.CutSuffix(line, "-floating {\n"); is && strings.HasPrefix(table, "table") {
			run(t, holder.host, "nft", "flush "+table+"-floating")
		}
	}
	holder.await("the rules to be restored", closed, holder.daemon.log)
}

func wantHolderShown(hosts []*machine) {
	for i, m := range hosts[:2] {
		m.says("rack1=["+floating4+" "+floating6+"]", "cluster", "ls", "--format", "{{.Name}}={{.Floating}}")
		m.says(floating4+" "+floating6, "cluster", "ls")
		m.says(`host "rack1" holds the floating address `+floating4, "doctor")
		m.says(`host "rack1" holds it`, "why", "outside", floating4+":443")
		m.says("no service publishes port 22 there", "why", "outside", floating4+":22")
		m.wantMetrics(fmt.Sprintf(`cluster_floating_address_held{address=%q,holder="rack1"} %d`, floating4, 1-i))
	}
	hosts[0].says("arrives", "why", "outside", floating4+":443")
}

// No host takes an address that another machine answers for, and the holder yields to one that appears.
func TestFloatingAddressOfAnotherMachine(t *testing.T) {
	kerneltest.NeedLong(t)
	beside(t, 1)
	m := newHosts(t, 1)[0]
	other := outside(t, m)
	m.dnet("network", "create", "--ipv6", "shop")
	m.refuse("on no host's segment", "service", "create", "--publish", "198.51.100.7:80:80", "--floating", "web.shop")
	m.refuse(`an address of host "rack1"`, "service", "create", "--publish", "192.0.2.1:80:80", "--floating", "web.shop")
	m.refuse("no published port has an address", "service", "create", "--publish", "80:80", "--floating", "web.shop")
	// Linux answers ARP requests on a second link too, which is no other machine.
	run(t, m.segment, "ip", "link", "add", "second", "type", "veth", "peer", "name", "eth1", "netns", m.host)
	run(t, m.segment, "ip", "link", "set", "second", "master", "segment", "up")
	run(t, m.host, "ip", "link", "set", "eth1", "up")
	mac := strings.Fields(run(t, other, "ip", "-brief", "link", "show", "eth0"))[2]
	configure := func(verb string) {
		run(t, other, "ip", "address", verb, floating4+"/24", "dev", "eth0")
		run(t, other, "ip", "address", verb, floating6+"/64", "dev", "eth0", "nodad")
	}
	wantReported := func() {
		for _, address := range []string{floating4, floating6} {
			m.says(fmt.Sprintf("no host holds the floating address %s: another machine (%s) answers for it", address, mac), "doctor")
		}
	}
	configure("add")
	file := filepath.Join(t.TempDir(), "dnet.yaml")
	declaration := fmt.Sprintf("services:\n  web: {network: shop, floating: true, ports: ['%s:80:80', '[%s]:80:80']}\n", floating4, floating6)
	if err := os.WriteFile(file, []byte(declaration), 0o600); err != nil {
		t.Fatal(err)
	}
	m.dnet("apply", "-f", file)
	m.says("floating: true", "get")
	wantReported()
	if log := m.daemon.log.String(); strings.Contains(log, "now holds") || !strings.Contains(log, mac) {
		t.Errorf("the log says\n%s", log)
	}
	configure("del")
	m.says(floating4+" on rack1, "+floating6+" on rack1", "service", "ls")
	configure("add")
	wantReported()
	if log := m.daemon.log.String(); m.holds(floating4) || m.holds(floating6) || strings.Count(log, "has released") != 2 {
		t.Errorf("the host has not yielded each address once:\n%s", log)
	}
}

// underSystemd restarts a host's daemon as a service of a systemd that is in a state.
func (m *machine) underSystemd(state string) {
	m.t.Helper()
	dir := m.t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte("#!/bin/sh\necho "+state+"\nexit 1\n"), 0o700); err != nil {
		m.t.Fatal(err)
	}
	m.stop(syscall.SIGKILL)
	manager, prepare := testhost.NewServiceManager(m.t, m.folder), m.prepare
	m.prepare = func(c *exec.Cmd) {
		prepare(c)
		manager.Prepare(c)
		c.Env = append(c.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
	}
	m.start()
	m.prepare = prepare
	m.says(floating4+" on rack1", "service", "ls")
}

// A host that shuts down releases its addresses while its link is still up. A worker holds them, and cannot declare one.
func TestFloatingAddressIsHandedOver(t *testing.T) {
	kerneltest.NeedLong(t)
	beside(t, 2)
	hosts := newHosts(t, 2)
	first, worker, client := hosts[0], hosts[1], outside(t, hosts[0])
	first.dnet("cluster", "init")
	worker.dnet(joinLine(t, first.dnet("cluster", "token", "--role", "worker"))...)
	first.dnet("network", "create", "--driver", "overlay", "-o", "encrypted=false", "app")
	first.dnet("service", "create", "--publish", floating4+":443:80", "--publish-on", "rack1", "--floating", "web.app")
	worker.connect("app", "member", "--service", "web")
	kerneltest.Serve(t, worker.dnet("sandbox", "key", "member"), "member", 80)
	worker.dnet("network", "create", "local")
	for _, service := range []string{"mine.app", "mine.local"} {
		worker.refuse("is a worker", "service", "create", "--publish", "192.0.2.101:443:80", "--floating", service)
	}
	worker.says(floating4+" on rack1", "service", "ls") // which is no candidate yet
	first.dnet("service", "update", "--publish-on", "rack1,rack2", "web.app")
	first.underSystemd("stopping")
	first.stop(syscall.SIGTERM) // with the only etcd member
	if got := awaitHolder(hosts, floating4); got != 1 {
		t.Fatal("the host has kept the address")
	}
	worker.answeredBy(client, floating4+":443", "member")
	worker.says(floating4+" on rack2", "service", "ls")
	first.start()
	first.says(floating4+" on rack2", "service", "ls")
}

// Services share an address, and addresses share a port, also with a service that is published on all addresses.
func TestFloatingAddressesSharePorts(t *testing.T) {
	kerneltest.NeedLong(t)
	beside(t, 2)
	hosts := newCluster(t, 2)
	client := outside(t, hosts[0])
	hosts[0].dnet("network", "create", "--driver", "overlay", "-o", "encrypted=false", "--ipv6", "app")
	services := []struct {
		name, publish string
		asked         []string
	}{
		{"all", "443:80", []string{"192.0.2.1:443", "192.0.2.2:443", "192.0.2.102:443"}},
		{"one", "192.0.2.100:443:80", []string{"192.0.2.100:443"}},
		{"two", "192.0.2.101:443:80", []string{"192.0.2.101:443"}},
		{"mail", "192.0.2.100:80:80", []string{"192.0.2.100:80"}},
		{"six", "[2001:db8::100]:443:80", []string{"[2001:db8::100]:443"}},
		{"range", "192.0.2.102:50-150:50-150", []string{"192.0.2.102:80"}},
		{"shifted", "192.0.2.101:60-160:70-170", []string{"192.0.2.101:70"}},
	}
	for _, s := range services {
		hosts[0].dnet("service", "create", "-p", s.publish, "-p", s.publish+"/udp", fmt.Sprint("--floating=", s.name != "all"), s.name+".app")
		for i, m := range hosts {
			name := fmt.Sprint(s.name, i+1)
			m.connect("app", name, "--service", s.name)
			kerneltest.Serve(t, m.dnet("sandbox", "key", name), name, 80)
		}
	}
	for _, s := range services {
		for _, asked := range s.asked {
			own := "192.0.2.50"
			if asked[0] == '[' {
				own = "2001:db8::50"
			}
			for _, protocol := range []string{"tcp", "udp"} {
				hosts[0].await(s.name, func() error { return allMembers(client, protocol, asked, own, s.name+"1", s.name+"2") }, hosts[0].daemon.log)
			}
		}
	}
	wantTakenPortsRefused(hosts[1])
	wantIPv6Explained(hosts)
	holder := hosts[awaitHolder(hosts, "192.0.2.101")]
	holder.says(`service "two"`, "why", "outside", "192.0.2.101:443")
	for _, m := range hosts {
		m.answeredBy(m.host, "192.0.2.101:443", "two1", "two2")
		if findings := m.dnet("doctor"); slices.ContainsFunc([]string{"choose another", "refused"}, func(s string) bool { return strings.Contains(findings, s) }) {
			t.Errorf("doctor says\n%s", findings)
		}
	}
	// Operators save the ruleset, and load it at boot.
	saved := filepath.Join(t.TempDir(), "nftables.conf")
	run(t, holder.host, "sh", "-c", "nft list ruleset >"+saved)
	run(t, kerneltest.NewNamespace(t), "nft", "-f", saved)
}

// wantTakenPortsRefused checks that no command takes a port at a floating address from the service that has it.
func wantTakenPortsRefused(m *machine) {
	m.refuse(`192.0.2.100:443: service "one.app" publishes it`, "service", "create", "--floating", "-p", "192.0.2.100:400-500:400-500/udp", "a.app")
	m.refuse(`[2001:db8::100]:443: service "six.app" publishes it`, "service", "create", "--floating", "-p", "[2001:db8::100]::443", "a.app")
	m.refuse(`192.0.2.102:150: service "range.app" publishes it`, "service", "update", "-p", "192.0.2.102:150:80", "mail.app")
	m.dnet("service", "update", "-p", "192.0.2.100:80:80", "-p", "192.0.2.102:151:80", "mail.app")
}

// wantIPv6Explained checks what "why" says of an IPv6 address whose service is on a network without IPv6.
func wantIPv6Explained(hosts []*machine) {
	hosts[0].dnet("network", "create", "--driver", "overlay", "-o", "encrypted=false", "four")
	hosts[0].dnet("service", "create", "--floating", "-p", "[2001:db8::104]:443:80", "old.four")
	hosts[0].connect("four", "old1", "--service", "old")
	for _, m := range hosts {
		m.says(`re-create network "four" with --ipv6`, "why", "outside", "[2001:db8::104]:443")
	}
}
