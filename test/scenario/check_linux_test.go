package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/test/scenario/model"
)

// aspect is one of the things that are checked of a probe.
type aspect string

const (
	forbidden aspect = "forbidden traffic"
	small     aspect = "new socket"
	large     aspect = "large payload"
	longLived aspect = "long-lived socket"
	reset     aspect = "connection to a backend that is gone"
	survives  aspect = "connection to a backend that stays"
	names     aspect = "DNS answer"
	byName    aspect = "connection to the first answer"
	why       aspect = "dnet why"
	whyAfar   aspect = "dnet why about another host's port"
)

// mismatch is a difference between the model and the product.
type mismatch struct {
	probe  model.Probe
	aspect aspect
	cause  error
}

func (m *mismatch) Error() string { return fmt.Sprintf("%s: %s: %v", m.probe, m.aspect, m.cause) }

// silence is how long a check waits for a packet that must not arrive. One that arrives later still fails the scenario.
const silence = 60 * time.Millisecond

// converge gives a change time to reach all hosts: it repeats a check until it holds, with growing timeouts.
func (l *lab) converge(p model.Probe, a aspect, check func(timeout time.Duration) error) error {
	end := time.Now().Add(l.patience)
	for timeout := 4 * silence; ; timeout = min(2*timeout, l.patience/4) {
		err := check(timeout)
		if err == nil {
			l.totals.checked(a)
			return nil
		}
		if time.Now().After(end) {
			return &mismatch{p, a, err}
		}
		time.Sleep(timeout / 8)
	}
}

// guard returns a function that fails the scenario if a probe reaches any other container than these. The userland proxy
// retransmits for some seconds, so a later step may have allowed it by then, or have flushed the ruleset.
func (l *lab) guard(p model.Probe, may ...string) func(receiver string) {
	flushes := l.flushes
	return func(receiver string) {
		now, sent := l.expected[p]
		// On the gateway network a packet waits for an ARP reply that only a flush lets through.
		delayed := ((!p.UDP && p.Host == p.From.Host) || p.Network == model.Gateway) && l.flushes != flushes
		if !delayed && sent && !slices.Contains(slices.Concat(may, now.May, l.previous[p].May), receiver) && l.leaked == nil {
			l.leaked = &mismatch{p, forbidden, fmt.Errorf("%s received it", receiver)}
		}
	}
}

// check sends a probe in all its forms. Only receivers that were allowed before the step get time to stop receiving.
func (l *lab) check(p model.Probe, before model.Expectation) error {
	r, want := l.route(p), l.expected[p]
	if p.DNS() {
		return l.checkName(r)
	}
	if err := l.checkOutsideName(r); err != nil {
		return err
	}
	guard, sockets := l.guard(p, slices.Concat(want.May, before.May)...), []int{0}
	if (p.Path == model.VIP || p.Path == model.Ingress) && len(l.world.Backends(p.Name)) > 1 {
		sockets = make([]int, l.spread)
	}
	err := l.converge(p, forbidden, func(time.Duration) error {
		var late atomic.Pointer[string]
		t := l.ticket(func(receiver string) {
			guard(receiver)
			if !slices.Contains(want.May, receiver) {
				late.Store(&receiver)
			}
		})
		_ = together(sockets, func(int) error { return l.send(r, t, ticketSize, silence) })
		if receiver := late.Load(); receiver != nil {
			return fmt.Errorf("%s received it", *receiver)
		}
		return nil
	})
	if err != nil {
		return err
	}
	size := []int{largeStream, largeDatagram}[digit(p.UDP)]
	if want.Unfragmented {
		size = 1200
	}
	if !want.Must {
		if p.UDP { // no reply is due, but the servers report what they receive
			_, _ = l.send(r, l.ticket(guard), size, silence/8), l.continueFlow(r, guard, silence/8)
		}
		return nil
	}
	answered := func(a aspect, size int) func() error {
		return func() error {
			return l.converge(p, a, func(timeout time.Duration) error {
				return allOf(sockets, func(int) error { return l.send(r, l.ticket(guard), size, timeout) })
			})
		}
	}
	if err := inOrder(answered(small, ticketSize), answered(large, size)); err != nil || !p.UDP {
		return err
	}
	return l.converge(p, longLived, func(timeout time.Duration) error { return l.continueFlow(r, guard, timeout) })
}

func (l *lab) continueFlow(r route, guard func(string), timeout time.Duration) error {
	f, err := l.flow(r)
	if err != nil {
		return err
	}
	return l.echo(f, l.ticket(func(receiver string) {
		if !f.established.Swap(true) {
			guard(receiver)
		}
	}), ticketSize, timeout)
}

// explainer returns the host on which a user would ask why, and the sender's name there; nil if no one daemon can know.
func (l *lab) explainer(r route) (h *host, from string) {
	number, from := cmp.Or(r.Host, r.From.Host), cmp.Or(r.From.Container, "host")
	switch want := l.expected[r.Probe]; {
	case r.DNS() || (!want.Must && len(want.May) > 0) || !l.world.Linked(r.From.Host, number) || l.host(number).server.Dnet == nil:
		return nil, ""
	case r.From.Host == 0:
		from = r.source.String()
	case r.From.Host != number && r.From.Container != "":
		return nil, ""
	case r.From.Host != number:
		from = lanAddress(r.From.Host, r.IPv6).String()
	}
	return l.host(number), from
}

// checkWhy checks that the verdict of why agrees with the model and, for TCP, with a real connection. It accepts "unknown"
// only during an outage, when the receiver's host may be unreachable.
func (l *lab) checkWhy(p model.Probe) error {
	r, must := l.route(p), l.expected[p].Must
	if err := l.checkOutsideName(r); err != nil {
		return err
	}
	return l.converge(p, why, func(timeout time.Duration) error {
		// The userland proxy accepts a connection before it knows whether a container does.
		if compare := !p.UDP && (must || p.Host == 0); compare {
			if connects := l.realOutcome(r, map[bool]time.Duration{false: silence, true: timeout}[must]); (connects == httpapi.OutcomeArrives) != must {
				return fmt.Errorf("a real connection has the outcome %q", connects)
			}
		}
		return l.askWhy(p, func(outcome string) bool {
			if outcome == httpapi.OutcomeUnknown {
				return l.world.Outage.Host != 0
			}
			return (outcome == httpapi.OutcomeArrives) == must
		})
	})
}

// askWhy traces a probe as the command dnet why does. If agrees rejects the outcome, it returns an error that includes the
// trace.
func (l *lab) askWhy(p model.Probe, agrees func(outcome string) bool) error {
	r := l.route(p)
	h, from := l.explainer(r)
	if p.Host != 0 && !p.Loopback {
		r.to = netip.AddrPortFrom(h.local(p.IPv6), r.to.Port())
	}
	q := httpapi.Question{From: from, To: cmp.Or(l.bareName(p), r.to.Addr().String()), Port: int(r.to.Port()), Protocol: p.Protocol(), Connect: new(true)}
	e, err := h.api.Why(l.ctx, q)
	if err != nil || agrees(e.Outcome) {
		return err
	}
	var steps []string
	for _, s := range e.Steps {
		steps = append(steps, s.Where+": "+s.What)
	}
	return fmt.Errorf("%s$ dnet why %s %s/%s says %q:\n\t%s", h, from, net.JoinHostPort(q.To, fmt.Sprint(q.Port)), p.Protocol(), e.Outcome, strings.Join(steps, "\n\t"))
}

// checkHealth wants no drift and no error from doctor on a host whose packets agree with the model.
func (h *host) checkHealth() error {
	return inOrder(h.awaitRepair, func() error {
		findings, err := h.api.Doctor(h.lab.ctx)
		for _, f := range findings {
			if f.Level == "error" {
				err = errors.Join(err, fmt.Errorf("%s$ dnet doctor: %s: %s", h, f.Check, f.Message))
			}
		}
		return err
	})
}
