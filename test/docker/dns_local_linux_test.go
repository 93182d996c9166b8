package docker

import (
	"strings"
	"syscall"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// localNames checks that confined containers, which cannot reach Docker's server, resolve the names of a local network.
// The container "jailed" is confined, and is on a cluster network.
func (s *dnsSite) localNames(jailed string) {
	id := s.dockerDo("network", "create", "-d", "cluster", "--ipam-driver", "cluster", "near")
	db := s.box("db", "--network", "near", "--network-alias", "store", "--network-alias", "web", "--hostname", "primary")
	address := s.addressOf("db", "near")
	s.want(jailed, "db", "NXDOMAIN")
	s.dockerDo("network", "connect", "--gw-priority", "1", "near", "jailed")
	for _, name := range []string{"db", "store", "primary", "store.near"} {
		s.want(jailed, name, address)
	}
	s.awaitName(jailed, "web", address) // "app" has that name too
	s.want(jailed, "far", s.far["app"])

	policy := "cell.docker-" + id[:12]
	out := s.dnetDo("policy", "create", policy, "--egress", "--for", "role=local", "--allow", "allowed.example:443")
	if strings.Contains(out, "DNS") {
		s.t.Errorf("policy create warns of DNS:\n%s", out)
	}
	cell, free := s.box("cell", "--network", "near", "--label", "role=local"), s.box("free", "--network", "near")
	s.want(cell, "store", address)
	s.want(cell, "allowed.example", hostAnswer)
	s.want(cell, "far", "NXDOMAIN")
	s.wantNoLeak(cell, "secret-of-cell.example")
	s.want(db, "cell", s.addressOf("cell", "near"))
	s.want(free, "free.example", hostAnswer)
	if got := fixture.LookUp(s.t, free, fixture.Must[string](s.t)(dns.ReverseAddr(address)), dns.TypePTR); got != "db.near." {
		s.t.Errorf("%s has the name %s, want db.near.", address, got)
	}

	s.dockerDo("rm", "--force", "db", "free")
	s.want(cell, "store", "NXDOMAIN")
	s.dockerDo("rm", "--force", "cell")
	s.dockerDo("network", "disconnect", "near", "jailed")
}

// Docker resolves the names of a local network only for its members, and the daemon's --dns address serves all containers.
func TestLocalNamesStayOffTheDNSAddress(t *testing.T) {
	kerneltest.NeedLong(t)
	const address = "10.99.0.1"
	s := newDNSSite(t)
	s.sh(s.Host, "ip address add "+address+"/32 dev lo")
	s.end(&s.dnetd, syscall.SIGTERM)
	s.startManaged("--dns", address)
	s.dockerDo("network", "create", "-d", "cluster", "--ipam-driver", "cluster", "near")
	s.box("db", "--network", "name=near,alias=store,driver-opt=alias=public")
	for name, want := range map[string]int{"public.": 1, "db.": 0, "store.": 0, "db.near.": 0} {
		var reply *dns.Msg
		ok(t, kerneltest.Do(s.Host, func() (err error) {
			reply, _, err = (&dns.Client{Timeout: kerneltest.Limit}).Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), address+":53")
			return err
		}))
		if len(reply.Answer) != want {
			t.Errorf("%s has the answers %v, want %d", name, reply.Answer, want)
		}
	}
}
