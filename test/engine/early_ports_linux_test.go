package engine

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

const unsettledNote = `": if its networks change`

// stallStart makes the next dockerd stall when it has started its containers, and before it serves its API.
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

// Docker chooses the host ports. IPv4 clients come through DNAT, and IPv6 clients through docker-proxy, whose address is allowed.
func TestPoliciesCoverPortsDuringBoot(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newFirewallSite(t)
	s.startDaemon("--no-default-network", "--plugin", "cluster")
	s.startEngine()
	s.publish()
	s.dockerDo("rm", "--force", "www")
	s.dockerDo("network", "create", "own")
	for name, port := range map[string]string{"alone": "80", "both": "9000-9001:80"} {
		s.dockerDo("run", "--detach", "--name", name, "--stop-timeout", "0", "--restart", "always", "--network", "shop", "--publish", port,
			"--volume", s.folder+"/up:/up", image, "sh", "-c", "echo $0 >/index.html; httpd -p 80 -h /; echo >/up/$0; exec sleep 600", name)
	}
	s.dockerDo("network", "connect", "own", "both")
	s.run("free", "--restart", "always", "--network", "own", "--publish", "9002-9003:80")
	portOf := func(name string) string {
		_, port, _ := strings.Cut(strings.Fields(s.dockerDo("port", name, "80"))[0], ":")
		return port
	}
	first := portOf("alone") // a new dockerd begins with the same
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
		for _, port := range []string{first, "9000", "9001"} {
			group.Go(func() { s.knock(ctx, net.JoinHostPort(host, port)) })
		}
	}
	s.engine = s.start("dockerd", s.daemon, s.engineFlags("unix://"+s.folder+"/d.sock")...)
	s.await("the server", func() error { _, err := os.Stat(s.folder + "/up/both"); return err })
	s.awaitWeb(s.Host, "127.0.0.1:"+first, "alone") // which counts as the bridge's address
	for _, host := range hosts {
		s.awaitWeb(s.Neighbor, net.JoinHostPort(host, "9002"), "free")
	}
	time.AfterFunc(2*time.Second, cancel)
	group.Wait()
	resume()
	for _, name := range []string{"alone", "both"} {
		s.await("doctor's note", func() error { return s.says(name+unsettledNote, "doctor") })
	}

	s.dnetDo("policy", "rm", "bridges.shop")
	for _, host := range hosts {
		s.awaitWeb(s.Neighbor, net.JoinHostPort(host, first), "alone")
		s.awaitWeb(s.Neighbor, net.JoinHostPort(host, portOf("both")), "both")
	}
}

// Docker moves a container's ports to the network that has its default route, and tells no plugin before.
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
	s.movePorts("shop")
	s.movePorts("single") // where dnet publishes them at first
}

// movePorts needs a network whose name sorts after "second", or the default route would stay there.
func (s *firewallSite) movePorts(network string) {
	s.run("db", "--network", network, "--publish", "9000:80")
	defer s.dockerDo("rm", "--force", "db")
	s.awaitWeb(s.Neighbor, kerneltest.HostIPv4+":9000", "db")
	s.dnetDo("policy", "create", "bridges."+network, "--from", "172.16.0.0/12", "--from", "10.70.0.1")
	s.await("the policy", func() error { return closed(s.Neighbor, net.JoinHostPort(kerneltest.HostIPv6, "9000")) })

	ctx, cancel := context.WithCancel(s.t.Context())
	var group sync.WaitGroup
	defer group.Wait()
	defer cancel()
	for _, host := range []string{kerneltest.HostIPv4, kerneltest.HostIPv6} {
		group.Go(func() { s.knock(ctx, net.JoinHostPort(host, "9000")) })
	}
	for _, move := range [][2]string{{"connect", "second"}, {"connect", "first"}, {"disconnect", "first"}, {"disconnect", "second"}, {"connect", "second"}} {
		s.dockerDo("network", move[0], move[1], "db")
		s.awaitWeb(s.Host, "127.0.0.1:9000", "db")
	}
	cancel()
	group.Wait()
	if s.says(unsettledNote, "doctor") == nil {
		s.t.Error("doctor reports a fixed host port")
	}
	s.dnetDo("policy", "create", "neighbor."+network, "--from", kerneltest.NeighborIPv4+"/32")
	s.awaitWeb(s.Neighbor, kerneltest.HostIPv4+":9000", "db")
}
