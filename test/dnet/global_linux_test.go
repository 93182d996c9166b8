package dnet

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/storeserver"
)

// A network of scope global, made by one daemon, is on the other's host too: containers of
// both reach each other, by name.
func TestNetworkOfTwoHosts(t *testing.T) {
	t.Parallel()
	for name, create := range map[string][]string{
		"macvlan": {"--scope", "global", "--driver", "macvlan", "--opt", "parent=eth0", "--subnet", "198.51.100.0/24"},
		"overlay": {"--driver", "overlay"},
		"clear":   {"--driver", "overlay", "--encrypt=false"},
	} {
		t.Run(name, func(t *testing.T) {
			beside(t, 2)
			networkOfTwoHosts(t, create)
		})
	}
}

// wantExplained: a host knows of the other's containers.
func (m *machine) wantExplained(t *testing.T, encrypted bool) {
	t.Helper()
	// 60 bytes less than without encryption, and 20 for the address of IPv6 inside.
	mtu, encryption := " mtu 1450 ", "not encrypted, not authenticated"
	if encrypted {
		mtu, encryption = " mtu 1370 ", "encrypted"
	}
	if out := m.dnet("why", "second", "first:80"); encrypted != strings.Contains(out, `encrypted by the link "wg-`) {
		t.Errorf("why second first:80 says\n%s", out)
	}
	if findings, err := m.try("doctor"); strings.Contains(findings, `"lan" is neither encrypted`) == encrypted {
		t.Errorf("the doctor says %v\n%s", err, findings)
	}
	for _, c := range []struct{ from, to, says string }{
		{"second", "first:80", "the address belongs to a container on another host: the frame is tunnelled to host \""},
		{"host", "10.64.0.1:80", "which only its own containers can reach"},
		{"second", "10.64.0.99:80", "no known container has the address"},
	} {
		if out := m.dnet("why", c.from, c.to); !strings.Contains(out, c.says) || strings.Contains(out, ": arrives") != (c.to == "first:80") {
			t.Errorf("why %s %s says\n%s", c.from, c.to, out)
		}
	}
	holders := m.dnet("network", "inspect", "--format", "{{range .Subnets}}{{.Pool}}{{range .Holders}} {{.Name}} {{.Address}} {{len .Host}}{{end}}{{end}}", "lan")
	if want := "10.64.0.0/20 first 10.64.0.1 64 second 10.64.0.2 0"; strings.TrimSpace(holders) != want {
		t.Errorf("the network's addresses are %q, want %q", holders, want)
	}
	if links := run(t, m.host, "ip", "-o", "link", "show", "type", "vxlan"); !strings.Contains(links, mtu) {
		t.Errorf("the tunnel is %s", links)
	}
	if got := m.dnet("network", "inspect", "--format", "{{.Encryption}}", "lan"); got != encryption {
		t.Errorf("the network is %q, want %q", got, encryption)
	}
}

func networkOfTwoHosts(t *testing.T, create []string) {
	kerneltest.RequireRoot(t)
	// One of them with TLS, as it should be where others reach the store.
	var certificates *storeserver.Certificates
	files := ""
	if slices.Contains(create, "overlay") {
		certificates = storeserver.NewCertificates(t)
		files = fmt.Sprintf("tlscacert = %q\ntlscert = %q\ntlskey = %q\n", certificates.Authority, certificates.Certificate, certificates.Key)
	}
	etcd := storeserver.Etcd(t, certificates)
	one, two := newMachine(t, kerneltest.NewNamespace(t)), newMachine(t, kerneltest.NewNamespace(t))
	run(t, one.host, "ip", "link", "add", "eth0", "type", "veth", "peer", "name", "eth0", "netns", two.host)
	for i, m := range []*machine{one, two} {
		run(t, m.host, "ip", "address", "add", fmt.Sprintf("192.0.2.%d/24", i+1), "dev", "eth0")
		run(t, m.host, "ip", "link", "set", "eth0", "up")
		run(t, m.host, "ip", "route", "add", "default", "via", "192.0.2.254")
		m.settings = "[scopes.global.client]\nprovider = \"etcd\"\naddress = \"" + etcd.Address + "/libnetwork\"\n" + files
		m.arguments = []string{"--no-default-network"}
		m.start()
	}
	one.dnet(append(append([]string{"network", "create"}, create...), "lan")...)
	listed := func() error {
		_, err := two.try("network", "inspect", "lan")
		return err
	}
	two.await("the network on the other host", listed, two.daemon.log)
	for i, name := range []string{"first", "second"} { // which get addresses in that order
		m := []*machine{one, two}[i]
		m.dnet("container", "create", name)
		m.dnet("network", "connect", "lan", name)
	}
	reaches := func() error {
		_, err := two.try("exec", "second", "--", "busybox", "ping", "-c", "1", "-W", "1", "first")
		return err
	}
	two.await("the name of a container of the other host", reaches, two.daemon.log)
	if slices.Contains(create, "overlay") {
		two.wantExplained(t, !slices.Contains(create, "--encrypt=false"))
	}
	if out, err := two.try("network", "rm", "lan"); err == nil || !strings.Contains(out, "endpoints") {
		t.Errorf("deleting a network in use: %v, %s", err, out)
	}

	// One host is gone for good: what it had is freed by the other.
	id := strings.TrimSpace(two.dnet("info", "--format", "{{.ControllerID}}"))
	two.stop(syscall.SIGKILL)
	one.dnet("container", "rm", "--force", "first")
	refused := func(says string, arguments ...string) {
		t.Helper()
		if out, err := one.try(arguments...); err == nil || !strings.Contains(out, says) {
			t.Errorf("%q: %v, %s; want %q", arguments, err, out, says)
		}
	}
	refused("endpoints", "network", "rm", "lan")
	if hosts := one.dnet("cluster", "ls"); !strings.Contains(hosts, "this host") || !strings.Contains(hosts, id[:12]) {
		t.Errorf("the hosts are\n%s", hosts)
	}
	refused("it is this host", "cluster", "rm", strings.TrimSpace(one.dnet("info", "--format", "{{.ControllerID}}")))
	refused("--force", "cluster", "rm", id[:12])
	one.dnet("cluster", "rm", "--force", id[:12])
	one.dnet("network", "rm", "lan")
}

// gateways returns where a container's default routes lead, by IPv4.
func (m *machine) gateways(container string) []string {
	m.t.Helper()
	var out []string
	for line := range strings.Lines(m.dnet("exec", container, "--", "ip", "-4", "route", "show", "default")) {
		out = append(out, strings.Fields(line)[2])
	}
	return out
}

// Networks that three hosts have made are on all of them, and apart from each other. A container has one way out: a network
// of its host, if it is in one, and none in internal networks.
func TestNetworksOfThreeHosts(t *testing.T) {
	beside(t, 3)
	hosts := newCluster(t, 3)
	networks := []string{"red", "green", "blue"}
	for i, m := range hosts {
		m.dnet("network", "create", "--driver", "overlay", fmt.Sprint("--internal=", i == 2), networks[i])
	}
	hosts[0].settle()
	addresses := make(map[string]string)
	for i, m := range hosts {
		for _, network := range networks {
			name := fmt.Sprint(network, i)
			m.serve(network, name)
			addresses[name] = m.dnet("container", "inspect", "--format",
				fmt.Sprintf("{{range .Endpoints}}{{if eq .Network %q}}{{range .Addresses}}{{.Addr}}{{end}}{{end}}{{end}}", network), name)
		}
		m.refuse("in use", "network", "create", "--driver", "overlay", networks[(i+1)%3])
	}
	one := hosts[0]
	for i, m := range hosts {
		for _, network := range networks {
			m.await("a container of the network", func() error { return m.fetch(fmt.Sprint(network, i), fmt.Sprint(network, (i+1)%3)) }, m.daemon.log)
		}
	}
	for _, to := range []string{"green1", addresses["green1"]} {
		if err := one.ping("red0", to); err == nil {
			t.Errorf("a container of the red network reaches %s of the green one", to)
		}
	}
	if ways := one.gateways("blue0"); len(ways) != 0 {
		t.Errorf("a container that is in an internal network only has the default routes %q", ways)
	}
	alone := one.gateways("red0")
	one.dnet("network", "create", "--subnet", "198.51.100.0/24", "--gateway", "198.51.100.1", "local")
	one.dnet("network", "connect", "local", "red0")
	beside := one.gateways("red0")
	one.dnet("network", "disconnect", "local", "red0")
	if again := one.gateways("red0"); len(alone) != 1 || !slices.Equal(beside, []string{"198.51.100.1"}) || !slices.Equal(again, alone) {
		t.Errorf("the default routes are %q, with a network of the host %q, and then %q", alone, beside, again)
	}
	one.stop(syscall.SIGTERM)
	one.start()
	one.await("a container after a restart", func() error { return one.fetch("red0", "red1") }, one.daemon.log)
}
