package docker

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// awaitName waits until a name resolves to exactly these addresses in a namespace.
func (s *site) awaitName(namespace, name string, addresses ...string) {
	s.t.Helper()
	want := strings.Join(slices.Sorted(slices.Values(addresses)), " ")
	s.await("the name "+name, func() error {
		if got := fixture.LookUpBoth(namespace, name, dns.TypeA); got != [2]string{want, want} {
			return fmt.Errorf("it resolves to %q, want %s", got, want)
		}
		return nil
	})
}

// hostNames checks that a client on the networks "app" and "back" of another host resolves all names that Docker gives
// a container.
func (s *dnsSite) hostNames(client string) {
	s.run("mq", "--network", "app", "--hostname", "rabbit", "--network-alias", "queue")
	address, id := s.addressOf("mq", "app"), s.dockerDo("inspect", "--format", "{{.Id}}", "mq")[:12]
	for _, name := range []string{"mq", "queue", "rabbit", "rabbit.app", id} {
		s.awaitName(client, name, address)
	}
	s.dockerDo("network", "connect", "back", "mq")
	s.awaitName(client, "rabbit.back", s.addressOf("mq", "back"))
	s.awaitName(client, id+".back", s.addressOf("mq", "back"))

	// The host name outlasts a container name that was equal to it. A blank alias costs the container no other name.
	s.run("rabbit", "--network", "app", "--hostname", "rabbit", "--network-alias", " ")
	s.dockerDo("rename", "rabbit", "hare")
	s.awaitName(client, "hare", s.addressOf("hare", "app"))
	s.awaitName(client, "rabbit", address, s.addressOf("hare", "app"))
	ok(s.t, s.says(`alias " " does not resolve`, "doctor"))

	s.dockerDo("rename", "mq", "broker")
	s.awaitName(client, "broker", address)
	s.awaitName(client, "mq", "NXDOMAIN")
	s.awaitName(client, id, address)
	s.dockerDo("rm", "--force", "broker", "hare")
	s.awaitName(client, "rabbit", "NXDOMAIN")
}

// order checks which network answers for the name "web", which exists on a shared network and on a private one. A
// container that has Docker's network "plain" as its shared one is the reference for a container that has "app".
func (s *dnsSite) order(reference string) {
	for _, flags := range []string{"a-own", "z-own", "--internal a-shut", "--ipv6 --subnet fd00:5::/64 z-six"} {
		s.dockerDo(strings.Fields("network create " + flags)...)
	}
	ours := s.box("ours", "--network", "app")
	s.dockerDo("network", "connect", "a-own", "ours")
	s.want(ours, "web", s.far["app"])
	s.run("own", strings.Fields("--network name=a-own,alias=web --network name=z-own,alias=web --network name=a-shut,alias=web --network name=z-six,alias=web")...)
	own := s.addressOf("own", "a-own")
	s.awaitName(ours, "web", own) // it has started after its client
	s.want(ours, "web.app", s.far["app"])
	s.want(ours, "far", s.far["app"])
	if s.wasAsked("far") {
		s.t.Error("a name of the cluster went upstream")
	}
	ok(s.t, s.says(own+` on Docker's own network "a-own"`, "why", "ours", "web:80"))
	if out := s.firstQuery("web", "app", "a-own"); !strings.Contains(out, own+"\n") {
		s.t.Errorf("a container's first query does not return %s:\n%s", own, out)
	}
	s.dockerDo("network", "disconnect", "a-own", "ours")

	cases := []struct {
		network, priority string
		wins              bool
	}{{"a-own", "0", true}, {"z-own", "0", false}, {"z-own", "1", true}, {"a-shut", "0", false}, {"a-own", "-1", false}, {"a-shut", "1", true}, {"z-six", "0", true}}
	for _, c := range cases[:kerneltest.Count(4, len(cases))] {
		for _, container := range []string{"plain", "ours"} {
			s.dockerDo("network", "connect", "--gw-priority", c.priority, c.network, container)
		}
		onBridge, onCluster := s.addressOf("plain", "plain"), s.far["app"]
		if c.wins {
			onBridge = s.addressOf("own", c.network)
			onCluster = onBridge
		}
		s.want(reference, "web", onBridge)
		s.await("the daemon to know "+c.network, func() error { return s.says(c.network, "dns", "--container", "ours", "web") })
		s.want(ours, "web", onCluster)
		for _, container := range []string{"plain", "ours"} {
			s.dockerDo("network", "disconnect", c.network, container)
		}
		s.await("the daemon to forget "+c.network, func() error {
			if s.says(c.network, "dns", "--container", "ours", "web") == nil {
				return errors.New("it still has the network")
			}
			return nil
		})
	}

	s.dockerDo("network", "connect", "a-own", "ours")
	s.awaitName(ours, "web", own)
	s.dockerDo("rm", "--force", "own")
	s.awaitName(ours, "web", s.far["app"])
	s.dockerDo("rm", "--force", "ours")
}
