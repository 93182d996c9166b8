package docker

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// replace stops containers and creates their successors, in the order of "docker compose up". It does not start them.
func (s *dnsSite) replace(options map[string][]string) {
	for name, more := range options {
		s.dockerDo(slices.Concat([]string{"create", "--name", "next", "--stop-timeout", "0", "--network", "app"}, more, []string{image, "sleep", "1000"})...)
		s.dockerDo("rm", "--force", name)
		s.dockerDo("rename", "next", name)
	}
}

// startTogether starts containers at the same time, and returns when the daemon knows their names.
func (s *dnsSite) startTogether(names ...string) {
	errs := make(chan error)
	for _, name := range names {
		go func() { _, err := s.tryDocker("start", name); errs <- err }()
	}
	for range names {
		ok(s.t, <-errs)
	}
	for _, name := range names {
		s.awaitLabels(name)
	}
}

func (s *dnsSite) addressesOf(names ...string) map[string]string {
	out := make(map[string]string)
	for _, name := range names {
		out[name] = s.addressOf(name, "app")
	}
	return out
}

// wantOwnOrUnused runs a change, after which no container may have another's address. Those in "kept" must have their own.
func (s *dnsSite) wantOwnOrUnused(what string, all, kept []string, change func()) {
	s.t.Helper()
	before := s.addressesOf(all...)
	change()
	for name, address := range s.addressesOf(all...) {
		if address != before[name] && (slices.Contains(kept, name) || slices.Contains(slices.Collect(maps.Values(before)), address)) {
			s.t.Errorf("%s: %s has the address %s; before, the addresses were %v", what, name, address, before)
		}
	}
}

// Containers on an overlay network keep their addresses, although another host must acknowledge each release, and although
// a lower address is free.
func TestContainersKeepOverlayAddresses(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newDNSSite(t)
	all := []string{"api", "web", "db"}
	options := map[string][]string{"api": {"--expose", "80"}, "web": {"--expose", "80"}, "db": {"--expose", "5432"}}
	s.box("lower", "--network", "app")
	for _, name := range all {
		s.box(name, slices.Concat([]string{"--network", "app", "--restart", "always"}, options[name])...)
	}
	s.dockerDo("stop", "lower")
	s.wantOwnOrUnused("restart", all, all, func() {
		s.dockerDo("restart", "api")
		s.awaitLabels("api")
	})
	s.wantOwnOrUnused("reconnected", all, all, func() {
		s.dockerDo("network", "disconnect", "app", "web")
		s.dockerDo("network", "connect", "app", "web")
		s.awaitLabels("web")
	})
	s.wantOwnOrUnused("restart of Docker", all, []string{"db"}, func() {
		s.end(&s.engine, syscall.SIGTERM)
		s.startEngine()
		for _, name := range all {
			s.awaitLabels(name)
		}
	})
	if logs := s.allLogs(); !strings.Contains(logs, "set the endpoint option holder") {
		t.Errorf("the addresses that were lost at Docker's restart are not logged:\n%s", logs)
	}
	s.wantOwnOrUnused("replaced, with a new container in between", all, all, func() {
		old := s.addressOf("api", "app")
		s.replace(map[string][]string{"api": {"--expose", "8080", "--label", "version=2"}})
		s.box("stranger", "--network", "app", "--expose", "80")
		if s.addressOf("stranger", "app") == old {
			t.Errorf("a new container has got the address %s", old)
		}
		s.startTogether("api")
	})
	s.wantOwnOrUnused("replaced together", all, []string{"db"}, func() {
		s.replace(options)
		s.startTogether(all...)
	})
}

// With the endpoint options holder and ip, containers must keep their addresses even when the daemon cannot tell which one
// is starting.
func TestHoldersAndFixedAddresses(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newDNSSite(t)
	octets := netip.MustParseAddr(s.far["app"]).As4()
	octets[3] = 53
	fixed := netip.AddrFrom4(octets).String()
	all := []string{"api", "queue", "resolver"}
	options := map[string]string{"api": "holder=shop-api", "queue": "holder=shop-queue", "resolver": "ip=" + fixed}
	create := func() {
		for _, name := range all {
			s.dockerDo("create", "--name", name, "--stop-timeout", "0", "--restart", "always", "--network", "name=app,driver-opt="+options[name], image, "sleep", "1000")
		}
		s.startTogether(all...)
	}
	create()
	if got := s.addressOf("resolver", "app"); got != fixed {
		t.Fatalf("the container has %s, want %s", got, fixed)
	}
	for address, want := range map[string]string{fixed: "in use", s.far["app"]: "in use", "192.0.2.53": "is in no subnet"} {
		out, err := s.tryDocker("run", "--rm", "--network", "name=app,driver-opt=ip="+address, image, "sleep", "0")
		if err == nil || !strings.Contains(out+err.Error(), want) {
			t.Errorf("ip=%s: %s, %v; want %q", address, out, err, want)
		}
	}
	s.wantOwnOrUnused("recreated together", all, all, func() {
		s.dockerDo(append([]string{"rm", "--force"}, all...)...)
		create()
	})
	s.wantOwnOrUnused("restart of Docker and dnet", all, all, func() {
		s.end(&s.engine, syscall.SIGTERM)
		s.end(&s.dnetd, syscall.SIGTERM)
		s.startManaged()
		s.startEngine()
		for _, name := range all {
			s.awaitLabels(name)
		}
	})
	for _, name := range all {
		s.ping(name, s.far["app"])
	}
}
