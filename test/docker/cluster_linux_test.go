package docker

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// clusterSite is a host whose Docker is on the overlay networks "app" and "two" of a daemon.
type clusterSite struct {
	*site
	// client is the namespace of a container of the daemon's own, on "app".
	client string
}

func newClusterSite(t *testing.T) *clusterSite {
	t.Helper()
	kerneltest.RequireRoot(t)
	path := program(t)
	s := &clusterSite{site: newHost(t)}
	s.dnet = path
	t.Setenv("DNET_HOST", "unix://"+s.folder+"/dnet.sock")
	s.startEngine()
	s.importImage()
	daemon := s.start("daemon", "env", "DOCKER_HOST=unix://"+s.folder+"/d.sock", s.dnet, "daemon", "--host", "unix://"+s.folder+"/dnet.sock",
		"--data-dir", s.folder+"/daemon", "--exec-root", s.folder+"/run", "--no-default-network", "--plugin", "cluster", "--dns", "172.17.0.1", "--cfg-file", "/dev/null")
	t.Cleanup(func() { s.end(&daemon, syscall.SIGTERM) })
	s.await("the daemon", func() error { _, err := s.tryDnet("info"); return err })
	s.dnetDo("cluster", "init")
	for _, name := range []string{"app", "two"} {
		s.dnetDo("network", "create", "--driver", "overlay", name)
		s.dockerDo("network", "create", "-d", "cluster", "--ipam-driver", "null", "-o", "network="+name, name)
	}
	s.dnetDo("container", "create", "client")
	s.dnetDo("network", "connect", "app", "client")
	s.client = s.field("client", "{{.Key}}")
	t.Cleanup(s.removeAll) // while the plugin answers
	return s
}

func TestDockerOnClusterNetworks(t *testing.T) {
	s := newClusterSite(t)
	s.run("db", "--network", "app", "--hostname", "primary", "--dns", "172.17.0.1", "--label", "role=db", "--label", "name=other", "--publish", "8080:80")
	s.await("the name", func() error { return s.says("db", "ps") })
	for _, name := range []string{"primary", s.dockerDo("inspect", "--format", "{{.Id}}", "db")[:12]} { // Docker 25 has moved them out of its aliases
		s.awaitName(s.client, name, s.addressOf("db", "app"))
	}
	s.whyKnowsDockersDNS()
	s.policies()
	s.services()
	s.followsMTU()
}

// whyKnowsDockersDNS asks why for a name that only dnet has. Before Docker 28, a container resolves it only with --dns.
func (s *clusterSite) whyKnowsDockersDNS() {
	s.run("plain", "--network", "app")
	s.await("the container", func() error { return s.says("plain", "ps") })
	for _, container := range []string{"db", "plain"} {
		s.await("why to agree with the lookup in "+container, func() error {
			_, err := s.tryDocker("exec", container, "ping", "-c", "1", "-W", "3", "client")
			if out, _ := s.tryDnet("why", container, "client:80"); strings.Contains(out, "its DNS server answers") != (err == nil) || (container == "db" && err != nil) {
				return errors.Join(err, errors.New(out))
			}
			return nil
		})
	}
	s.dockerDo("rm", "--force", "plain")
}

// followsMTU lowers the host's MTU under a running container.
func (s *clusterSite) followsMTU() {
	ok(s.t, kerneltest.Do(s.Host, exec.Command("ip", "link", "set", kerneltest.LanLink, "mtu", "1436").Run))
	s.await("the container's MTU", func() error {
		if links := s.inside("db", "ip", "link"); !strings.Contains(links, "mtu 1306 ") {
			return errors.New(links)
		}
		return nil
	})
	s.awaitWeb(s.client, s.addressOf("db", "app")+":80", "db")
	s.await("the kernel to match the records", func() error { _, err := s.tryDnet("repair", "--dry-run"); return err })
}

func (s *clusterSite) field(container, format string) string {
	s.t.Helper()
	return strings.TrimSpace(s.dnetDo("inspect", "--format", format, container))
}

func (s *clusterSite) says(text string, arguments ...string) error {
	out, _ := s.tryDnet(arguments...)
	if !strings.Contains(out, text) {
		return fmt.Errorf("dnet %s does not say %q:\n%s", arguments, text, out)
	}
	return nil
}

func (s *clusterSite) awaitWeb(namespace, address, name string) {
	s.t.Helper()
	s.await(name+" at "+address, func() error {
		if got, err := get(namespace, address); err != nil || got != name {
			return fmt.Errorf("got %q, %w", got, err)
		}
		return nil
	})
}

func connect(namespace, address string, limit time.Duration) (conn net.Conn, err error) {
	err = kerneltest.Do(namespace, func() error {
		conn, err = (&net.Dialer{Timeout: limit}).DialContext(context.Background(), "tcp", address)
		return err
	})
	return conn, err
}

// closed returns an error if a server answers.
func closed(namespace, address string) error {
	const limit = 300 * time.Millisecond
	conn, err := connect(namespace, address, limit)
	if err != nil {
		return nil //nolint:nilerr // which is what is wanted
	}
	defer conn.Close() //nolint:errcheck // only a probe
	_ = conn.SetDeadline(time.Now().Add(limit))
	_, _ = fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n")
	if line, _ := bufio.NewReader(conn).ReadString('\n'); line != "" {
		return fmt.Errorf("%s answers %q", address, line)
	}
	return nil
}

func (s *clusterSite) policies() {
	inside := s.addressOf("db", "app") + ":80"
	s.await("the labels", func() error { return s.says(`"role": "db"`, "inspect", "db") })
	s.await("the namespace", func() error { return s.says("/exec/netns/", "inspect", "--format", "{{.Key}}", "db") })
	ways := map[string]string{s.client: inside, s.Neighbor: kerneltest.HostIPv4 + ":8080", s.Host: "127.0.0.1:8080"}
	for namespace, address := range ways {
		s.awaitWeb(namespace, address, "db")
	}
	for _, selector := range []string{"role=db", "name=db"} {
		s.dnetDo("policy", "create", "shut.app", "--to", selector, "--from", "none")
		for namespace, address := range ways {
			ok(s.t, closed(namespace, address))
		}
		s.dnetDo("policy", "rm", "shut.app")
	}
	s.dnetDo("policy", "create", "lan.app", "--to", "role=db", "--from", kerneltest.NeighborIPv4)
	s.awaitWeb(s.Neighbor, ways[s.Neighbor], "db")
	ok(s.t, closed(s.client, inside))

	// The policy is there before this container, whose port Docker publishes on its own bridge.
	s.run("replica", "--network", "app", "--label", "role=db", "--publish", "8082:80")
	s.dockerDo("network", "connect", "bridge", "replica")
	s.awaitWeb(s.Neighbor, kerneltest.HostIPv4+":8082", "replica")
	s.await("the policy to follow the port", func() error { return s.says("docker-proxy does not get it", "why", "host", "127.0.0.1:8082") })
	ok(s.t, closed(s.Host, "127.0.0.1:8082"))
	ok(s.t, closed(s.Host, kerneltest.HostIPv4+":8082"))
	s.dockerDo("rm", "--force", "replica")
	s.dnetDo("policy", "rm", "lan.app")
}

func (s *clusterSite) services() {
	s.dnetDo("service", "create", "--check", "tcp:80", "shop.app")
	s.run("front", "--network", "app", "--label", "dnet.service=shop.app", "--label", "dnet.service.publish=8081:80",
		"--health-cmd", "test ! -e /ill", "--health-interval", "500ms", "--health-retries", "1")
	const published = kerneltest.HostIPv4 + ":8081"
	s.awaitWeb(s.Neighbor, published, "front")

	// A Docker client gets the VIP, and keeps it on a second network.
	vip, _, _ := strings.Cut(s.field("shop.app", "{{index .Addresses 0}}"), "/")
	s.dockerDo("network", "connect", "two", "db")
	s.await("the VIP", func() error {
		out, err := s.tryDocker("exec", "db", "wget", "-O", "-", "http://shop/")
		if err == nil && out != "front" {
			err = errors.New(out)
		}
		return err
	})
	if out, _ := s.tryDocker("exec", "db", "sh", "-c", "wget -O /dev/null http://shop/ 2>&1"); !strings.Contains(out, "("+vip+":80)") {
		s.t.Errorf("the name does not resolve to the VIP %s:\n%s", vip, out)
	}
	s.dockerDo("network", "disconnect", "two", "db")

	s.inside("front", "sh", "-c", ":>/ill")
	s.await("Docker's health check", func() error { return s.says("unhealthy", "service", "inspect", "shop.app") })
	s.await("the backend to be withheld", func() error { return errors.Join(closed(s.client, vip+":80"), closed(s.Neighbor, published)) })
	s.inside("front", "/bin/busybox", "rm", "/ill")
	s.awaitWeb(s.client, vip+":80", "front")

	var conn net.Conn
	s.await("a connection", func() (err error) { conn, err = connect(s.client, vip+":80", kerneltest.Limit); return err })
	s.dnetDo("service", "disable", "front")
	s.await("the connection to be counted", func() error { return s.says(`"connections": 1`, "service", "inspect", "shop.app") })
	ok(s.t, conn.Close())
	ok(s.t, s.says("front.app: drained", "service", "drain", "--for", "1m", "front"))

	s.await("the kernel to match the records", func() error { _, err := s.tryDnet("repair", "--dry-run"); return err })
	s.dockerDo("rename", "front", "shop")
	const clash = `Docker resolves "shop" itself`
	if s.dockerDo("version", "--format", "{{.Server.APIVersion}}") < "1.48" { // before Docker 28
		s.await("doctor to name the alias", func() error { return s.says(clash, "doctor") })
		return
	}
	s.await("the new name", func() error { return s.says(`"runtime_name": "shop"`, "sandbox", "ls", "--format", "json") })
	if out := s.inside("db", "busybox", "nslookup", "-type=a", "shop"); !slices.Contains(strings.Fields(out), vip) {
		s.t.Errorf("the container's name hides the VIP %s:\n%s", vip, out)
	}
	if s.says(clash, "doctor") == nil {
		s.t.Error("doctor reports a clash that does not exist")
	}
}
