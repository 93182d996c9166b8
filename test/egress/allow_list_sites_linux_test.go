package egress

import (
	"net"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/engine"
)

func TestAllowListAllowsOnlyItsSites(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	c := s.serveCDN()
	own, other := visit{name: ownSite, port: 443}, visit{name: otherSite, port: 443}
	wantEnded := func(open []net.Conn) {
		t.Helper()
		for _, conn := range open {
			if get(conn, otherSite) == nil {
				t.Errorf("the connection to %s continues", conn.RemoteAddr())
			}
		}
	}

	job := s.add("job", "job", engine.WithEgress("all"))
	s.resolve(job, ownSite+".", dns.RcodeSuccess)
	unchecked := c.wantVisits(job, true, other)

	s.setList(job, ownSite+":443", ownSite+":8080", "elsewhere.example.org:443")
	s.resolve(job, ownSite+".", dns.RcodeSuccess)
	wantEnded(unchecked)
	c.wantVisits(job, false, other, visit{port: 443})
	open := c.wantVisits(job, true, own)

	s.setList(job, ownSite+":443")
	c.wantStillServed("under a narrower list", open)
	c.wantVisits(job, false, other)

	// The check applies if either side asks for it.
	s.create("any", "app=job", "all")
	c.wantVisits(job, true, own)
	c.wantVisits(job, false, other)

	s.create("names", "app=second", ownSite+":443")
	second := s.add("second", "second", engine.WithEgress("all"))
	s.resolve(second, ownSite+".", dns.RcodeSuccess)
	c.wantVisits(second, true, own)
	c.wantVisits(second, false, other)

	// A list with a name needs no check where it also allows the internet.
	third := s.add("third", "third", engine.WithEgress(ownSite+":443", "all"))
	s.resolve(third, ownSite+".", dns.RcodeSuccess)
	c.wantVisits(third, true, own, other)

	s.setList(job)
	wantEnded(open)
	s.wantNoDrift()
}
