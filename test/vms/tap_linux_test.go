package vms

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// attachAs attaches to a container's tap as a user without capabilities. It opens the device as root, because a machine may
// restrict that file.
func attachAs(t *testing.T, c *engine.Container, uid int) error {
	var fd int
	fixture.OK(t, kerneltest.Do(c.Namespace(), func() (err error) {
		fd, err = unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
		return err
	}))
	defer unix.Close(fd) //nolint:errcheck // nothing is written

	setEffectiveUser := func(uid int) {
		const unchanged = ^uintptr(0)
		if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, unchanged, uintptr(uid), unchanged); errno != 0 {
			t.Fatal(errno)
		}
	}

	// The system call changes this thread only, and clears its effective capabilities until it is root again.
	runtime.LockOSThread()
	setEffectiveUser(uid)
	err := attachDescriptor(fd, "tap0")
	setEffectiveUser(0)
	runtime.UnlockOSThread()
	return err
}

func TestOwnerSurvivesRepairAndRestart(t *testing.T) {
	const owner, stranger = 4001, 4002
	s := newSite(t)
	c := s.add(t, "vm", engine.WithTapOwner(owner), engine.WithTap())

	check := func(when string) {
		t.Helper()
		if err := attachAs(t, c, owner); err != nil {
			t.Errorf("%s, the owner cannot attach: %v", when, err)
		}
		if err := attachAs(t, c, stranger); !errors.Is(err, unix.EPERM) {
			t.Errorf("%s, another user gets %v, want EPERM", when, err)
		}
		wantNoDrift(t, s)
	}
	check("at first")

	fixture.Run(t, c.Namespace(), "ip", "link", "delete", "tap0")
	fixture.Must[[]engine.Difference](t)(s.engine.Repair(t.Context(), engine.RepairOptions{}))
	check("after a repair")

	s.engine.Close()
	fixture.Run(t, c.Namespace(), "ip", "link", "delete", "tap0")
	s.open(t)
	check("after a restart")

	if err := attachAs(t, s.add(t, "roots", engine.WithTap()), stranger); !errors.Is(err, unix.EPERM) {
		t.Errorf("a tap without an owner: got %v, want EPERM", err)
	}
}

func TestBadSettings(t *testing.T) {
	s := newSite(t)

	for want, option := range map[string]engine.ContainerOption{
		"is not a user ID":    engine.WithTapOwner(-1),
		"that the engine":     engine.WithNamespace(kerneltest.NewNamespace(t)),
		"the engine creates":  engine.AwaitNamespace(),
		"kernel command line": engine.WithHostname("a:b"),
	} {
		if _, err := s.engine.AddContainer(t.Context(), "vm", engine.WithTap(), option); !errors.Is(err, engine.Invalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want Invalid with %q", err, want)
		}
	}

	plain := s.add(t, "plain")
	if _, err := plain.Guest(); !errors.Is(err, engine.Invalid) {
		t.Errorf("without a tap: got %v, want Invalid", err)
	}
	fixture.OK(t, plain.Delete(t.Context()))
	if _, err := plain.Guest(); !errors.Is(err, engine.NotFound) {
		t.Errorf("after Delete: got %v, want NotFound", err)
	}
}

// A guest follows its container into networks, but the container does not become a router between them.
func TestTwoNetworks(t *testing.T) {
	s := newSite(t)
	shop, acme := s.network(t, "shop"), s.network(t, "acme", engine.WithOption("com.docker.network.driver.mtu", "1400"))
	till, safe := s.addServer(t, "till", engine.WithNetwork(shop)), s.addServer(t, "safe", engine.WithNetwork(acme))

	c := s.add(t, "vm", engine.WithTap())
	g := s.start(t, asProgram, c)
	fixture.OK(t, c.Connect(t.Context(), shop))
	inShop := c.Addresses()[0]
	g.await(t).wantAnswer(t, "tcp", "till:90", "till", inShop)

	fixture.OK(t, c.Connect(t.Context(), acme))
	g.wantAnswer(t, "tcp", "safe:90", "safe", c.Addresses()[0])
	settings := fixture.Must[engine.Guest](t)(c.Guest())
	if settings.MTU != 1400 || settings.IPv6.IsValid() {
		t.Errorf("got %+v, want an MTU of 1400 and no IPv6", settings)
	}

	// The program's listener at the gateway serves the guest alone.
	stop := fixture.Must[func()](t)(kerneltest.StartServer(c.Namespace(), "metadata", at(settings.Gateway4, 91)))
	defer stop()
	g.wantAnswer(t, "tcp", at(settings.Gateway4, 91), "metadata", settings.IPv4.Addr())

	seen := kerneltest.NewTap(t, c.Namespace(), c.Endpoints()[0].Interface)
	for address, port := range map[netip.Addr]uint16{safe.Addresses()[0]: 90, settings.IPv4.Addr(): 90, settings.Gateway4: 91} {
		fixture.Run(t, till.Namespace(), "ip", "route", "add", address.String(), "via", inShop.String())
		fixture.WantSilence(t, till.Namespace(), "udp", at(address, port))
	}
	if seen.Datagram(90) != nil {
		t.Error("the container forwards from one network to the other")
	}

	fixture.OK(t, c.Disconnect(t.Context(), acme))
	g.wantError(t, "safe:90", kerneltest.Limit, "no such host")
	wantNoDrift(t, s)
}

// The guest can neither reach its monitor's loopback, nor send from another address.
func TestGuestIsScreened(t *testing.T) {
	s := newSite(t)
	shop := s.network(t, "shop")
	db, c := s.addServer(t, "db", engine.WithNetwork(shop)), s.add(t, "vm", engine.WithTap(), engine.WithNetwork(shop))

	namespace := s.start(t, asProgram, c).await(t).namespace

	stop := fixture.Must[func()](t)(kerneltest.StartServer(c.Namespace(), "monitor", "127.0.0.1:91"))
	defer stop()
	fixture.Run(t, namespace, "sh", "-ec", "sysctl -w net.ipv4.conf.eth0.route_localnet=1; ip route add 127.0.0.1 via 192.0.0.1")
	fixture.WantSilence(t, namespace, "tcp", "127.0.0.1:91")

	// An unused address of the network would pass the reverse path filter.
	seen := kerneltest.NewTap(t, c.Namespace(), "eth0")
	other := db.Addresses()[0].Next().Next().String()
	fixture.Run(t, namespace, "sh", "-ec", fmt.Sprintf("ip address add %s/32 dev eth0; ip route add %s via 192.0.0.1 src %[1]s", other, db.Addresses()[0]))
	fixture.WantSilence(t, namespace, "udp", at(db.Addresses()[0], 90))
	if seen.Datagram(90) != nil {
		t.Error("the container forwards a packet with a foreign source address")
	}
}

// The DNS server on the host's address tells a sandbox the names of its own networks only.
func TestHostsDNSServer(t *testing.T) {
	s := newSite(t)
	s.engine.Close()
	s.config.DNS = netip.MustParseAddr(kerneltest.HostIPv4)
	s.open(t)

	shop, acme := s.network(t, "shop"), s.network(t, "acme")
	own := s.add(t, "shop-db", engine.WithNetwork(shop, engine.WithAlias("db"), engine.WithService("store")))
	foreign := s.add(t, "acme-db", engine.WithNetwork(acme, engine.WithAlias("db")))

	lookUp := func(namespace, name string) (address string) {
		_ = kerneltest.Do(namespace, func() error {
			reply, err := dns.Exchange(new(dns.Msg).SetQuestion(name+".", dns.TypeA), net.JoinHostPort(kerneltest.HostIPv4, "53"))
			if err == nil && len(reply.Answer) > 0 {
				address = dns.Field(reply.Answer[0], 1)
			}
			return err
		})
		return address
	}
	fixture.Run(t, s.Host, "ip", "link", "set", "lo", "up")
	fixture.Eventually(t, "the host resolves a name", func() bool { return lookUp(s.Host, "acme-db") == foreign.Addresses()[0].String() })

	plain, routed := s.add(t, "plain", engine.WithNetwork(shop)), s.add(t, "routed", engine.WithNetwork(shop), engine.WithTap())
	for _, c := range []*engine.Container{plain, routed} {
		for name, want := range map[string]string{"db": own.Addresses()[0].String(), "acme-db": "", "db.acme": ""} {
			if got := lookUp(c.Namespace(), name); got != want {
				t.Errorf("%s gets %q for %s, want %q", c.ID(), got, name, want)
			}
		}
	}

	confined := s.add(t, "confined", engine.WithNetwork(shop), engine.WithEgress("www.test:90"))
	if got := lookUp(confined.Namespace(), "db"); got != "" {
		t.Errorf("a container whose allow-list hides its neighbours gets %s", got)
	}

	// A VM on the container's own interface cannot reach a VIP.
	if got := lookUp(plain.Namespace(), "store"); got != own.Addresses()[0].String() {
		t.Errorf("a service resolves to %q, want its backend", got)
	}
}

// BenchmarkGoalTap compares AddContainer with and without a tap, in turns.
func BenchmarkGoalTap(b *testing.B) {
	s := newSite(b)
	shop := s.network(b, "shop")

	measure := func(options ...engine.ContainerOption) time.Duration {
		start := time.Now()
		c := s.add(b, "vm", append(options, engine.WithNetwork(shop))...)
		spent := time.Since(start)

		fixture.OK(b, c.Delete(b.Context()))
		return spent
	}

	var plain, tap []time.Duration
	for b.Loop() {
		plain, tap = append(plain, measure()), append(tap, measure(engine.WithTap()))
	}

	slices.Sort(plain)
	slices.Sort(tap)
	without, with := plain[len(plain)/2], tap[len(tap)/2]
	b.ReportMetric(float64(without.Microseconds()), "µs/container")
	b.ReportMetric(float64(with.Microseconds()), "µs/container-with-tap")
	b.ReportMetric(float64(with)/float64(without), "ratio")
	if 2*with > 3*without {
		b.Errorf("a container takes %v, and %v with a tap; the goal is at most half more", without, with)
	}
}
