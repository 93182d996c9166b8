package floating

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/plaintext"
)

// errWithdrawn is the cancellation cause that makes a candidate give up its address. Any other cause leaves the address in
// the kernel.
var errWithdrawn = errors.New("this host is no longer a candidate")

// status is a snapshot of a candidate's state that other goroutines may read.
type status struct {
	cnm.Candidacy
	onSegment bool
	// holder is the MAC address of the machine that answers for the address, if this host is a standby.
	holder netstate.MAC
	// advertised is true if the machine with the address recently sent an ElectionHold message, which shows that its
	// daemon is running.
	advertised bool

	// route is the store's record of a routed address, as last read. unconfirmed is the error of the last read, if any.
	route       cnm.RouteHolder
	unconfirmed string
}

// candidate is the handle of the goroutine that runs an [elector] or a [router].
type candidate struct {
	feature *Feature
	address netip.Addr
	stop    context.CancelCauseFunc
	done    chan struct{}
	status  atomic.Pointer[status]

	mu sync.Mutex // guards ring
	// ring cancels the context that listen returned last.
	ring context.CancelFunc
}

func newCandidate(f *Feature, first cnm.Candidacy) *candidate {
	c := &candidate{feature: f, address: first.Address, done: make(chan struct{}), ring: func() {}}
	c.status.Store(&status{Candidacy: first})
	return c
}

func (c *candidate) start(ctx context.Context, run func(context.Context)) *candidate {
	ctx, c.stop = context.WithCancelCause(ctx)
	go func() {
		defer close(c.done)
		run(ctx)
	}()
	return c
}

func (c *candidate) ended() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// listen returns a context that ends at the next call of wake. Call it before reading what wake reports a change of.
func (c *candidate) listen(ctx context.Context) (woken context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ring()
	woken, c.ring = context.WithCancel(ctx)
	return woken
}

// wake makes the goroutine look at the host's addresses and the records again.
func (c *candidate) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ring()
}

// setStatus updates the snapshot. If the status has changed in a way that matters to other hosts, it queues an update of
// this host's record in the cluster store.
func (c *candidate) setStatus(is status) {
	// Other hosts would refuse this host's whole record for a control character.
	is.Problem, is.CommandError = plaintext.Sanitize(is.Problem), plaintext.Sanitize(is.CommandError)
	was := c.status.Load()
	if *was == is {
		return
	}
	c.status.Store(&is)
	warn := func(message, was, is string) {
		if is != was && is != "" {
			c.feature.Log.Warn(message, "address", c.address, "reason", is)
		}
	}
	warn("this host cannot take a floating address", was.Problem, is.Problem)
	if is.Routed {
		warn("this host cannot answer outside clients at a floating address", was.Fault, is.Fault)
	} else {
		warn("the election of a floating address is failing", was.Fault, is.Fault)
	}
	warn("the command of a floating address has failed; retrying", was.CommandError, is.CommandError)
	if is.Candidacy != was.Candidacy || is.onSegment != was.onSegment {
		c.feature.Core.Queue.Add(kindPublish, "")
	}
}
