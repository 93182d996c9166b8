package dnet

import (
	"strings"
	"testing"
)

// A wire that drops long packets without an ICMP error is measured, and running containers follow.
func TestPathMTUBlackHole(t *testing.T) {
	beside(t, 2)
	sites := newSites(t, publicSite, publicSite)
	one, two := sites[0], sites[1]
	// As behind a router that clamps the MSS, the host's own TCP works.
	run(t, two.host, "nft", `table netdev wire { chain in { type filter hook ingress device eth0 priority 0; meta l4proto != tcp meta length > 1492 drop; }; }`)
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
