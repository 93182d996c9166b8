package rig

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/util/backoff"
)

// Router stands for a provider's router, and for the command with which hosts make it move a routed floating address. The zero Router
// obeys at once.
type Router struct {
	mu       sync.Mutex // guards what follows
	behave   func(Attempt) Outcome
	routes   map[netip.Addr]*Host
	attempts []Attempt
}

// Attempt is one run of a host's command.
type Attempt struct {
	// Number counts the attempts of all hosts, from zero.
	Number  int
	Host    *Host
	At      time.Time
	Command []string
	// Environment has the variables that the daemon adds.
	Environment []string
	// Quorum is true if the host reached the store at that moment.
	Quorum bool
}

// Outcome is what comes of an attempt.
type Outcome struct {
	// Delay is how long the command runs. Unless it fails, the route moves after that time, even if the command was killed.
	Delay time.Duration
	Err   error
}

// Behave sets the function that decides the outcome of each attempt. Nil makes all succeed at once.
func (r *Router) Behave(behave func(Attempt) Outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.behave = behave
}

// Route returns the host that an address is routed to, or nil.
func (r *Router) Route(address netip.Addr) *Host {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.routes[address]
}

// Attempts returns all attempts so far.
func (r *Router) Attempts() []Attempt {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.attempts)
}

func (r *Router) begin(a Attempt) (out Outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a.Number = len(r.attempts)
	r.attempts = append(r.attempts, a)
	if r.behave != nil {
		out = r.behave(a)
	}
	return out
}

func (r *Router) move(address netip.Addr, to *Host) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.routes == nil {
		r.routes = make(map[netip.Addr]*Host)
	}
	r.routes[address] = to
}

// RunCommand implements kernel.Ports.
func (p ports) RunCommand(ctx context.Context, command, environment []string) error {
	h, c := p.machine.host, p.machine.host.cluster
	address, err := netip.ParseAddr(strings.TrimPrefix(environment[0], "DNET_FLOATING_ADDRESS="))
	if err != nil {
		return fmt.Errorf("the environment %q does not start with an address: %w", environment, err)
	}
	if err := p.process.check(); err != nil {
		return err
	}
	quorum := (&client{server: c.Store, uplink: &h.Uplink}).answers() && !h.Uplink.Revoked()
	outcome := c.Router.begin(Attempt{Host: h, At: time.Now(), Command: command, Environment: environment, Quorum: quorum})
	c.Logf("COMMAND %s routes %s: %+v", h, address, outcome)
	if outcome.Err == nil {
		time.AfterFunc(outcome.Delay, func() { c.Router.move(address, h) })
	}
	if err := backoff.Sleep(ctx, outcome.Delay); err != nil {
		return err
	}
	return outcome.Err
}
