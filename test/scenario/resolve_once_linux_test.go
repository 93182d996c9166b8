package scenario

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/scenario/model"
)

// onceSite has a client that resolves each name only once, as nginx does. Docker starts all containers at a boot.
type onceSite struct {
	*lab
	random *rand.Rand
	// placed has the containers of each name, all of which answer with that name.
	placed map[string][]placedContainer
	// resolved has the client's first answer for each name.
	resolved map[string]netip.Addr
}

type placedContainer struct {
	host *host
	name string
}

// The service "web" has a reserved VIP, and "api" is a single container.
const onceService, onceSingle = "web", "api"

func TestGeneratedClientThatResolvesOnce(t *testing.T) {
	docker := model.Host{Runtime: model.Docker}
	l, must := mixedLab(t, []model.Host{docker, docker, docker})
	must(l.step(0, secretNet))

	s := &onceSite{lab: l, random: rand.New(rand.NewPCG(kerneltest.Seed(t), 0)), resolved: make(map[string]netip.Addr)}
	s.placed = map[string][]placedContainer{
		"client":    {{l.host(1), "client"}},
		onceSingle:  {{l.host(2), "api-1"}},
		onceService: {{l.host(2), "web-1"}, {l.host(3), "web-2"}},
	}
	must(s.deploy())

	events := []func() error{s.restartBackends, s.restartBesideAbsentHost, s.restartBesideAbsentHost, s.cutPower, s.cutPower}
	for _, i := range s.random.Perm(len(events)) {
		must(inOrder(events[i], s.check))
	}
}

func (s *onceSite) deploy() error {
	reserve := httpapi.ServiceReserve{Service: onceService, Reservation: httpapi.Reservation{Owner: "shop"}}
	if err := s.host(1).api.ReserveService(s.ctx, "shop", reserve); err != nil {
		return err
	}

	for name, containers := range s.placed {
		for _, c := range containers {
			flags := "--network name=shop,alias=" + name + ",driver-opt=holder=shop-" + name
			if name == onceService {
				flags += " --label dnet.service=" + name
			}

			_, err := c.host.engine(fmt.Sprintf(`docker network inspect shop || docker network create %s shop
				docker run --detach --name %s --restart always --stop-signal KILL %s --cgroup-parent /%s/%s \
					busybox /busybox nc -ll -p 80 -e /busybox echo %s`, c.host.networkFlags("shop"), c.name, flags, s.cgroup(), c.host, name))
			if err != nil {
				return err
			}
		}
	}
	return s.check()
}

// check waits until the client reaches each name at the address that it has. It resolves only the names that it has none for.
func (s *onceSite) check() error {
	for _, name := range []string{onceService, onceSingle} {
		err := s.await("the client reaches "+name, func(context.Context) error {
			pid, err := s.host(1).engine("docker inspect --format '{{.State.Pid}}' client")
			if err != nil {
				return err
			}
			return s.call(s.host(1).path("/proc/"+pid+"/ns/net"), name)
		})
		if err != nil {
			return fmt.Errorf("%w, after:\n%s", err, strings.Join(s.journal, "\n"))
		}
	}
	return nil
}

// call connects to a name from the client's namespace. It keeps the first address that works.
func (s *onceSite) call(namespace, name string) error {
	address, isKnown := s.resolved[name]
	if !isKnown {
		answer, err := s.query(route{namespace: namespace, to: netip.MustParseAddrPort("127.0.0.11:53")}, name+".", time.Second)
		if len(answer) != 1 {
			return fmt.Errorf("it resolves to %v: %w", answer, err)
		}
		address = answer[0]
	}

	conn, err := s.dial(route{namespace: namespace, to: netip.AddrPortFrom(address, 80)}, time.Second)
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // it is only read

	if err := conn.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	if reply, err := io.ReadAll(conn); string(reply) != name+"\n" {
		return fmt.Errorf("%s answers %q: %w", address, reply, err)
	}

	s.resolved[name] = address
	return nil
}

func (s *onceSite) docker(verb string, containers ...placedContainer) error {
	for _, c := range containers {
		s.note("%s$ docker %s %s", c.host, verb, c.name)
		if _, err := c.host.engine("docker " + verb + " " + c.name); err != nil {
			return err
		}
	}
	return nil
}

// restartBackends stops all backends, and starts them again in another order. Without a reservation, the first of them would
// create the service anew.
func (s *onceSite) restartBackends() error {
	backends := slices.Clone(s.placed[onceService])
	if err := s.docker("stop", backends...); err != nil {
		return err
	}

	s.random.Shuffle(len(backends), func(i, j int) { backends[i], backends[j] = backends[j], backends[i] })
	return inOrder(
		func() error { return s.host(1).dnet("cluster", "wait") },
		func() error { return s.docker("start", backends[0]) },
		s.check,
		func() error { return s.docker("start", backends[1:]...) },
	)
}

// restartBesideAbsentHost restarts the second host's containers while the third host acknowledges nothing.
func (s *onceSite) restartBesideAbsentHost() error {
	absent := s.host(3)
	fault := []model.Fault{model.Stopped, model.PoweredOff}[s.random.IntN(2)]
	s.note("# %s is %v", absent, fault)
	if fault == model.Stopped { // a host that answers probes is never fenced, so a single container gets another address
		delete(s.resolved, onceSingle)
	}

	return inOrder(
		func() error { return s.fail(absent, fault) },
		func() error { return s.awaitStore(s.host(2)) },
		func() error { return s.docker("restart", s.placed[onceSingle][0], s.placed[onceService][0]) },
		s.check,
		func() error { return s.recover(absent, fault) },
		s.awaitQuorum,
	)
}

// awaitStore waits until a host reaches a store with quorum.
func (s *onceSite) awaitStore(h *host) error {
	return s.await(h.String()+" has quorum", func(ctx context.Context) error {
		hosts, err := h.api.Hosts(ctx)
		if slices.ContainsFunc(hosts, func(h httpapi.Host) bool { return h.Status == httpapi.HostNoQuorum }) {
			return fmt.Errorf("it lists its last view: %v", hosts)
		}
		return err
	})
}

// cutPower cuts the power of all hosts, and boots them one after the other. The first has no quorum, so a single container
// there may lose its address, and the client resolves it again.
func (s *onceSite) cutPower() error {
	for _, h := range s.hosts {
		if err := h.powerOff(); err != nil {
			return err
		}
	}

	order := s.random.Perm(len(s.hosts))
	s.note("# power cut; the hosts with the indexes %v boot in turn", order)
	if s.hosts[order[0]] == s.placed[onceSingle][0].host {
		delete(s.resolved, onceSingle)
	}

	for _, i := range order {
		if err := s.hosts[i].boot(); err != nil {
			return err
		}
	}
	return s.awaitQuorum()
}
