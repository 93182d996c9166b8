package docker

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

const unsettledNote = `": when it starts or its networks change`

// stallStart makes the next dockerd hang after it has started its containers, but before it serves its API.
func (s *site) stallStart() (resume func()) {
	file, err := os.Open(s.folder + "/data/buildkit/containerdmeta.db")
	ok(s.t, err)
	ok(s.t, syscall.Flock(int(file.Fd()), syscall.LOCK_EX))
	return sync.OnceFunc(func() { ok(s.t, file.Close()) })
}

// knock keeps connecting from the neighbor until ctx is done, and fails the test if a server answers.
func (s *site) knock(ctx context.Context, address string) {
	const interval, patience = 20 * time.Millisecond, 1500 * time.Millisecond // long enough for a retransmission
	var group sync.WaitGroup
	defer group.Wait()
	fail := sync.OnceFunc(func() { s.t.Errorf("%s answers a client that no policy allows", address) })
	for tick := time.Tick(interval); ctx.Err() == nil; <-tick {
		group.Go(func() {
			conn, err := connect(s.Neighbor, address, patience)
			if err != nil {
				return
			}
			defer conn.Close() //nolint:errcheck // only a probe
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			_, _ = fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n")
			if reply, _ := io.ReadAll(conn); len(reply) > 0 {
				fail()
			}
		})
	}
}

// Policies must filter both ways to a port during a boot: DNAT, for IPv4 clients, and docker-proxy, for IPv6 clients. The
// policy allows the proxy's own address.
func TestPoliciesCoverPortsDuringBoot(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newFirewallSite(t)
	s.startDaemon("--no-default-network", "--plugin", "cluster")
	s.startEngine()
	s.publish()
	s.dockerDo("rm", "--force", "www")
	s.dockerDo("network", "create", "own")
	for name, port := range map[string]string{"alone": "9001:80", "both": "9000:80"} {
		s.dockerDo("run", "--detach", "--name", name, "--stop-timeout", "0", "--restart", "always", "--network", "shop", "--publish", port,
			"--volume", s.folder+"/up:/up", image, "sh", "-c", "echo $0 >/index.html; httpd -p 80 -h /; echo >/up/$0; exec sleep 600", name)
	}
	s.dockerDo("network", "connect", "own", "both")
	s.run("free", "--restart", "always", "--network", "own", "--publish", "9002:80")
	s.run("chosen", "--network", "shop", "--publish", "80")
	s.dnetDo("policy", "create", "bridges.shop", "--from", "172.16.0.0/12")
	s.end(&s.engine, syscall.SIGTERM)
	ok(t, os.RemoveAll(s.folder+"/up"))

	resume := s.stallStart()
	defer resume()
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	defer group.Wait()
	defer cancel()
	hosts := []string{kerneltest.HostIPv4, kerneltest.HostIPv6}
	for _, host := range hosts {
		for _, port := range []string{"9000", "9001"} {
			group.Go(func() { s.knock(ctx, net.JoinHostPort(host, port)) })
		}
	}
	s.engine = s.start("dockerd", s.daemon, s.engineFlags("unix://"+s.folder+"/d.sock")...)
	s.await("the server", func() error { _, err := os.Stat(s.folder + "/up/both"); return err })
	s.awaitWeb(s.Host, "127.0.0.1:9001", "alone") // which counts as the bridge's address
	for _, host := range hosts {
		s.awaitWeb(s.Neighbor, net.JoinHostPort(host, "9002"), "free")
	}
	time.AfterFunc(2*time.Second, cancel)
	group.Wait()
	resume()
	s.dockerDo("start", "chosen")
	s.await("doctor's note", func() error { return s.says("chosen"+unsettledNote, "doctor") })

	s.dnetDo("policy", "rm", "bridges.shop")
	for _, host := range hosts {
		s.awaitWeb(s.Neighbor, net.JoinHostPort(host, "9001"), "alone")
		s.awaitWeb(s.Neighbor, net.JoinHostPort(host, "9000"), "both")
	}
}

// Docker moves a container's ports to the network that has its default route, without telling any plugin first. Policies
// must still apply during the move.
func TestPoliciesCoverPortsThatMove(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newFirewallSite(t)
	s.startDaemon("--no-default-network", "--plugin", "cluster")
	s.startEngine()
	s.publish()
	s.dockerDo("network", "create", "second")
	s.dockerDo("network", "create", "--ipv6", "--subnet", "fd00:77::/64", "first")
	s.dnetDo("network", "create", "--driver", "overlay", "--subnet", "10.70.0.0/24", "--opt", "one_interface=true", "single")
	s.dockerDo("network", "create", "-d", "cluster", "--ipam-driver", "null", "-o", "network=single", "single")
	others := []string{"second", "first"}
	s.movePorts("shop", "shop", others) // beside only6, Docker would take its gateway away, and with it the IPv4 ports
	version := s.dockerDo("version", "--format", "{{.Server.APIVersion}}")
	if version >= "1.48" { // Docker 28 can give each family its own network
		s.dockerDo("network", "create", "--ipv4=false", "--ipv6", "--subnet", "fd00:78::/64", "only6")
		id := s.dockerDo("network", "create", "-d", "cluster", "--ipv4=false", "--ipv6", "--subnet", "fd00:79::/64", "six")
		others = append(others, "only6")
		s.movePorts("six", "docker-"+id[:12], others)
	}
	if version >= "1.52" { // Docker 29 does not ask a plugin for its IPv6 ports, and so refuses to connect only6
		others = others[:2]
	}
	s.movePorts("single", "single", others) // where dnet publishes them at first
}

// movePorts connects a container to the other networks and disconnects it, first in turn and then at random. Docker moves
// the default route and the published ports to the network whose name sorts first, so the others' names must sort first.
func (s *firewallSite) movePorts(network, inDnet string, others []string) {
	hasIPv4, oneFamily, hosts := network != "six", "[::]", []string{kerneltest.HostIPv6}
	if hasIPv4 {
		oneFamily, hosts = "0.0.0.0", append(hosts, kerneltest.HostIPv4)
	}
	s.run("db", "--network", network, "--publish", "9000:80", "--publish", oneFamily+":9001:80")
	defer s.dockerDo("rm", "--force", "db")
	s.awaitWeb(s.Neighbor, net.JoinHostPort(kerneltest.HostIPv6, "9000"), "db")
	s.dnetDo("policy", "create", "bridges."+inDnet, "--from", "172.16.0.0/12", "--from", "10.70.0.1", "--from", "fd00:70::/28")
	s.await("the policy", func() error { return closed(s.Neighbor, net.JoinHostPort(kerneltest.HostIPv6, "9000")) })
	if !hasIPv4 { // Docker will open the IPv4 port without notice
		s.await("doctor's note", func() error { return s.says(unsettledNote, "doctor") })
	}

	ctx, cancel := context.WithCancel(s.t.Context())
	var group sync.WaitGroup
	defer group.Wait()
	defer cancel()
	for _, host := range hosts {
		for _, port := range []string{"9000", "9001"} {
			group.Go(func() { s.knock(ctx, net.JoinHostPort(host, port)) })
		}
	}
	connected, random := make(map[string]bool), rand.New(rand.NewPCG(kerneltest.Seed(s.t), 0))
	toggle := func(other string) {
		verb := map[bool]string{false: "connect", true: "disconnect"}[connected[other]]
		s.t.Logf("on %s: %s %s", network, verb, other)
		s.dockerDo("network", verb, other, "db")
		connected[other] = !connected[other]
		if hasIPv4 {
			s.awaitWeb(s.Host, "127.0.0.1:9000", "db")
		}
		s.await("the policy", func() error { return closed(s.Neighbor, kerneltest.HostIPv4+":9000") })
	}
	for _, other := range others {
		toggle(other)
		toggle(other)
	}
	for i := 0; i < 8 || !connected["second"]; i++ {
		toggle(others[random.IntN(len(others))])
	}
	cancel()
	group.Wait()
	if s.says(unsettledNote, "doctor") == nil {
		s.t.Error("doctor reports a fixed host port")
	}
	s.dnetDo("policy", "create", "neighbor."+inDnet, "--from", kerneltest.NeighborIPv4+"/32")
	s.awaitWeb(s.Neighbor, kerneltest.HostIPv4+":9000", "db")
}
