package scenario

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/scenario/model"
)

// serverFault replaces a container's TCP listener until stop is called.
type serverFault struct {
	aspect aspect
	begin  func(namespace string) (stop func() error, err error)
}

func serverFaults() []serverFault {
	return []serverFault{
		{"dnet why for a hung server", func(namespace string) (func() error, error) { return kerneltest.Hang(namespace, 80) }},
		{"dnet why for a dead server", func(string) (func() error, error) { return func() error { return nil }, nil }},
		{"dnet why for a refusing server", func(namespace string) (stop func() error, _ error) {
			err := kerneltest.Do(namespace, func() error {
				listener, err := net.Listen("tcp", "127.0.0.1:80")
				if err == nil {
					stop = func() error { return kerneltest.CloseListener(listener) }
				}
				return err
			})
			return stop, err
		}},
	}
}

// realOutcome makes a real connection over a route, and returns the outcome that dnet why should report for it.
func (l *lab) realOutcome(r route, limit time.Duration) string {
	conn, err := l.dial(r, limit)
	switch {
	case err == nil:
		_ = conn.Close() // nothing was written
		return httpapi.OutcomeArrives
	case errors.Is(err, syscall.ECONNREFUSED):
		return httpapi.OutcomeUnheard
	}
	return httpapi.OutcomeDropped
}

// checkWhyWithFault injects the next fault into the server behind one of the probes. dnet why must then agree with a real
// connection to that server, even if the probe is for a VIP that has other backends.
func (l *lab) checkWhyWithFault(probes []model.Probe) error {
	i := slices.IndexFunc(probes, func(p model.Probe) bool {
		want := l.expected[p]
		return !p.UDP && p.From.Container != "" && (p.Path == model.Direct || p.Path == model.VIP) && want.Must && len(want.May) > 0
	})
	if i < 0 || l.faultsPlayed >= l.serverFaults || l.world.Outage.Host != 0 {
		return nil
	}
	p, fault := probes[i], serverFaults()[l.faultsPlayed%len(serverFaults())]
	victim := slices.Max(l.expected[p].May) // why traces the first
	direct := l.route(p)
	direct.to = netip.AddrPortFrom(l.address(victim, p.Network, p.IPv6), 80)
	for at, s := range l.servers {
		if at.Container != victim {
			continue
		}
		l.faultsPlayed++
		if err := kerneltest.CloseListener(s.tcp); err != nil {
			return err
		}
		stop, err := fault.begin(s.namespace)
		if err != nil {
			return err
		}
		err = l.converge(p, fault.aspect, func(timeout time.Duration) error {
			want := l.realOutcome(direct, timeout)
			if want == httpapi.OutcomeArrives {
				return fmt.Errorf("%s accepts a connection despite the fault", victim)
			}
			return l.askWhy(p, func(outcome string) bool { return outcome == want })
		})
		return errors.Join(err, stop(), s.listen())
	}
	return nil
}
