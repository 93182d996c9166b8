package docker

import (
	"os"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestDockerContainersFollowTheHostsServers(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newDNSSite(t)
	setServer := func(address string) {
		ok(t, os.WriteFile("/etc/resolv.conf", []byte("nameserver "+address+"\n"), 0o644))
	}
	s.dockerDo("network", "create", "plain")
	s.box("neighbour", "--network", "plain", "--network-alias", "shop.example")
	early := s.box("early", "--network", "app", "--network", "plain")
	chosen := s.box("chosen", "--network", "app", "--dns", kerneltest.NeighborIPv4)
	ok(t, os.Truncate("/etc/resolv.conf", 0))
	late := s.box("late", "--network", "app")
	internal := s.box("internal", "--network", "back")

	setServer(ownServer)
	s.awaitName(late, "one.example", ownAnswer)
	s.awaitName(early, "one.example", ownAnswer)
	s.want(chosen, "one.example", hostAnswer)
	s.want(internal, "one.example", "SERVFAIL")
	for _, name := range []string{"neighbour", "neighbour.plain", "shop.example"} {
		s.want(early, name, s.addressOf("neighbour", "plain"))
	}

	s.end(&s.dnetd, syscall.SIGTERM)
	setServer(kerneltest.NeighborIPv4)
	s.startManaged()
	s.awaitName(late, "two.example", hostAnswer)
	s.awaitName(early, "two.example", hostAnswer)
	s.removeAll()
}
