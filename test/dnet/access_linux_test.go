package dnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
)

const hostDNS = "169.254.53.53"

// resolve asks a DNS server from a namespace. Family is "ip4" or "ip6", and protocol "udp" or "tcp".
func resolve(namespace, server, protocol, family, name string) (netip.Addr, error) {
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (conn net.Conn, err error) {
		err = kerneltest.Do(namespace, func() (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, protocol, net.JoinHostPort(server, "53"))
			return err
		})
		return conn, err
	}}
	ctx, cancel := context.WithTimeout(context.Background(), 2*unanswered)
	defer cancel()
	found, err := resolver.LookupNetIP(ctx, family, name+".")
	if err != nil {
		return netip.Addr{}, err
	}
	return found[0].Unmap(), nil
}

// reachesByName waits until a client resolves a name and gets answers from these containers, in both families. It returns the IPv4 target.
func (m *machine) reachesByName(client, server, name string, want ...string) (target string) {
	m.t.Helper()
	for _, way := range [][2]string{{"tcp", "ip6"}, {"udp", "ip4"}} {
		m.await(fmt.Sprintf("%s by %s", name, way), func() error {
			address, err := resolve(client, server, way[0], way[1], name)
			target = netip.AddrPortFrom(address, 80).String()
			return err
		}, m.daemon.log)
		m.answeredBy(client, target, want...)
		m.await("UDP to "+target, func() error { _, err := kerneltest.Ask(client, "udp", target, unanswered); return err }, m.daemon.log)
	}
	return target
}

func (m *machine) awaitSilence(client, target string) {
	m.t.Helper()
	m.await("no answer from "+target, func() error {
		if answer, err := kerneltest.Ask(client, "tcp", target, unanswered); err == nil {
			return errors.New(answer)
		}
		return nil
	}, m.daemon.log)
}

// loseNamespaces restarts the daemon without the namespaces of some sandboxes, as after a reboot.
func (m *machine) loseNamespaces(containers ...string) {
	m.t.Helper()
	var paths []string
	for _, name := range containers {
		paths = append(paths, m.dnet("sandbox", "key", name))
	}
	m.stop(syscall.SIGKILL)
	for _, path := range paths {
		if err := errors.Join(syscall.Unmount(path, syscall.MNT_DETACH), os.Remove(path)); err != nil {
			m.t.Fatal(err)
		}
	}
	m.start()
}

func (m *machine) backend(network, name string) {
	m.t.Helper()
	m.connect(network, name, "--service", "web", "--label", "app=web")
	kerneltest.Serve(m.t, m.dnet("sandbox", "key", name), name, 80)
}

func TestHostAccess(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	m, other := hosts[0], hosts[1]
	m.refuse("only for overlay networks", "network", "create", "--host-access", "bridged")
	m.dnet("network", "create", "--driver", "overlay", "--ipv6", "--host-access", "--subnet", "10.77.0.0/24", "app")
	m.dnet("network", "create", "--driver", "overlay", "--ipv6", "--subnet", "10.78.0.0/24", "later")
	m.dnet("service", "create", "--publish", "8081:80", "web.app")
	m.backend("app", "one")
	other.backend("app", "two")
	other.backend("later", "three")
	vip := m.reachesByName(m.host, hostDNS, "web.app", "one", "two")
	one := other.reachesByName(other.host, hostDNS, "one.app", "one")
	m.says("arrives", "why", "--format", "{{.Outcome}}", "host", "two.app:80")
	if out := m.dnet("why", "host", "two.app:80"); strings.Contains(out, "dnet repair") {
		t.Errorf("why advises a repair of an intact host:\n%s", out)
	}
	if address, err := resolve(m.host, hostDNS, "udp", "ip4", "three.later"); err == nil {
		t.Errorf("a network without host access resolves to %s", address)
	}
	wantOnlyHost(m, vip)

	m.dnet("policy", "create", "proxy.app", "--to", "app=web", "--from", "dnet.host=rack1", "--port", "80", "--port", "80/udp")
	other.awaitSilence(other.host, one)
	other.says("only traffic that its policies allow", "why", "host", one)
	m.answeredBy(m.host, vip, "one", "two")

	run(t, m.host, "ip", "route", "add", "10.78.0.0/16", "via", "192.0.2.254")
	m.refuse("overlaps this host's route to 10.78.0.0/16", "network", "update", "--host-access", "later")
	other.dnet("network", "update", "--host-access", "later")
	m.says("overlaps this host's route to 10.78.0.0/16", "doctor")
	run(t, m.host, "ip", "route", "delete", "10.78.0.0/16")
	three := m.reachesByName(m.host, hostDNS, "three.later", "three")
	m.says("host_access: true", "get")
	m.refuse("provides host access", "sandbox", "rm", "--force", "dnet-host")

	m.loseNamespaces("dnet-host")
	m.answeredBy(m.host, vip, "one", "two")
	run(t, m.dnet("sandbox", "key", "dnet-host"), "nft", "flush", "ruleset")
	m.reachesByName(m.host, hostDNS, "web.app", "one", "two")
	m.says("nothing", "repair", "--dry-run")
	if out, _ := m.try("doctor"); strings.Contains(out, "10.77.0.0") || strings.Contains(out, "veth") {
		t.Errorf("doctor complains of host access:\n%s", out)
	}

	m.dnet("network", "update", "--host-access=false", "app")
	m.awaitSilence(m.host, vip)
	m.answeredBy(m.host, three, "three")
	// A host whose daemon is stopped does not keep the network, and does not bring it back.
	other.dnet("sandbox", "rm", "--force", "three")
	other.stop(syscall.SIGTERM)
	m.await("the deletion", func() error { _, err := m.try("network", "rm", "later"); return err }, m.daemon.log)
	other.start()
	for _, h := range hosts {
		h.await("the end of host access", func() error {
			if out := h.dnet("network", "ls") + h.dnet("ps") + run(t, h.host, "ip", "address"); strings.Contains(out, "later") || strings.Contains(out, "dnet-host") || strings.Contains(out, "169.254.53") {
				return errors.New(out)
			}
			return nil
		}, h.daemon.log)
	}
}

// wantOnlyHost checks that the LAN gets into a network only by its published port, and that host access lets no container in or out.
func wantOnlyHost(m *machine, vip string) {
	m.t.Helper()
	lan := outside(m.t, m)
	m.answeredBy(lan, "[2001:db8::1]:8081", "one", "two")
	run(m.t, lan, "ip", "route", "add", "default", "via", "192.0.2.1")
	m.dnet("network", "create", "bridged")
	m.connect("bridged", "stranger")
	kerneltest.Serve(m.t, m.host, "process", 8080)
	inside := m.dnet("sandbox", "key", "one")
	answer, err := kerneltest.Ask(m.host, "tcp", m.address("app", "one")+":80", kerneltest.Limit)
	gateway := regexp.MustCompile(`10\.77\.0\.\d+`).FindString(answer)
	if gateway == "" {
		m.t.Fatalf("the backend sees %q, %v; want an address of its network", answer, err)
	}
	run(m.t, inside, "ip", "route", "add", "169.254.53.52/30", "via", gateway)
	for client, target := range map[string]string{lan: vip, m.dnet("sandbox", "key", "stranger"): vip, inside: "169.254.53.54:8080"} {
		if answer, err := kerneltest.Ask(client, "udp", target, unanswered); err == nil {
			m.t.Errorf("%s gets %q from %s", client, answer, target)
		}
	}
}

// laptop runs wg-quick with a configuration, and returns the DNS server that it sets.
func laptop(t *testing.T, namespace, name, configuration string) (dns string) {
	t.Helper()
	folder := t.TempDir()
	file, servers := filepath.Join(folder, name+".conf"), filepath.Join(folder, "servers")
	err := errors.Join(os.WriteFile(file, []byte(configuration), 0o600),
		os.WriteFile(filepath.Join(folder, "resolvconf"), []byte("#!/bin/sh\ncat >"+servers+"\n"), 0o700))
	if err != nil {
		t.Fatal(err)
	}
	up, log := exec.Command("wg-quick", "up", file), new(kerneltest.Log)
	up.Env = append(os.Environ(), "PATH="+folder+":"+os.Getenv("PATH"), "WG_QUICK_USERSPACE_IMPLEMENTATION="+binaries.Path(t, "dnet-wireguard"))
	up.Stderr = log.File(t)
	if err := kerneltest.Do(namespace, up.Run); err != nil {
		t.Fatalf("wg-quick: %v\n%s", err, log)
	}
	t.Cleanup(func() { run(t, namespace, "ip", "link", "delete", name) })
	text, err := os.ReadFile(servers)
	fields := strings.Fields(string(text))
	if err != nil || len(fields) < 4 || fields[0] != "nameserver" || fields[2] != "search" {
		t.Fatalf("wg-quick sets %q, %v", text, err)
	}
	return fields[1]
}

// addPeer returns the configuration, without the notes that follow it.
func (m *machine) addPeer(arguments ...string) string {
	m.t.Helper()
	configuration, _, _ := strings.Cut(m.dnet(append([]string{"peer", "add"}, arguments...)...), "PersistentKeepalive = 25\n")
	return configuration + "PersistentKeepalive = 25\n"
}

func TestPeer(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	m, other, client := hosts[0], hosts[1], outside(t, hosts[0])
	m.dnet("network", "create", "--driver", "overlay", "--ipv6", "app")
	m.dnet("network", "create", "--subnet", "10.79.0.0/24", "private")
	m.backend("app", "one")
	other.backend("app", "two")
	m.backend("private", "secret")
	m.dnet("network", "create", "--driver", "overlay", "--opt", "one_interface=true", "--subnet", "10.80.0.0/24", "flat")
	m.backend("flat", "three")
	m.refuse("--network", "peer", "add", "laptop")
	m.refuse("endpoint", "peer", "add", "laptop", "--network", "app", "--endpoint", "a\nPostUp = id")
	m.refuse("an endpoint with that name already exists in the network", "peer", "add", "two", "--network", "private", "--network", "app")
	m.refuse("UDP port 4787", "peer", "add", "laptop", "--network", "app", "--port", "4787")
	if out := m.dnet("peer", "ls", "-q") + m.dnet("ps"); strings.Contains(out, "two") || strings.Contains(out, "laptop") {
		t.Errorf("refused peers have left:\n%s", out)
	}
	m.addPeer("second", "--network", "private")
	// The client routes more into the tunnel than it was given.
	configuration := strings.Replace(m.addPeer("laptop", "--network", "app", "--network", "flat", "--label", "team=dev"), "AllowedIPs = ", "AllowedIPs = 10.79.0.0/24, ", 1)
	m.refuse("a peer with that name already exists", "peer", "add", "laptop", "--network", "app")
	run(t, m.host, "nft", "table inet own { chain in { type filter hook input priority 0; udp dport 51821-51899 drop; }; }")
	m.says("drops traffic from a WireGuard peer: 51822/udp", "doctor")
	advice, _ := m.try("doctor")
	run(t, m.host, "sh", "-ec", regexp.MustCompile(`51822/udp\s+fix: (.*)`).FindStringSubmatch(advice)[1])
	dns := laptop(t, client, "testpeer", configuration)
	vip := m.reachesByName(client, dns, "web.app", "one", "two")
	m.says("ago", "peer", "ls", "--filter", "name=laptop")
	secret := m.address("private", "secret") + ":80"
	if answer, err := kerneltest.Ask(client, "tcp", secret, unanswered); err == nil {
		t.Errorf("another peer's network answers %q", answer)
	}
	m.says("dropped", "why", "--format", "{{.Outcome}}", "laptop", secret)
	// With one interface the host has an address in the network.
	kerneltest.Serve(t, m.host, "process", 8080)
	m.answeredBy(client, m.address("flat", "three")+":80", "three")
	if answer, err := kerneltest.Ask(client, "tcp", "10.80.0.1:8080", unanswered); err == nil {
		t.Errorf("the host answers a peer at the gateway: %q", answer)
	}

	m.dnet("policy", "create", "closed.app", "--to", "app=web", "--from", "none")
	m.awaitSilence(client, vip)
	m.dnet("policy", "create", "dev.app", "--to", "app=web", "--from", "team=dev", "--port", "80")
	m.dnet("cluster", "rotate")
	m.answeredBy(client, vip, "one", "two")
	m.says("arrives", "why", "--format", "{{.Outcome}}", "laptop", "two:80")

	// A new link has no session, which the client notices only after 15 s.
	reconnect := func() {
		m.says("never", "peer", "ls", "--filter", "name=laptop")
		key := regexp.MustCompile(`PublicKey = (\S+)`).FindStringSubmatch(configuration)[1]
		run(t, client, "sh", "-ec", `saved=$(wg showconf testpeer); wg set testpeer peer "$0" remove; echo "$saved" | wg setconf testpeer /dev/stdin`, key)
		m.answeredBy(client, vip, "one", "two")
	}
	m.loseNamespaces("laptop")
	reconnect()
	m.says("nothing", "repair", "--dry-run")
	m.refuse("dnet peer rm laptop", "network", "disconnect", "app", "laptop")
	m.dnet("peer", "rm", "laptop")
	if answer, err := kerneltest.Ask(client, "tcp", vip, unanswered); err == nil {
		t.Errorf("a removed peer gets %q", answer)
	}
	if out := m.dnet("peer", "ls", "-q"); out != "second" {
		t.Errorf("peers are %q", out)
	}
}

// With one interface, the host's route to the subnet also serves its own containers' outbound traffic and published ports.
func TestHostAccessWithOneInterface(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	m, other, client := hosts[0], hosts[1], outside(t, hosts[0])
	m.dnet("network", "create", "--driver", "overlay", "--ipv6", "--opt", "one_interface=true", "--subnet", "10.77.0.0/24", "app")
	m.dnet("service", "create", "--publish", "8081:80", "web.app")
	m.backend("app", "one")
	other.backend("app", "two")
	targets := map[string]string{"one": m.address("app", "one") + ":80", "two": other.address("app", "two") + ":80"}
	m.says("network update --host-access app", "why", "host", targets["two"])

	m.dnet("network", "update", "--host-access", "app")
	m.backend("app", "later")
	wantAll := func() {
		m.reachesByName(m.host, hostDNS, "web.app", "later", "one", "two")
		for _, name := range []string{"one", "two", "later"} {
			m.reachesByName(m.host, hostDNS, name+".app", name)
		}
		m.answeredBy(client, "192.0.2.1:8081", "later", "one", "two")
		m.says("nothing", "repair", "--dry-run")
	}
	wantAll()
	for _, name := range []string{"one", "two"} {
		m.says("arrives", "why", "--format", "{{.Outcome}}", "host", name+".app:80")
	}
	kerneltest.Serve(t, client, "outside", 8090)
	m.answeredBy(m.dnet("sandbox", "key", "later"), "192.0.2.50:8090", "outside")
	run(t, client, "ip", "route", "add", "10.77.0.0/24", "via", "192.0.2.1")
	for _, name := range []string{"one", "two"} {
		if answer, err := kerneltest.Ask(client, "udp", targets[name], unanswered); err == nil {
			t.Errorf("the LAN gets %q", answer)
		}
	}

	m.loseNamespaces("dnet-host")
	wantAll()

	// The host's own container sees the gateway, and not the access sandbox.
	m.dnet("policy", "create", "closed.app", "--to", "app=web", "--from", "none")
	for _, name := range []string{"one", "two"} {
		m.awaitSilence(m.host, targets[name])
	}
	m.dnet("policy", "create", "proxy.app", "--to", "app=web", "--from", "dnet.host=rack1", "--from", "10.77.0.1")
	for _, name := range []string{"one", "two"} {
		m.answeredBy(m.host, targets[name], name)
	}

	later := m.address("app", "later")
	m.dnet("sandbox", "rm", "--force", "later")
	if routes := run(t, m.host, "ip", "route"); strings.Contains(routes, later+" dev") {
		t.Errorf("the route to a removed container stays:\n%s", routes)
	}

	m.dnet("network", "update", "--host-access=false", "app")
	m.awaitSilence(m.host, targets["two"])
	m.answeredBy(m.host, targets["one"], "one")
	m.says("nothing", "repair", "--dry-run")
}
