package dnet

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// siteKind says what is between a host and the Internet, which the segment of newHosts plays.
type siteKind string

const (
	publicSite  siteKind = "public"
	cloudSite   siteKind = "1:1 NAT"
	homeSite    siteKind = "home NAT"
	randomSite  siteKind = "random ports"
	blockedSite siteKind = "UDP blocked"
	ipv6Site    siteKind = "IPv6 only"
	// closedSite is public, and drops UDP.
	closedSite siteKind = "firewall"
)

// site is a host that is rackN, with a container cN.
type site struct {
	*machine
	kind   siteKind
	number int
	// router is the namespace of its NAT, if it has one.
	router string
	joined time.Time
}

func (s *site) name() string      { return fmt.Sprint("rack", s.number) }
func (s *site) container() string { return fmt.Sprint("c", s.number) }
func (s *site) public() string    { return fmt.Sprint("192.0.2.", s.number) }
func (s *site) namespace() string { return s.dnet("sandbox", "key", s.container()) }

// meshTo returns the address at which the site's own host publishes another's service.
func (s *site) meshTo(other *site) string {
	if s.kind == ipv6Site {
		return fmt.Sprintf("[2001:db8::%d]:%d", s.number, 8000+other.number)
	}
	return fmt.Sprint("127.0.0.1:", 8000+other.number)
}

// newSites returns hosts that are in no cluster yet. All behind NAT have the same private address.
func newSites(t testing.TB, kinds ...siteKind) (out []*site) {
	t.Helper()
	for i, m := range newHosts(t, len(kinds)) {
		s := &site{machine: m, kind: kinds[i], number: i + 1}
		switch out = append(out, s); s.kind {
		case publicSite:
		case closedSite:
			s.dropUDP(m.host, "input")
		case ipv6Site:
			run(t, m.host, "sh", "-ec", "ip -4 address flush dev eth0; ip -6 route add default via 2001:db8::fe")
		default:
			s.addRouter()
		}
	}
	return out
}

func (s *site) addRouter() {
	s.router = kerneltest.NewNamespace(s.t)
	run(s.t, s.host, "ip", "link", "set", "eth0", "netns", s.router)
	run(s.t, s.router, "sh", "-ec", fmt.Sprintf(`ip link set eth0 name wan up; ip address add %s/24 dev wan; sysctl -qw net.ipv4.ip_forward=1
		ip link add lan up type veth peer name eth0 netns %s; ip address add 192.168.1.1/24 dev lan`, s.public(), s.host))
	run(s.t, s.host, "sh", "-ec", "ip link set eth0 up; ip address add 192.168.1.10/24 dev eth0; ip route add default via 192.168.1.1")
	in, out := "", "masquerade"
	switch s.kind {
	case cloudSite:
		in = "iifname wan dnat to 192.168.1.10;"
	case randomSite:
		out = "masquerade fully-random"
	case blockedSite:
		s.dropUDP(s.router, "forward")
	}
	run(s.t, s.router, "nft", fmt.Sprintf(`table ip router {
		chain in { type nat hook prerouting priority dstnat; %s }
		chain out { type nat hook postrouting priority srcnat; oifname wan %s; }
		chain own { type filter hook input priority filter; iifname wan drop; }
	}`, in, out))
}

func (s *site) dropUDP(namespace, hook string) {
	run(s.t, namespace, "nft", "table inet udp-off { chain drops { type filter hook "+hook+` priority filter; iifname { eth0, wan, lan } meta l4proto udp drop; }; }`)
}

// join makes the first site a cluster with the network app, and gives each site a container that serves its name. It returns what
// each join has printed.
func join(sites []*site) (said []string) {
	var line []string
	for _, s := range sites {
		var flags []string
		if s.kind == cloudSite {
			flags = []string{"--address", s.public()}
		}
		if line == nil {
			said = append(said, s.dnet(append([]string{"cluster", "init"}, flags...)...))
			line = joinLine(s.t, said[0])
			dualStack := slices.ContainsFunc(sites, func(s *site) bool { return s.kind == ipv6Site }) // for the mesh at its address
			s.dnet("network", "create", "--driver", "overlay", fmt.Sprint("--ipv6=", dualStack), "app")
		} else if s.kind == ipv6Site {
			said = append(said, s.dnet("cluster", "join", "2001:db8::1", line[3]))
		} else {
			said = append(said, s.dnet(append(line[:4:4], flags...)...))
		}
		s.joined = time.Now()
		s.connect("app", s.container(), "--label", "site="+s.container(), "--service", "on-"+s.container(), "--publish-service", fmt.Sprintf("%d:80", 8000+s.number))
		kerneltest.Serve(s.t, s.namespace(), s.container(), 80)
	}
	return said
}

// fetches waits until the site's container gets another's answer at a name.
func (s *site) fetches(other *site, name string) {
	s.t.Helper()
	s.await(fmt.Sprintf("%s from %s (%s to %s)", name, s.container(), s.kind, other.kind), func() error {
		out, err := s.try("exec", s.container(), "--", "curl", "--silent", "--show-error", "--max-time", "3", "telnet://"+name+":80")
		if err != nil || !strings.Contains(out, other.container()) {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}, s.daemon.log)
}

// hasPath waits until cluster ls shows it.
func (s *site) hasPath(other *site, path string) {
	s.t.Helper()
	s.says(other.name()+"="+path, "cluster", "ls", "--format", "{{.Name}}={{.Path}}")
}

// echoes returns a connection from the site's container to another's, which sends everything back.
func (s *site) echoes(other *site) (conn net.Conn) {
	s.t.Helper()
	var listener net.Listener
	err := kerneltest.Do(other.namespace(), func() (err error) {
		listener, err = new(net.ListenConfig).Listen(context.Background(), "tcp", other.address("app", other.container())+":0")
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = listener.Close() })
	go func() {
		if there, err := listener.Accept(); err == nil {
			_, _ = io.Copy(there, there)
			_ = there.Close()
		}
	}()
	err = kerneltest.Do(s.namespace(), func() (err error) {
		conn, err = (&net.Dialer{Timeout: kerneltest.Limit}).DialContext(context.Background(), "tcp", listener.Addr().String())
		return err
	})
	if err != nil {
		s.t.Fatalf("%s to %s: %v", s.kind, other.kind, err)
	}
	s.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// exchange sends about so many bytes of the secret both ways.
func exchange(t testing.TB, conn net.Conn, size int) {
	t.Helper()
	sent := bytes.Repeat([]byte(secret), 1+size/len(secret))
	_ = conn.SetDeadline(time.Now().Add(2 * kerneltest.Limit))
	go func() { _, _ = conn.Write(sent) }()
	got := make([]byte, len(sent))
	if n, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, sent) {
		t.Fatalf("%d of %d bytes came back from %s: %v", n, len(sent), conn.RemoteAddr(), err)
	}
}
