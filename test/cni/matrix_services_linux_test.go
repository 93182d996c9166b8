package cni

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// tries is how many connections in a row show that one of two backends gets none. With four routes, chance does that once in 2^40.
const tries = 10

// quietTime is how long a check watches for something that must not happen. A drain without connections ends in half of it.
const quietTime = 2 * time.Second

// stayTime is how long the other host may keep all of a port's connections, after clients have used the port at both hosts.
const stayTime = 6 * time.Second

func (s *subject) vip() string {
	if s.vipFound == "" {
		s.vipFound = s.do(`dnet service inspect --format '{{(index .Addresses 0).Addr}}' ALIAS.app`)
	}
	return s.vipFound
}

func (s *subject) toVIP() []route     { return s.fromBothHosts(s.vip()) }
func (s *subject) toPort() []route    { return s.atBothHosts(s.port) }
func (s *subject) toService() []route { return append(s.toVIP(), s.toPort()...) }

// callBy returns a connection that the container has answered, and not the service's other backend.
func (s *subject) callBy(r route) (call, error) {
	rounds := 1
	if r.host == thereAddress {
		rounds += int(stayTime / time.Second)
	}

	for round := range rounds {
		time.Sleep(time.Duration(min(round, 1)) * time.Second)

		for range 4 * tries {
			c, err := r.call(kerneltest.Limit / 3)
			if err != nil || c.server == s.name {
				return c, err
			}
			_ = c.conn.Close() // nothing was sent
		}
	}
	return call{}, fmt.Errorf("%v: %s gets no connections", r, s.name)
}

// serves fails unless the container gets new connections on all routes to its service.
func (s *subject) serves() error {
	return each(s.toService(), func(r route) error {
		c, err := s.callBy(r)
		if err != nil {
			return err
		}
		return c.conn.Close()
	})()
}

// isAvoided waits until the other backend gets all new connections.
func (s *subject) isAvoided() error {
	return s.soon("it to get no new connections", each(s.toService(), func(r route) (err error) {
		for i := 0; i < tries && err == nil; i++ {
			err = r.reaches("spare")
		}
		return err
	}))
}

// calls are open connections to the container.
type calls []call

// hold opens a connection to the container on each route, until the end of the check.
func (s *subject) hold(routes []route) (held calls) {
	s.t.Helper()
	for _, r := range routes {
		s.await("a connection", func() error {
			c, err := s.callBy(r)
			if err == nil {
				held = append(held, c)
			}
			return err
		})
	}
	s.t.Cleanup(held.close)
	return held
}

func (held calls) close() {
	for _, c := range held {
		_ = c.conn.Close() // it may be closed already
	}
}

// work fails unless all connections still carry data.
func (held calls) work() (err error) {
	for _, c := range held {
		err = errors.Join(err, c.echo())
	}
	return err
}

// endedBy fails unless each connection has one of the errors at its next segment.
func (held calls) endedBy(ends ...error) func() error {
	return func() error {
		for len(held) > 0 {
			err := held[0].echo()
			if !slices.ContainsFunc(ends, func(end error) bool { return errors.Is(err, end) }) {
				return errors.Join(fmt.Errorf("the connection of %v has not ended", held[0].route), err)
			}
			held = held[1:]
		}
		return nil
	}
}

func isBackend(s *subject) error { return s.soon("connections", s.serves) }

// resolvesTo returns a function that fails unless a name has exactly these addresses for a container of each host.
func (s *subject) resolvesTo(name string, want ...string) func() error {
	slices.Sort(want)
	return each(s.fromBothHosts(name), func(r route) error {
		got, err := r.resolve(r.host)
		slices.Sort(got)
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("%s resolves %s to %v, want %v", r.name, r.host, got, want)
		}
		return err
	})
}

func resolvesToVIP(s *subject) error { return s.soon("the VIP", s.resolvesTo("ALIAS", s.vip())) }

func isInTasks(s *subject) error {
	spare, err := s.far.resolve("spare")
	s.must(err)
	return s.soon("the backends", s.resolvesTo("tasks.ALIAS", s.address(), spare[0]))
}

// pausesService checks that the container gets no new connections between two steps, and keeps those that it has.
func (s *subject) pausesService(leave, comeBack func() error) error {
	held := s.hold(s.toService())
	if err := leave(); err != nil {
		return err
	}
	avoided := s.isAvoided()
	s.must(comeBack())
	return errors.Join(avoided, s.soon("its return", s.serves), held.work())
}

func followsRuntimeHealth(s *subject) error {
	s.do("check_health NAME")
	return s.pausesService(
		func() error { return errors.Join(os.Remove(s.file("healthy")), s.try("check_health NAME")) },
		func() error {
			return errors.Join(os.WriteFile(s.file("healthy"), nil, 0o644), s.try("check_health NAME"))
		})
}

func followsServiceCheck(s *subject) error {
	s.do("dnet service update --check http:80/ready ALIAS.app")
	defer s.do("dnet service update --check '' ALIAS.app") // or it would notice a pause, too
	return s.pausesService(
		func() error { return os.Remove(s.file("ready")) },
		func() error { return os.WriteFile(s.file("ready"), nil, 0o644) })
}

func followsPause(s *subject) error {
	return s.pausesService(func() error { return s.try("pause NAME") }, func() error { return s.try("unpause NAME") })
}

// awaitSignal waits until the server has got a signal.
func (s *subject) awaitSignal(name string) {
	s.t.Helper()
	s.await("the signal", func() error {
		_, err := os.Stat(s.file(name))
		return err
	})
}

func survivesReload(s *subject) error {
	held := s.hold(s.toService())
	s.do("reload NAME")
	s.awaitSignal("HUP")
	for end := time.Now().Add(quietTime); time.Now().Before(end); time.Sleep(quietTime / 4) {
		if err := s.serves(); err != nil {
			return err
		}
	}
	return held.work()
}

// stopsGracefully checks the time between the stop signal, which the commands send, and the server's exit. Then it ends the server.
func stopsGracefully(commands string) func(*subject) error {
	return func(s *subject) error {
		held := s.hold(s.toService())
		stop, err := s.here.begin(s.expand(commands))
		s.must(err)
		s.awaitSignal("TERM")
		result := errors.Join(s.isAvoided(), held.work())
		held.close()
		s.do("kill -KILL " + filepath.Base(s.process))
		_, err = stop.wait(kerneltest.Limit)
		s.must(err)
		return result
	}
}

func returns(s *subject) error {
	s.must(s.start("again"))
	return s.soon("connections", s.serves)
}

// drainWaits checks a drain while connections are open on the given routes only.
func drainWaits(routes func(*subject) []route) func(*subject) error {
	return func(s *subject) error {
		held := s.hold(routes(s))
		drain, err := s.here.begin(s.expand("dnet service drain --for 5m NAME"))
		s.must(err)
		defer s.do("dnet service undrain NAME")
		if err := s.isAvoided(); err != nil {
			return err
		}
		if _, err := drain.wait(quietTime); !errors.Is(err, errRunning) {
			return errors.Join(errors.New("drain has returned while connections are open"), err)
		}
		if err := held.work(); err != nil {
			return err
		}
		held.close()
		_, err = drain.wait(kerneltest.Limit)
		return err
	}
}

func drainResets(s *subject) error {
	held := s.hold(s.toService())
	defer s.do("dnet service undrain NAME")
	if err := s.try("dnet service drain --for 1s NAME"); err != nil {
		return err
	}
	return s.soon("resets", held.endedBy(syscall.ECONNRESET))
}

// endsConnections checks that no client is left waiting after a command. A server that is killed closes its connections itself.
func endsConnections(command string) func(*subject) error {
	return func(s *subject) error {
		held := s.hold(s.toService())
		if err := s.try(command); err != nil {
			return err
		}
		return errors.Join(s.soon("resets", held.endedBy(syscall.ECONNRESET, io.EOF)), s.isAvoided())
	}
}
