package egress

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// wantRefused connects from a container to port 80 of each address. It wants a reset, or else no answer at all, and wants
// dnet why to agree.
func (s *site) wantRefused(from *engine.Container, isRefused bool, to ...netip.Addr) {
	s.Helper()
	limit := silence
	if isRefused {
		limit = kerneltest.Limit / 3
	}

	for _, address := range to {
		_, err := kerneltest.Ask(from.Namespace(), "tcp", netip.AddrPortFrom(address, 80).String(), limit)
		if err == nil || errors.Is(err, syscall.ECONNREFUSED) != isRefused {
			s.Errorf("%s: error %v; want it refused: %t", address, err, isRefused)
		}

		e := fixture.Must[httpapi.Explanation](s)(why.Explain(s.Context(), diag.Options{Engine: s.engine}, from.ID(), address.String(), 80, "tcp"))
		if e.Outcome != httpapi.OutcomeDropped || strings.Contains(fmt.Sprint(e.Steps), "the connection is refused") != isRefused {
			s.Errorf("%s: want it refused: %t; the explanation is %+v", address, isRefused, e)
		}
	}
}

// addStarting adds a container whose runtime has not reported its labels yet.
func (s *site) addStarting(name string, options ...engine.EndpointOption) *engine.Container {
	s.Helper()
	options = append(options, engine.WithEndpointLabel(cnm.LabelRuntimeLabels, cnm.LabelsPending))
	c := fixture.Must[*engine.Container](s)(s.engine.AddContainer(s.Context(), name, engine.WithNetwork(s.network, options...)))
	kerneltest.Serve(s, c.Namespace(), name, 80)

	return c
}

// A connection that begins while its server is replaced waits, and reaches the successor.
func TestConfinedClientOutlastsAReplacement(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	fixture.Run(t, s.Host, "sysctl", "-qe", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1")
	s.create("db", "app=build", "app=db:80")
	build, old := s.add("build", "build"), s.add("old", "db")
	to := old.Addresses()
	same := []engine.EndpointOption{engine.WithAddress(to[0].String()), engine.WithAddress(to[1].String()), engine.WithMAC(old.Endpoints()[0].MAC.String())}
	s.want(build.Namespace(), to, try{"tcp", 80, true})

	// Under a hold, the host answers for the address while no container has it.
	for _, address := range to {
		fixture.Run(t, build.Namespace(), "ip", "neigh", "replace", address.String(), "lladdr", old.Endpoints()[0].MAC.String(), "dev", "eth0")
	}
	fixture.OK(t, old.Delete(t.Context()))
	s.wantRefused(build, false, to...)

	answers := make(chan string)
	for _, address := range to {
		go func() {
			answer, err := kerneltest.Ask(build.Namespace(), "tcp", netip.AddrPortFrom(address, 80).String(), 2*kerneltest.Limit)
			answers <- fmt.Sprint(answer, err)
		}()
	}

	successor := s.addStarting("successor", same...)
	s.wantRefused(build, false, to...)
	fixture.OK(t, s.engine.EditContainer(t.Context(), successor.Sandbox(), func(_ *cnm.Sandbox, members []*cnm.Endpoint) {
		members[0].Labels = map[string]string{"app": "db"}
	}))

	for range to {
		if answer := <-answers; !strings.HasPrefix(answer, "successor") {
			t.Errorf("the client gets %s", answer)
		}
	}
	s.wantNoDrift()
}

func TestDeniedAtOnce(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	fixture.Run(t, s.Host, "sysctl", "-qe", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1")
	kerneltest.Serve(s, s.Host, "host", 80)
	host := []netip.Addr{s.network.Subnets4[0].Gateway.Addr(), s.network.Subnets6[0].Gateway.Addr()}
	web, starting := s.add("web", "web"), s.addStarting("starting")

	s.create("shut", "app=build")
	build := s.add("build", "build")
	s.wantRefused(build, true, append(remote(), host...)...)
	s.wantRefused(build, true, append(web.Addresses(), starting.Addresses()...)...)
	s.wantRefused(starting, false, remote()...)

	// The starting container may now turn out to be allowed.
	s.create("db", "app=build", "app=db")
	s.wantRefused(build, true, append(remote(), host...)...)
	s.wantRefused(build, true, append(web.Addresses(), s.add("later", "web").Addresses()...)...)
	s.wantRefused(build, false, starting.Addresses()...)
	s.wantNoDrift()

	s.remove("db")
	s.wantRefused(build, true, starting.Addresses()...)
	s.wantNoDrift()
}
