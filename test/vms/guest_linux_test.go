package vms

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	_ "github.com/docker/libnetwork/stores/etcd"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

func TestProgramOnBridge(t *testing.T)  { testOnBridge(t, asProgram) }
func TestProgramOnOverlay(t *testing.T) { testOnOverlay(t, asProgram) }

func TestQEMUOnBridge(t *testing.T) {
	kerneltest.NeedLong(t)
	testOnBridge(t, inQEMU)
}

func TestQEMUOnOverlay(t *testing.T) {
	kerneltest.NeedLong(t)
	testOnOverlay(t, inQEMU)
}

func at(address netip.Addr, port uint16) string { return netip.AddrPortFrom(address, port).String() }

// testOnBridge runs two guests with the same address beside a container.
func testOnBridge(t *testing.T, run monitor) {
	s := newSite(t)
	shop := s.network(t, "shop", engine.WithIPv6())
	db := s.addServer(t, "db", engine.WithNetwork(shop, engine.WithService("store")))
	one := s.add(t, "one", engine.WithTap(), engine.WithNetwork(shop, engine.WithService("web")), engine.Publish("8090:90", "8090:90/udp"))
	two := s.add(t, "two", engine.WithTap(), engine.WithNetwork(shop, engine.WithEndpointLabel("role", "job")))

	first, second := s.start(t, run, one), s.start(t, run, two)
	first.await(t)
	second.await(t)
	settings := fixture.Must[engine.Guest](t)(one.Guest())
	if other := fixture.Must[engine.Guest](t)(two.Guest()); other.IPv4 != settings.IPv4 || other.IPv6 != settings.IPv6 || other.MAC != settings.MAC {
		t.Errorf("the guests differ: %+v and %+v", settings, other)
	}

	checkNames := func(t *testing.T) {
		db := fixture.Must[*engine.Container](t)(s.engine.Container("db"))
		for _, protocol := range []string{"tcp", "udp"} {
			for i, version := range []string{"4", "6"} {
				network, own, gateway := protocol+version, one.Addresses()[i], []netip.Addr{settings.Gateway4, settings.Gateway6}[i]
				first.wantAnswer(t, network, "db:90", "db", own)
				first.wantAnswer(t, network, "store:90", "db", own)
				first.wantAnswer(t, network, "two:90", "two", own)
				first.wantAnswer(t, network, "one:90", "one", gateway)
				first.wantAnswer(t, network, "web:90", "one", gateway)
				second.wantAnswer(t, network, "web:90", "one", two.Addresses()[i])
				wantAnswerIn(t, db, network, "one:90", "one", db.Addresses()[i])
				wantAnswerIn(t, db, network, "web:90", "one", db.Addresses()[i])
			}
		}
	}
	t.Run("names and VIPs", checkNames)

	t.Run("outside", func(t *testing.T) {
		first.wantAnswer(t, "tcp", "www.test:90", "remote", kerneltest.HostIPv4)
		for _, protocol := range []string{"tcp", "udp"} {
			fixture.WantAnswer(t, s.Neighbor, protocol, kerneltest.HostIPv4+":8090", "one "+kerneltest.NeighborIPv4)
		}
		fixture.OK(t, kerneltest.Ping(db.Namespace(), one.Addresses()[0]))
	})

	t.Run("offloads", func(t *testing.T) {
		bytesBefore, framesBefore := countFrames(t, one)
		wantEcho(t, db, "one")
		bytesAfter, framesAfter := countFrames(t, one)

		if size := (bytesAfter - bytesBefore) / (framesAfter - framesBefore); size <= settings.MTU {
			t.Errorf("the tap's frames have %d bytes on average, so segmentation is not offloaded", size)
		}
	})

	t.Run("policies", func(t *testing.T) { checkPolicies(t, s, shop, second, db) })

	// A new engine finds everything in place, and the guests keep running.
	s.engine.Close()
	s.open(t)
	wantNoDrift(t, s)
	t.Run("after a restart", checkNames)

	fixture.Run(t, one.Namespace(), "sh", "-ec", "nft delete table inet libnetwork-guest; ip address flush dev tap0; ip link set tap0 down; sysctl -w net.ipv4.ip_forward=0")
	fixture.Must[[]engine.Difference](t)(s.engine.Repair(t.Context(), engine.RepairOptions{}))
	first.await(t)
	t.Run("after a repair", checkNames)

	t.Run("open connections", func(t *testing.T) { checkOpenConnections(t, s, shop, second) })
}

func checkPolicies(t *testing.T, s *site, shop *engine.Network, job *guest, db *engine.Container) {
	ctx, own := t.Context(), job.container(t).Addresses()[0]

	fixture.OK(t, s.engine.CreatePolicy(ctx, shop, fixture.Must[engine.Policy](t)(engine.NewEgressPolicy("job", "role=job", "allowed.test:90"))))
	job.wantError(t, kerneltest.RemoteIPv4+":90", kerneltest.Limit, "refused")
	job.wantError(t, "other.test:90", kerneltest.Limit, "no such host")
	job.wantError(t, at(db.Addresses()[0], 90), silence, "")
	job.wantAnswer(t, "tcp", "allowed.test:90", "remote", kerneltest.HostIPv4)
	fixture.OK(t, s.engine.DeletePolicy(ctx, shop, "job"))

	closed := fixture.Must[engine.Policy](t)(engine.NewPolicy("closed", "role=job", []string{"role=admin"}))
	fixture.OK(t, s.engine.CreatePolicy(ctx, shop, closed))
	fixture.WantSilence(t, db.Namespace(), "tcp", at(own, 90))
	fixture.OK(t, s.engine.DeletePolicy(ctx, shop, "closed"))
	wantAnswerIn(t, db, "tcp", at(own, 90), job.name, db.Addresses()[0])
}

// wantEcho sends 4 MB to a guest, and checks that they come back.
func wantEcho(t *testing.T, from *engine.Container, name string) {
	t.Helper()
	sent := make([]byte, 4<<20)
	_, _ = rand.Read(sent)

	response, err := clientIn(from).Post("http://"+name+"/bulk", "", bytes.NewReader(sent))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close() //nolint:errcheck // only read
	if got, err := io.ReadAll(response.Body); !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes came back: %v", len(got), len(sent), err)
	}
}

// countFrames returns the bytes and frames that a container's tap has sent to its guest.
func countFrames(t *testing.T, c *engine.Container) (size, frames int) {
	const counters = "/sys/class/net/tap0/statistics/"
	out := fixture.Must[[]byte](t)(c.Command(t.Context(), "cat", counters+"tx_bytes", counters+"tx_packets").Output())
	fixture.Must[int](t)(fmt.Sscan(string(out), &size, &frames))
	return size, frames
}

// checkOpenConnections checks that a guest that only waits on a connection learns when that is no longer allowed, and when its
// backend has left the service.
func checkOpenConnections(t *testing.T, s *site, shop *engine.Network, job *guest) {
	ctx, c := t.Context(), job.container(t)
	peer := s.add(t, "peer", engine.WithNetwork(shop, engine.WithService("peers")))
	listener := fixture.Must[net.Listener](t)(peer.Listen(ctx, "tcp", ":91"))
	defer listener.Close() //nolint:errcheck // nothing is lost

	accepted := make(chan net.Conn, 1)
	open := func(network, address string) (server net.Conn, received io.Reader) {
		go func() {
			if conn, err := listener.Accept(); err == nil {
				accepted <- conn
				_, _ = conn.Write([]byte("!"))
			}
		}()

		answer := job.connect(t, network, address, kerneltest.Limit)
		t.Cleanup(func() { _ = answer.Close() })
		first := make([]byte, 1)
		if _, err := io.ReadFull(answer, first); err != nil || first[0] != '!' {
			rest, _ := io.ReadAll(answer)
			t.Fatalf("%s %s: got %s%s, %v", network, address, first, rest, err)
		}

		server = <-accepted
		t.Cleanup(func() { _ = server.Close() })
		return server, answer
	}
	wantReset := func(why string, received io.Reader) {
		if rest, err := io.ReadAll(received); !strings.Contains(string(rest), "connection reset") {
			t.Errorf("%s: the guest reads %q, %v; want a reset", why, rest, err)
		}
	}

	server, kept := open("tcp4", "peer:91")
	_, denied6 := open("tcp6", "peers:91")
	fixture.OK(t, c.SetEgress(ctx, at(peer.Addresses()[0], 91), "allowed.test:90"))
	wantReset("after SetEgress", denied6)

	fixture.Must[int](t)(server.Write([]byte("?")))
	if _, err := io.ReadFull(kept, make([]byte, 1)); err != nil {
		t.Errorf("an allowed connection has ended: %v", err)
	}
	job.wantAnswer(t, "tcp", "allowed.test:90", "remote", kerneltest.HostIPv4)
	job.wantError(t, "db:90", kerneltest.Limit, "no such host")

	fixture.OK(t, c.SetEgress(ctx))
	wantReset("after the second SetEgress", kept)

	fixture.OK(t, c.SetEgress(ctx, at(peer.Addresses()[0], 91)))
	vip := fixture.Must[engine.Resolution](t)(s.engine.Resolve(peer, "peers")).Addresses[0]
	_, balanced := open("tcp", at(vip, 91))
	fixture.OK(t, peer.Delete(ctx))
	wantReset("after the backend's end", balanced)
}

func wantNoDrift(t *testing.T, s *site) {
	t.Helper()
	if differences, err := s.engine.Repair(t.Context(), engine.RepairOptions{DryRun: true}); len(differences) > 0 || err != nil {
		t.Errorf("the kernel differs from the records: %v, %v", differences, err)
	}
}

// testOnOverlay connects a guest to a container on another host. The guest keeps an MTU of 1500, as a restored snapshot would.
func testOnOverlay(t *testing.T, run monitor) {
	kerneltest.RequireRoot(t)
	lan, etcd := kerneltest.NewLan(t), storeserver.Etcd(t, nil)
	join := func(host, address string) (*site, *engine.Network) {
		s := &site{config: newConfig(t, host)}
		s.config.Address = netip.MustParseAddr(address)
		s.config.Shared = fixture.Must[engine.Store](t)(engine.OpenStore("etcd", etcd.Address, engine.StoreOptions{}))
		s.open(t)
		return s, s.network(t, "shop", engine.WithDriver("overlay"), engine.WithOption("encrypted", "false"))
	}

	near, shop := join(lan.Host, kerneltest.HostIPv4)
	c := near.add(t, "vm", engine.WithTap(), engine.WithNetwork(shop, engine.WithService("web")))
	g := near.start(t, run, c).await(t)

	far, shop := join(lan.Neighbor, kerneltest.NeighborIPv4)
	db := far.addServer(t, "db", engine.WithNetwork(shop, engine.WithService("store")))

	fixture.Eventually(t, "the hosts learn of each other's services", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), silence)
		defer cancel()
		conn, err := db.DialContext(ctx, "tcp", "web:90")
		return err == nil && conn.Close() == nil && strings.HasPrefix(g.ask(t, "tcp", "store:90", silence), "db ")
	})
	g.wantAnswer(t, "tcp", "db:90", "db", c.Addresses()[0])
	wantAnswerIn(t, db, "tcp", "vm:90", "vm", db.Addresses()[0])
	wantEcho(t, db, "vm")

	kerneltest.Serve(t, lan.Remote, "remote", 90)
	fixture.Run(t, lan.Neighbor, "sysctl", "-w", "net.ipv4.ip_forward=1")
	g.wantAnswer(t, "tcp", net.JoinHostPort(kerneltest.RemoteIPv4, "90"), "remote", kerneltest.HostIPv4)

	mtu := fixture.Must[engine.Guest](t)(c.Guest()).MTU
	for _, link := range []string{c.Endpoints()[0].Interface, "tap0"} {
		if shown := fixture.Run(t, c.Namespace(), "ip", "link", "show", link); mtu >= 1500 || !strings.Contains(shown, fmt.Sprintf("mtu %d ", mtu)) {
			t.Errorf("the guest's MTU is %d, and the link is %s", mtu, shown)
		}
	}
	wantNoDrift(t, near)
}
