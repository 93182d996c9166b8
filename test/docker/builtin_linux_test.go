package docker

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// builtEngine returns the program of an engine that has this library inside.
func builtEngine(t testing.TB) string {
	t.Helper()
	folder := os.Getenv("LIBNETWORK_ENGINE")
	if folder == "" {
		t.Skip("no engine with this library inside: scripts/build-engine FOLDER makes one, and LIBNETWORK_ENGINE=FOLDER names it")
	}
	return filepath.Join(folder, "dockerd")
}

// newBuiltHost returns a host for that engine, which is not started yet.
func newBuiltHost(t *testing.T) *site {
	t.Helper()
	daemon := builtEngine(t)
	s := newHost(t)
	s.daemon = daemon
	return s
}

// builtIn are the engine's flags.
var builtIn = []string{"--live-restore", "--experimental", "--ipv6", "--ip6tables", "--fixed-cidr-v6", "fd17::/64", "--default-address-pool", "base=10.60.0.0/16,size=24"}

// TestBuiltIn runs an engine whose networks are this library's, as users of Docker do.
func TestBuiltIn(t *testing.T) {
	s := newBuiltHost(t)
	s.startEngine(builtIn...)
	s.importImage()
	s.dockerDo("run", "--rm", image, "/bin/busybox", "true") // what the first container makes is there
	for _, scenario := range []struct {
		name string
		run  func(*site)
	}{
		{"DefaultBridge", builtinDefault}, {"Names", builtinNames}, {"Moves", builtinMoves}, {"Internal", builtinInternal},
		{"Macvlan", builtinMacvlan}, {"Compose", builtinCompose}, {"Shared", builtinShared}, {"Refused", builtinRefused}, {"LiveRestore", builtinLiveRestore},
	} {
		t.Run(scenario.name, func(t *testing.T) {
			outer := s.t
			s.t = t
			defer func() { s.t = outer }()
			before := s.kernelState()
			defer func() {
				if t.Failed() { // the next scenario begins with nothing
					s.removeAll()
					_, _ = s.tryDocker("network", "prune", "--force")
				}
			}()
			scenario.run(s)
			if after := s.kernelState(); !t.Failed() && after != before {
				t.Errorf("before:\n%s\nafter:\n%s", before, after)
			}
		})
	}
}

const webAddress, webAddress6 = kerneltest.HostIPv4 + ":8080", "[" + kerneltest.HostIPv6 + "]:8080"

// inspect returns a field of a container, by a template.
func (s *site) inspect(container, field string) string {
	s.t.Helper()
	return s.dockerDo("inspect", "--format", "{{"+field+"}}", container)
}

func (s *site) wantText(what, got, want string) {
	s.t.Helper()
	if got != want {
		s.t.Errorf("%s is %q, want %q", what, got, want)
	}
}

// builtinDefault is docker run with a published port, IPv6 and a link.
func builtinDefault(s *site) {
	s.run("www", "--publish", "8080:80", "--publish", "127.0.0.1::81/udp", "--expose", "82")
	s.wantWeb(s.Neighbor, webAddress, "www")
	s.wantWeb(s.Neighbor, webAddress6, "www")
	s.wantWeb(s.Host, "127.0.0.1:8080", "www")
	s.wantText("docker port", s.dockerDo("port", "www", "80"), "0.0.0.0:8080\n:::8080")
	var ports map[string][]struct{ HostIP, HostPort string }
	ok(s.t, json.Unmarshal([]byte(s.inspect("www", "json .NetworkSettings.Ports")), &ports))
	if exposed, shown := ports["82/tcp"]; !shown || exposed != nil || len(ports) != 3 || len(ports["81/udp"]) != 1 || ports["81/udp"][0].HostIP != "127.0.0.1" {
		s.t.Errorf("ports are shown as %v", ports)
	}
	// The engine's IPv6 addresses end with the MAC address.
	address, err := netip.ParseAddr(s.inspect("www", ".NetworkSettings.GlobalIPv6Address"))
	ok(s.t, err)
	bytes := address.As16()
	var mac []string
	for _, b := range bytes[10:] {
		mac = append(mac, fmt.Sprintf("%02x", b))
	}
	s.wantText("the MAC address", s.inspect("www", ".NetworkSettings.MacAddress"), strings.Join(mac, ":"))
	own := netip.MustParseAddr(s.inspect("www", ".NetworkSettings.IPAddress")).As4()
	s.wantText("the MAC address", strings.Join(mac, ":"), fmt.Sprintf("02:42:%02x:%02x:%02x:%02x", own[0], own[1], own[2], own[3]))

	s.run("client", "--link", "www:web")
	s.ping("client", "web")
	s.ping("client", address.String())
	s.ping("client", kerneltest.NeighborIPv4)
	s.wantText("a name in the default network", s.tries("client", "ping", "-c", "1", "-W", "1", "nobody"), "fails")
	s.dockerDo("restart", "www")
	s.wantWeb(s.Neighbor, webAddress, "www")
	s.ping("client", "web")
	s.dockerDo("rm", "--force", "client", "www")
	s.wantNoWeb(s.Neighbor, webAddress)
}

// tries runs a program in a container, which may fail.
func (s *site) tries(container string, arguments ...string) string {
	if _, err := s.tryDocker(append([]string{"exec", container}, arguments...)...); err != nil {
		return "fails"
	}
	return "works"
}

// builtinNames has a network with names, aliases and an address of the user's choice.
func builtinNames(s *site) {
	s.dockerDo("network", "create", "--subnet", "10.70.0.0/24", "--gateway", "10.70.0.254", "--ip-range", "10.70.0.64/26", "--label", "a=b", "--opt", "com.docker.network.bridge.name=web0", "web")
	s.run("one", "--network", "web", "--ip", "10.70.0.7", "--network-alias", "first", "--hostname", "uno")
	s.run("two", "--network", "web")
	s.wantText("the address", s.addressOf("one", "web"), "10.70.0.7")
	if address := netip.MustParseAddr(s.addressOf("two", "web")); !netip.MustParsePrefix("10.70.0.64/26").Contains(address) {
		s.t.Errorf("address %s is outside the range", address)
	}
	for _, name := range []string{"one", "first", "uno", s.inspect("one", "slice .Id 0 12")} {
		s.ping("two", name)
	}
	s.dockerDo("rename", "one", "renamed")
	s.ping("two", "renamed")
	var shown []struct {
		Driver, Scope string
		IPAM          struct{ Config []map[string]string }
		Containers    map[string]struct{ Name, IPv4Address, MacAddress string }
		Options       map[string]string
		Labels        map[string]string
	}
	ok(s.t, json.Unmarshal([]byte(s.dockerDo("network", "inspect", "web")), &shown))
	n, one := shown[0], shown[0].Containers[s.inspect("renamed", ".Id")]
	if n.Driver != "bridge" || n.Scope != "local" || n.Labels["a"] != "b" || n.Options["com.docker.network.bridge.name"] != "web0" || len(n.IPAM.Config) != 1 ||
		n.IPAM.Config[0]["Subnet"] != "10.70.0.0/24" || n.IPAM.Config[0]["Gateway"] != "10.70.0.254" || len(n.Containers) != 2 ||
		one.Name != "renamed" || one.IPv4Address != "10.70.0.7/24" || one.MacAddress != "02:42:0a:46:00:07" {
		s.t.Errorf("network inspect shows %+v", n)
	}
	if _, err := s.tryDocker("network", "rm", "web"); err == nil || !strings.Contains(err.Error(), "renamed") {
		s.t.Errorf("a network with containers is removed: %v", err)
	}
	s.dockerDo("rm", "--force", "renamed", "two")
	s.dockerDo("network", "rm", "web")
}

// builtinMoves connects containers to networks, and disconnects them, while they run.
func builtinMoves(s *site) {
	s.dockerDo("network", "create", "a")
	s.dockerDo("network", "create", "b")
	s.run("www", "--network", "a", "--publish", "8080:80")
	s.run("peer", "--network", "b")
	s.wantText("a container of another network", s.tries("peer", "ping", "-c", "1", "-W", "1", s.addressOf("www", "a")), "fails")
	s.dockerDo("network", "connect", "--alias", "web", "b", "www")
	s.ping("peer", "web")
	s.wantWeb(s.Neighbor, webAddress, "www")
	s.dockerDo("network", "disconnect", "a", "www")
	s.wantWeb(s.Neighbor, webAddress, "www") // through the other network
	s.ping("peer", "www")
	s.dockerDo("network", "disconnect", "b", "www")
	s.wantText("a container without networks", s.tries("peer", "ping", "-c", "1", "-W", "1", "www"), "fails")
	s.dockerDo("network", "connect", "b", "www")
	s.wantWeb(s.Neighbor, webAddress, "www")
	s.dockerDo("rm", "--force", "www", "peer")
	s.dockerDo("network", "rm", "a", "b")
}

// builtinInternal has a network without a way out.
func builtinInternal(s *site) {
	s.dockerDo("network", "create", "--internal", "inside")
	s.run("one", "--network", "inside")
	s.run("two", "--network", "inside")
	s.ping("one", "two")
	s.noPing("one", kerneltest.NeighborIPv4)
	s.dockerDo("rm", "--force", "one", "two")
	s.dockerDo("network", "rm", "inside")
}

// builtinMacvlan has a network on the host's link, with settings of a network of settings.
func builtinMacvlan(s *site) {
	s.dockerDo("network", "create", "--config-only", "--subnet", "192.0.2.0/24", "--gateway", kerneltest.NeighborIPv4, "--ip-range", "192.0.2.64/27", "-o", "parent="+kerneltest.LanLink, "settings")
	s.wantText("the driver of settings", s.dockerDo("network", "inspect", "--format", "{{.Driver}} {{.ConfigOnly}}", "settings"), "null true")
	s.dockerDo("network", "create", "-d", "macvlan", "--config-from", "settings", "lan")
	s.wantText("where the settings are from", s.dockerDo("network", "inspect", "--format", "{{.ConfigFrom.Network}} {{(index .IPAM.Config 0).Subnet}}", "lan"), "settings 192.0.2.0/24")
	s.run("one", "--network", "lan")
	s.run("two", "--network", "lan")
	s.ping("two", "one")
	s.wantWeb(s.Neighbor, s.addressOf("one", "lan")+":80", "one")
	if _, err := s.tryDocker("network", "rm", "settings"); err == nil {
		s.t.Error("settings that a network has are removed")
	}
	if _, err := s.tryDocker("run", "--rm", "--network", "settings", image, "/bin/busybox", "true"); err == nil {
		s.t.Error("a container is in a network of settings")
	}
	s.dockerDo("rm", "--force", "one", "two")
	s.dockerDo("network", "rm", "lan")
	s.dockerDo("network", "rm", "settings")
}

// builtinCompose does what docker compose does: containers are made, then connected to their other networks, then started.
func builtinCompose(s *site) {
	s.dockerDo("network", "create", "--label", "com.docker.compose.project=p", "p_front")
	s.dockerDo("network", "create", "--label", "com.docker.compose.project=p", "--internal", "p_back")
	for _, service := range []string{"web", "db"} {
		name, network := "p_"+service+"_1", map[string]string{"web": "p_front", "db": "p_back"}[service]
		arguments := []string{"create", "--name", name, "--stop-timeout", "0", "--network", network, "--network-alias", service}
		if service == "web" {
			arguments = append(arguments, "--publish", "8080:80")
		}
		s.dockerDo(append(arguments, image, "sh", "-c", "echo "+service+" >/index.html; exec httpd -f -p 80 -h /")...)
	}
	s.dockerDo("network", "connect", "--alias", "web", "p_back", "p_web_1")
	s.dockerDo("start", "p_db_1", "p_web_1")
	look := func() {
		s.t.Helper()
		s.wantWeb(s.Neighbor, webAddress, "web")
		s.ping("p_web_1", "db")
		s.ping("p_db_1", "web")
		s.ping("p_web_1", kerneltest.NeighborIPv4)
		s.noPing("p_db_1", kerneltest.NeighborIPv4)
	}
	look()
	s.dockerDo("restart", "p_web_1", "p_db_1")
	look()
	s.dockerDo("rm", "--force", "p_web_1", "p_db_1")
	s.dockerDo("network", "rm", "p_front", "p_back")
}

// builtinShared has containers in the namespace of the host, of another container, and without a network.
func builtinShared(s *site) {
	s.run("www")
	s.dockerDo("run", "--rm", "--network", "container:www", image, "wget", "-qO-", "http://127.0.0.1/")
	s.wantText("links of the host", s.dockerDo("run", "--rm", "--network", "host", image, "sh", "-c", "ip link show "+kerneltest.LanLink+" >/dev/null && echo there"), "there")
	if links := s.dockerDo("run", "--rm", "--network", "none", image, "ip", "link"); strings.Contains(links, "eth0") {
		s.t.Errorf("a container without a network has %s", links)
	}
	s.dockerDo("rm", "--force", "www")
	// Steps of a build have a network, too.
	ok(s.t, os.MkdirAll(s.folder+"/context", 0o700))
	ok(s.t, os.WriteFile(s.folder+"/context/Dockerfile", []byte("FROM "+image+"\nRUN ping -c 1 -W 3 "+kerneltest.NeighborIPv4+"\n"), 0o600))
	s.dockerDo("build", s.folder+"/context")
}

// builtinRefused asks for what cannot be.
func builtinRefused(s *site) {
	s.run("www", "--publish", "8080:80")
	for _, test := range []struct{ why, command string }{
		{"8080", "run --name again --publish 8080:80 " + image + " /bin/busybox true"},
		{"null", "network create --ipam-driver null x"},
		{"not a swarm manager", "network create -d overlay x"},
		{"overlap", "network create x --subnet 10.60.0.128/25"},
	} {
		_, err := s.tryDocker(strings.Fields(test.command)...)
		if err == nil || !strings.Contains(err.Error(), test.why) {
			s.t.Errorf("docker %s: %v; want an error with %q", test.command, err, test.why)
		}
	}
	s.dockerDo("rm", "--force", "www", "again")
}

// builtinLiveRestore ends the engine under running containers, in both ways.
func builtinLiveRestore(s *site) {
	s.dockerDo("network", "create", "web")
	s.run("www", "--network", "web", "--publish", "8080:80")
	s.run("peer", "--network", "web")
	s.run("old")
	look := func() {
		s.t.Helper()
		s.wantWeb(s.Neighbor, webAddress, "www")
		s.ping("old", kerneltest.NeighborIPv4)
		s.ping("peer", "www")
	}
	look()
	for i, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		s.end(&s.engine, signal)
		s.wantWeb(s.Neighbor, webAddress, "www") // while there is no engine
		s.startEngine(builtIn...)
		look()
		if _, err := s.tryDocker("run", "--rm", "--publish", "8080:80", image, "/bin/busybox", "true"); err == nil || !strings.Contains(err.Error(), "port is already allocated") {
			s.t.Errorf("another container gets the port of one that runs: %v", err)
		}
		late := fmt.Sprint("late", i)
		s.run(late, "--network", "web")
		s.ping(late, "www")
		s.ping("peer", late)
		s.dockerDo("rm", "--force", late)
	}
	s.dockerDo("rm", "--force", "www", "peer", "old")
	s.wantNoWeb(s.Neighbor, webAddress)
	s.dockerDo("network", "rm", "web")
}

// TestBuiltInSettings runs the engine with settings of the default network.
func TestBuiltInSettings(t *testing.T) {
	s := newBuiltHost(t)
	s.startEngine("--bip", "10.99.0.1/24", "--fixed-cidr", "10.99.0.128/25", "--default-gateway", "10.99.0.77", "--mtu", "1400", "--icc=false",
		"--ip", kerneltest.HostIPv4, "--userland-proxy=false")
	s.importImage()
	s.run("www", "--publish", "8080:80")
	s.run("other")
	s.wantText("the address", s.inspect("www", ".NetworkSettings.IPAddress"), "10.99.0.128")
	s.wantText("the port", s.dockerDo("port", "www", "80"), kerneltest.HostIPv4+":8080")
	s.noPing("other", "10.99.0.128")
	if routes := s.inside("www", "ip", "route"); !strings.Contains(routes, "default via 10.99.0.77") {
		t.Errorf("the container's routes are %s", routes)
	}
	if link := s.inside("www", "ip", "link", "show", "eth0"); !strings.Contains(link, "mtu 1400") {
		t.Errorf("the container's link is %s", link)
	}
}

// TestBuiltInAddressPools checks that docker0 and other networks take their subnets from --default-address-pool.
func TestBuiltInAddressPools(t *testing.T) {
	s := newBuiltHost(t)
	subnet := func(network string) string {
		return s.dockerDo("network", "inspect", "--format", "{{(index .IPAM.Config 0).Subnet}}", network)
	}
	s.startEngine()
	s.importImage()
	s.wantText("docker0 without pools", subnet("bridge"), "172.17.0.0/16")
	s.end(&s.engine, syscall.SIGTERM)
	// The first pool is the host's own subnet, and the second has two million subnets.
	s.startEngine("--default-address-pool", "base=192.0.2.0/24,size=24", "--default-address-pool", "base=10.0.0.0/8,size=29")
	s.wantText("docker0", subnet("bridge"), "10.0.0.0/29")
	s.dockerDo("network", "create", "second")
	s.wantText("the next network", subnet("second"), "10.0.0.8/29")
	s.run("www")
	s.ping("www", kerneltest.NeighborIPv4)
}

// beside returns the neighbouring host for another engine, which is not started yet.
func (s *site) beside(daemon string) *site {
	s.t.Helper()
	far := s.neighbor()
	far.docker, far.daemon, far.cgroup = s.docker, daemon, s.cgroup+"-far"
	far.begin()
	return far
}

// TestBuiltInStore has engines on two hosts with a store in common, and a network of both.
func TestBuiltInStore(t *testing.T) {
	s := newBuiltHost(t)
	far := s.beside(s.daemon)
	const store = kerneltest.HostIPv4 + ":2379"
	etcd := s.start("etcd", "etcd", "--data-dir", s.folder+"/etcd", "--listen-client-urls", "http://"+store, "--advertise-client-urls", "http://"+store,
		"--enable-v2") // the engine looks for its neighbours by the older interface
	t.Cleanup(func() { s.end(&etcd, syscall.SIGKILL) })
	s.await("etcd", func() error {
		_, err := get(s.Host, store+"/health")
		return err
	})
	for address, one := range map[string]*site{kerneltest.HostIPv4: s, kerneltest.NeighborIPv4: far} {
		one.startEngine("--cluster-store", "etcd://"+store, "--cluster-advertise", address+":2376")
		one.importImage()
	}
	s.dockerDo("network", "create", "-d", "overlay", "--subnet", "10.80.0.0/24", "all")
	far.await("the network", func() error { _, err := far.tryDocker("network", "inspect", "all"); return err })
	s.run("near", "--network", "all", "--network-alias", "here")
	far.run("far", "--network", "all")
	s.await("the name of the far container", func() error {
		_, err := s.tryDocker("exec", "near", "ping", "-c", "1", "-W", "1", "far")
		return err
	})
	far.ping("far", "here")
	s.wantText("what the far container says", s.inside("near", "wget", "-qO-", "http://far/"), "far")
	s.dockerDo("rm", "--force", "near")
	far.dockerDo("rm", "--force", "far")
	s.dockerDo("network", "rm", "all")
	far.await("the network to go", func() error {
		if _, err := far.tryDocker("network", "inspect", "all"); err == nil {
			return errors.New("it is there")
		}
		return nil
	})
}

// TestBuiltInKilled kills an engine that ends its containers when it starts again.
func TestBuiltInKilled(t *testing.T) {
	s := newBuiltHost(t)
	s.startEngine()
	s.importImage()
	s.dockerDo("network", "create", "web")
	s.run("www", "--publish", "8080:80")
	s.dockerDo("network", "connect", "web", "www")
	s.end(&s.engine, syscall.SIGKILL)
	s.startEngine()
	s.wantNoWeb(s.Neighbor, webAddress)
	s.dockerDo("start", "www")
	s.wantWeb(s.Neighbor, webAddress, "www")
	s.run("peer", "--network", "web")
	s.ping("peer", "www")
}
