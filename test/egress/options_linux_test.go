package egress

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func TestLookupOpensNothing(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	s.create("names", "", "lookup:www.example.org")
	build := s.add("build", "build")
	s.resolve(build, "www.example.org", dns.RcodeSuccess)
	s.resolve(build, "edge.example.org", dns.RcodeNameError)
	s.want(build.Namespace(), remote(), nothing...)
}

// The container could have forged an answer that it got before the policy.
func TestEarlierAnswersOpenNothing(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	build := s.add("build", "build")
	s.resolve(build, "www.example.org", dns.RcodeSuccess)
	s.create("names", "", "www.example.org")
	s.want(build.Namespace(), remote(), nothing...)
	s.resolve(build, "www.example.org", dns.RcodeSuccess)
	s.want(build.Namespace(), remote(), everything...)
}

func TestContainersOfAnotherNetwork(t *testing.T) {
	eachHost(t, func(s *site) {
		back := fixture.Must[*engine.Network](s)(s.engine.EnsureNetwork(s.Context(), "back", engine.WithIPv6()))
		add := func(name, app string) *engine.Container {
			c := fixture.Must[*engine.Container](s)(s.engine.AddContainer(s.Context(), name, engine.WithNetwork(back, engine.WithEndpointLabel("app", app))))
			kerneltest.Serve(s, c.Namespace(), name, 80)
			kerneltest.Serve(s, c.Namespace(), name, 90)
			return c
		}
		early, cache, near := add("early", "db"), add("cache", "cache"), s.add("near", "db")
		build := s.add("build", "build", engine.WithNetwork(back))
		s.create("shut", "app=build")
		s.create("db", "app=build", "network:back,app=db:80")
		s.want(build.Namespace(), append(early.Addresses(), add("late", "db").Addresses()...), onlyWeb...)
		s.want(build.Namespace(), append(cache.Addresses(), near.Addresses()...), nothing...)
		s.wantNoDrift()
		s.remove("db")
		s.want(build.Namespace(), early.Addresses(), nothing...)
	})
}

func TestHostsFileNames(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	s.add("build", "build", engine.WithHost("files.example.org", kerneltest.RemoteIPv4))
	s.create("names", "", "files.example.org:80")
	options, advice := diag.Options{Engine: s.engine}, kerneltest.RemoteIPv4+":80/tcp"
	if found := fmt.Sprint(fixture.Must[[]httpapi.Finding](t)(doctor.Doctor(t.Context(), options))); !strings.Contains(found, "write "+advice) {
		t.Errorf("doctor finds %s", found)
	}
	if e := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), options, "build", "files.example.org", 80, "tcp")); e.Allowed || !strings.Contains(e.Next, advice) {
		t.Errorf("the explanation is %+v", e)
	}
}
