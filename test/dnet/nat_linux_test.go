package dnet

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// Hosts whose UDP is blocked use a relay until it is not. Stopped daemons, a key rotation and the loss of a relay cut nothing for long.
func TestRelay(t *testing.T) {
	beside(t, 3)
	sites := newSites(t, cloudSite, closedSite, randomSite)
	hub, closed, home := sites[0], sites[1], sites[2]
	if said := join(sites); !strings.Contains(said[0], "on no interface") || !strings.Contains(said[1], "use a relay") {
		t.Errorf("init and join say:\n%s", strings.Join(said, "\n"))
	}
	home.fetches(closed, "c2")
	closed.says("direct UDP gets no answer", "doctor")
	conn := home.echoes(closed)
	hub.refuse("behind NAT", "network", "create", "--driver", "overlay", "--encrypt=false", "clear")

	hub.dnet("cluster", "rotate")
	exchange(t, conn, 1<<10)
	for _, s := range sites {
		s.stop(syscall.SIGKILL)
	}
	exchange(t, conn, 1<<10)
	home.start()
	closed.start()
	home.hasPath(closed, httpapi.PathRelayed) // without quorum
	exchange(t, conn, 1<<10)
	hub.start()

	run(t, closed.host, "nft", "delete table inet udp-off")
	home.hasPath(closed, httpapi.PathDirect)
	closed.hasPath(hub, httpapi.PathDirect)
	exchange(t, conn, 1<<10)

	home.changePublicAddress()
	closed.fetches(home, "c3")
	exchange(t, conn, 1<<10)
	home.awaitCreate("later")
}

// changePublicAddress also makes the router forget its mappings.
func (s *site) changePublicAddress() {
	run(s.t, s.router, "sh", "-ec", fmt.Sprintf("ip address flush dev wan; ip address add 192.0.2.%d/24 dev wan", 100+s.number))
}

// A host with IPv6 only reaches etcd through the host that it joined. An unencrypted network from before is refused behind NAT.
func TestDetour(t *testing.T) {
	beside(t, 3)
	sites := newSites(t, publicSite, ipv6Site, homeSite)
	hub, six, home := sites[0], sites[1], sites[2]
	line := joinLine(t, hub.dnet("cluster", "init"))
	hub.dnet("network", "create", "--driver", "overlay", "--encrypt=false", "--internal", "clear")
	six.dnet("cluster", "join", "2001:db8::1", line[3])
	home.refuse("without --address", append(line[:4:4], "--address", "eth0")...)
	home.refuse("an interface of this host", append(line[:4:4], "--address", "eth9.invalid")...)
	home.dnet(line...)
	home.dnet("container", "create", "c3")
	home.refuse("behind NAT", "network", "connect", "clear", "c3")
	hub.connect("clear", "c1")
	six.says("c1", "network", "inspect", "clear")
	six.dnet("container", "create", "other")
	six.refuse("another IP family", "network", "connect", "clear", "other")
	six.dnet("network", "create", "--driver", "overlay", "app")
	six.connect("app", "c2", "--service", "web", "--publish-service", "8080:80")
	kerneltest.Serve(t, six.namespace(), "c2", 80)
	hub.answeredBy(hub.host, "192.0.2.1:8080", "c2") // from a host without an IPv4 route
	home.has("app")
	home.dnet("network", "connect", "app", "c3")
	home.fetches(six, "c2")
	home.hasPath(six, httpapi.PathRelayed)
	exchange(t, home.echoes(six), 1<<20)
	hub.says("rack1=true rack2=false rack3=false", "cluster", "ls", "--format", "{{.Name}}={{.Store}}")

	hub.dnet("cluster", "rm", "--force", "rack3")
	home.awaitLog(`host=rack2 endpoint="" relay=""`, func() {}) // the relay no longer serves it
}

// A laptop boots at another private address, and takes part again once a peer has found its old tunnel silent.
func TestBootBehindOtherNAT(t *testing.T) {
	beside(t, 2)
	sites := newSites(t, publicSite, homeSite)
	hub, laptop := sites[0], sites[1]
	join(sites)
	hub.fetches(laptop, "c2")
	laptop.stop(syscall.SIGKILL)
	run(t, laptop.host, "sh", "-ec", `rm `+laptop.folder+`/run/cluster-boot; ip link delete $(ip -o link | grep -o 'wg-[0-9a-f]*' | head -1)
		ip address flush dev eth0; ip address add 192.168.1.77/24 dev eth0; ip route add default via 192.168.1.1`)
	laptop.changePublicAddress()
	laptop.start()
	laptop.awaitLog("this host is not a clone", func() {})
	hub.fetches(laptop, "c2")
}
