package scenario

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/scenario/model"
)

// lostAfter is how long the manual says that a host is down before connections to its backends are reset.
const lostAfter = 30 * time.Second

type resetChecks int

const (
	noResets resetChecks = iota
	onDisconnect
	// onOutage adds outages, each of which then takes lostAfter.
	onOutage
)

// held are connections to services that were opened before a step.
type held struct {
	lab *lab
	// limit is how long their reset may take.
	limit time.Duration

	mu  sync.Mutex
	all []heldConn
}

type heldConn struct {
	net.Conn
	probe   model.Probe
	backend string
	cut     bool
}

// holdConnections opens connections by a sample of the probes whose backends a step cuts off.
func (l *lab) holdConnections(index int, step model.Step) (*held, error) {
	h, needs := &held{lab: l, limit: l.patience}, onDisconnect
	if _, is := step.(model.Outage); is {
		h.limit, needs = h.limit+2*lostAfter, onOutage // the pauses between retransmissions double
	}
	if l.resets < needs {
		return h, nil
	}
	var probes []model.Probe
	for p := range l.expected {
		if cut, judged := l.world.Cuts(step, p); judged && len(cut) > 0 {
			probes = append(probes, p)
		}
	}
	return h, allOf(l.sample(index, l.probes/4, probes, l.expected), func(p model.Probe) error {
		cut, _ := l.world.Cuts(step, p)
		for range l.spread {
			if err := l.converge(p, small, func(timeout time.Duration) error { return h.open(p, cut, timeout) }); err != nil {
				return err
			}
		}
		return nil
	})
}

func (h *held) open(p model.Probe, cut []string, timeout time.Duration) (err error) {
	c := heldConn{probe: p}
	if c.Conn, err = h.lab.dial(h.lab.route(p), timeout); err != nil {
		return err
	}
	backend := make(chan string, 1)
	if err := h.lab.echo(c, h.lab.ticket(func(receiver string) { backend <- receiver }), ticketSize, timeout); err != nil {
		return errors.Join(err, c.Close())
	}
	c.backend = <-backend
	c.cut = slices.Contains(cut, c.backend)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all = append(h.all, c)
	return nil
}

// check sends on each connection. A backend that is being cut off may still answer.
func (h *held) check() error {
	end, t := time.Now().Add(h.limit), h.lab.ticket(func(string) {})
	return allOf(h.all, func(c heldConn) error {
		a, want := survives, error(nil)
		err := h.lab.echo(c, t, ticketSize, h.limit)
		if c.cut {
			a, want = reset, syscall.ECONNRESET
		}
		for c.cut && err == nil && time.Now().Before(end) {
			err = h.lab.echo(c, t, ticketSize, time.Until(end))
		}
		if !errors.Is(err, want) {
			return &mismatch{c.probe, a, fmt.Errorf("at %s: got %v, want %v", c.backend, err, want)} //nolint:errorlint // either may be nil
		}
		h.lab.totals.checked(a)
		return nil
	})
}

func (h *held) close() {
	for _, c := range h.all {
		_ = c.Close() // it may be reset
	}
}

// TestWrittenServices combines port ranges and resets with a policy, both firewall backends, a restart and a loss of quorum.
func TestWrittenServices(t *testing.T) {
	kerneltest.NeedLong(t)
	t.Parallel()
	dual, ranged, leaves := secretNet, web, backend("leaves", 2)
	dual.IPv6, ranged.Range = true, true
	o := newOptions(t)
	o.resets = onOutage
	playWritten(t, []model.Host{{StrictRPFilter: true}, {IPTables: true, BridgeNetfilter: true}}, []model.Step{
		dual, ranged, model.Policy{Name: "office", Network: "shop", Host: 1, From: []string{model.Office, model.LAN, model.Private}, Ports: []string{"80/tcp"}},
		backend("a", 1), backend("b", 2), leaves, model.Restart{Host: 2, Kill: true}, model.Remove{Step: leaves.Endpoints[0]},
		model.Outage{Host: 1, Fault: model.PoweredOff}, model.Recover{},
	}, o)
	t.Log(o.totals)
	if o.totals.checks[reset] == 0 || o.totals.checks[survives] == 0 {
		t.Error("no connection was held")
	}
}
