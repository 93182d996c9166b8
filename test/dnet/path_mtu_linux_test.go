package dnet

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// A wire that drops long packets without an ICMP error is measured, and running containers follow.
func TestPathMTUBlackHole(t *testing.T) {
	beside(t, 2)
	sites := newSites(t, publicSite, publicSite)
	one, two := sites[0], sites[1]
	run(t, two.host, "nft", `table netdev wire { chain in { type filter hook ingress device eth0 priority 0; meta length > 1492 drop; }; }`)
	run(t, one.host, "ip", "link", "set", "eth0", "gso_max_segs", "1") // a veth would carry a batch as one long packet
	join(sites)
	one.says("rack2=1492", "cluster", "ls", "--format", "{{.Name}}={{.PathMTU}}")
	for _, s := range sites {
		s.says("1354", "endpoint", "inspect", "--format", "{{.MTU}}", s.container()+".app")
		s.says("mtu 1354 ", "exec", s.container(), "--", "ip", "-o", "link")
	}
	one.fetches(two, two.container())
	exchange(t, one.echoes(two), 1<<20)
	for _, s := range sites {
		if log := s.daemon.log.String(); strings.Contains(log, "another program changed") {
			t.Errorf("%s blames another program:\n%s", s.name(), log)
		}
	}
}

// A host behind a wire that drops long packets without an ICMP error joins, becomes an etcd member, and reaches a relayed host.
// Dialers set the MSS, and so do all listeners but etcd's for clients.
func TestClusterOnNarrowPath(t *testing.T) {
	kerneltest.NeedLong(t)
	beside(t, 4)
	sites := newSites(t, publicSite, publicSite, publicSite, blockedSite)
	narrow, relayed := sites[2], sites[3]
	for _, s := range sites {
		run(t, s.host, "ip", "link", "set", "eth0", "gso_max_segs", "1")
		run(t, s.segment, "ip", "link", "set", fmt.Sprint("port", s.number), "gso_max_segs", "1")
	}
	run(t, narrow.segment, "sh", "-ec", "ip link set port3 mtu 1280; ip link set port4 mtu 1280")
	// etcd dials its peers itself, so only the listener limits those connections.
	run(t, relayed.host, "nft", `table inet mss { chain out { type filter hook output priority 0;
		tcp dport { 2386, 2387, 2389 } tcp flags syn tcp option maxseg size > 536 drop; }; }`)
	join(sites)
	narrow.keep(3)
	relayed.fetches(narrow, narrow.container())
	label := strings.Repeat("x", 4000) // several segments, through Raft and every watch
	narrow.dnet("network", "create", "--driver", "overlay", "--label", "long="+label, "second")
	narrow.settle()
	for _, s := range sites {
		s.prints(label, "network", "inspect", "second")
	}
	relays := 0
	for _, s := range sites[:3] {
		for _, port := range []int{2386, 2388, 2389} {
			mss, err := announcedMSS(s.host, fmt.Sprint(s.public(), ":", port))
			switch {
			case port == 2389 && errors.Is(err, unix.ECONNREFUSED):
			case err != nil || mss > 536:
				t.Errorf("port %d of %s announces the MSS %d: %v", port, s.name(), mss, err)
			case port == 2389:
				relays++
			}
		}
	}
	if relays == 0 {
		t.Error("no host runs a relay")
	}
}

// announcedMSS returns the MSS of a connection whose client sets none.
func announcedMSS(namespace, address string) (mss int, err error) {
	err = kerneltest.Do(namespace, func() error {
		conn, err := net.DialTimeout("tcp", address, kerneltest.Limit)
		if err != nil {
			return err
		}
		defer conn.Close() //nolint:errcheck // nothing was sent
		socket, err := conn.(*net.TCPConn).SyscallConn()
		if err != nil {
			return err
		}
		controlErr := socket.Control(func(fd uintptr) { mss, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG) })
		return errors.Join(controlErr, err)
	})
	return mss, err
}
