package engine_test

import (
	"errors"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/fastpath"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

const lowestLimit = 100

// newLimitedLab has br_netfilter, with which conntrack sees the connections between neighbours.
func newLimitedLab(t *testing.T) *fastLab {
	l := newFastLab(t)
	l.host("sysctl net.bridge.bridge-nf-call-iptables=1 net.bridge.bridge-nf-call-ip6tables=1")
	l.config.ConntrackLimit = lowestLimit
	l.restart(false)
	return l
}

func (l *fastLab) limitDrops() (packets uint64) {
	for _, d := range fixture.Must[netstate.ConnectionLimit](l.T)(l.ConnectionLimit(l.T.Context())).Drops {
		packets += d.Packets
	}
	return packets
}

// Conntrack never sees a connection on the fast path end, whether it is closed or refused.
func TestClosedConnectionsOnTheFastPathDoNotCount(t *testing.T) {
	l := newLimitedLab(t)
	fixture.Must[*engine.Endpoint](t)(l.CreateEndpoint(t.Context(), engine.Endpoint{Name: "web", NetworkID: l.network.ID, Balanced: true}))
	backend := fixture.Must[*engine.Container](t)(l.AddContainer(t.Context(), "web1", engine.WithNetwork(l.network, engine.WithService("web"))))
	kerneltest.Serve(t, backend.Namespace(), "web1", 80)
	fixture.OK(t, l.WaitIdle(t.Context()))
	client := l.all["a"]
	vip := fixture.Must[engine.Resolution](t)(l.Resolve(client.Sandbox().ID, "web")).Addresses[0]
	for _, address := range append(backend.Addresses(), vip) {
		for i := range 2 * lowestLimit {
			_, open := kerneltest.Ask(client.Namespace(), "tcp", netip.AddrPortFrom(address, 80).String(), kerneltest.Limit)
			_, closed := kerneltest.Ask(client.Namespace(), "tcp", netip.AddrPortFrom(address, 9).String(), kerneltest.Limit)
			if open != nil || !errors.Is(closed, syscall.ECONNREFUSED) {
				t.Fatalf("connection %d to %s: %v; to a closed port: %v", i, address, open, closed)
			}
		}
	}
	tracked := fixture.Must[map[netip.Addr]int](t)(l.Tracked(t.Context(), 0))[client.Addresses()[0]]
	if drops := l.limitDrops(); drops > 0 || tracked > lowestLimit/10 {
		t.Errorf("the limit has dropped %d packets, and %d connections are reported", drops, tracked)
	}
	kerneltest.Await(l, "the entries have left the conntrack table", func() bool { return !strings.Contains(l.host("conntrack --dump --proto tcp"), "dport=80 ") })
}

func TestDatagramsLeaveRoomForTCP(t *testing.T) {
	l := newLimitedLab(t)
	l.restart(true)
	client, server := l.all["a"], l.all["b"]
	fixture.OK(t, kerneltest.Do(client.Namespace(), func() error {
		conn, err := net.ListenUDP("udp4", nil)
		for port := uint16(1000); err == nil && port < 1000+3*lowestLimit; port++ {
			_, err = conn.WriteToUDPAddrPort(nil, netip.AddrPortFrom(server.Addresses()[0], port))
		}
		return errors.Join(err, conn.Close())
	}))
	before := l.limitDrops()
	if before == 0 {
		t.Fatal("the datagrams have not reached the limit")
	}
	kerneltest.Serve(t, server.Namespace(), "b", 7000)
	fixture.OK(t, kerneltest.Do(client.Namespace(), func() error {
		for range lowestLimit / 10 {
			conn, err := net.DialTimeout("tcp", netip.AddrPortFrom(server.Addresses()[0], 7000).String(), kerneltest.Limit)
			if err != nil {
				return err
			}
			t.Cleanup(func() { _ = conn.Close() })
		}
		return nil
	}))
	if drops := l.limitDrops() - before; drops > 0 {
		t.Errorf("the limit has dropped %d TCP segments", drops)
	}
}

// An earlier release's programs have another name. They are replaced without taking any port off the fast path.
func TestFastPathOfAnEarlierReleaseIsUpgraded(t *testing.T) {
	l := newFastLab(t)
	tcp, _ := l.connect(7000)
	block := fixture.Must[int](t)(strconv.Atoi(regexp.MustCompile(`ingress_block (\d+)`).FindStringSubmatch(l.host("tc qdisc"))[1]))
	filter := func() string { return l.host("tc filter show block %d", block) }
	l.Close()
	fixture.OK(t, kerneltest.Do(l.config.HostNamespace, func() error {
		conn, err := rtnl.Dial()
		if err != nil {
			return err
		}
		other := fixture.Must[*fastpath.Table](t)(fastpath.New())
		defer other.Close()
		program := fixture.Must[fastpath.Program](t)(other.Forwarder(nil))
		ingress, egress, earlier := uint32(block), uint32(block-1), fastpath.Versions()[1]
		own := fixture.Must[*fastpath.Table](t)(fastpath.Open(fixture.Must[uint32](t)(conn.Program(t.Context(), egress, fastpath.Version))))
		defer own.Close()
		return errors.Join(conn.Execute(t.Context(), rtnl.SetProgram(ingress, program.FD, earlier), rtnl.SetProgram(egress, own.Learner().FD, earlier)), conn.Close())
	}))
	l.config.Transient = true // it repairs nothing, like the CNI plugin
	l.Engine = fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), l.config))
	if found := l.differences(true); strings.Contains(found, "fast path") || !strings.Contains(filter(), fastpath.Version) {
		t.Errorf("a repair finds %s, and the filter is\n%s", found, filter())
	}
	l.wantPath("after the upgrade", true, tcp...)
}
