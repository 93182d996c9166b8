package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// Kinds of background work that undo other programs' changes to the host's firewall and links. Link repairs are queued
// by owner tag, such as "network/ID".
const (
	KindFirewall = "the firewall"
	kindLinks    = "links that another program changed"
)

const (
	// lossSettle is how long to wait before repairing a link that has disappeared. If one of our own operations deleted
	// the link, the wait gives that operation time to finish.
	lossSettle = 10 * time.Millisecond
	// firstPause and lastPause bound the backoff for an object that is lost again right after being restored. The
	// backoff is needed because a container can keep taking its own link down.
	firstPause = time.Second
	lastPause  = time.Minute
	// lastConflictPause bounds the backoff while another operation holds the lock that a repair needs. It is short,
	// because a busy network's lock may be free only for moments.
	lastConflictPause = 100 * time.Millisecond
)

// Watch repairs the changes that other programs make to our kernel state, in the background, until ctx is done. It
// returns as soon as the watches are set up. The "run" callback is given a function, and must start that function in a
// new goroutine.
func (c *Core) Watch(ctx context.Context, run func(func(context.Context))) {
	run(c.pollKept)
	c.Queue.Handle(KindFirewall, c.restoreFirewall)
	switch err := c.host.Firewall().Watch(ctx, func() { c.Queue.Add(KindFirewall, "") }); {
	case err == nil:
		c.Queue.Add(KindFirewall, "") // catch changes made before the watch began
	case !errors.Is(err, cnm.Unsupported):
		c.log.Error("cannot watch the firewall; changes by other programs stay until Repair", "error", err)
	}
	pauses, conflicts := make(map[string]*pause), make(map[string]*retry) // by owner tag
	c.Queue.HandleTogether(kindLinks, func(ctx context.Context, owners []string) map[string]error {
		c.restoreLinks(ctx, owners, pauses, conflicts)
		return nil
	})
	err := c.host.Watch(ctx, func(owners []string) {
		for _, owner := range owners {
			foreign := OwnerID("link", owner)
			if foreign == "" {
				c.Queue.Add(kindLinks, owner)
			}
			if parent := cmp.Or(foreign, OwnerID("parent", owner)); parent != "" {
				c.restoreChildren(parent)
			}
		}
	})
	if err != nil {
		c.log.Error("cannot watch links and addresses; changes by other programs stay until Repair", "error", err)
	}
}

// restoreChildren queues a repair of the networks whose parent is the given link or a VLAN on it. That also repairs their
// containers. It runs for every new link on the host, so to stay cheap, it reads only the networks' options.
func (c *Core) restoreChildren(link string) {
	for _, n := range c.View().Networks() {
		for key, parent := range n.Options {
			if strings.EqualFold(key, "parent") && (parent == link || strings.HasPrefix(parent, link+".")) {
				c.Queue.Add(kindLinks, n.Owner())
			}
		}
	}
}

// restoreFirewall restores the firewall rules after another program changed them. It does not take the record locks,
// because a container can stall an operation that holds one, and all containers are exposed until the rules are back.
func (c *Core) restoreFirewall(ctx context.Context, _ string) error {
	changes, err := c.host.Firewall().Restore(ctx)
	if changes > 0 {
		c.log.Warn("another program changed the firewall; restored", "changes", changes)
	}
	if changes > 0 && err == nil {
		c.Repaired(fmt.Sprintf("the firewall, which another program had changed: %d changes", changes))
	}
	return err
}

// restoreLinks restores the lost links, addresses and routes of the networks and endpoints with the given owner tags. A
// failure is not retried, because a parent link may be gone for good. If the parent comes back, that queues another repair.
func (c *Core) restoreLinks(ctx context.Context, owners []string, pauses map[string]*pause, conflicts map[string]*retry) {
	select {
	case <-ctx.Done():
		return
	case <-time.After(lossSettle):
	}
	for _, owner := range owners {
		if wait := pauses[owner].left(); wait > 0 {
			time.AfterFunc(wait, func() { c.Queue.Add(kindLinks, owner) })
			continue
		}
		restored, busy, err := c.RestoreOwner(ctx, owner)
		if !slices.Contains(busy, owner) {
			delete(conflicts, owner)
		}
		// Retry only what was skipped. Among many networks, a whole pass rarely finds every lock free.
		for _, skipped := range busy {
			conflicts[skipped] = c.retryLinks(skipped, conflicts[skipped])
		}
		if err != nil && !errors.Is(err, cnm.Conflict) && ctx.Err() == nil {
			c.log.Error("restore what other programs changed on the host", "owner", owner, "error", err)
		}
		if restored {
			pauses[owner] = pauses[owner].next()
		} else if pauses[owner].left() == 0 {
			delete(pauses, owner)
		}
	}
}

// retryLinks requeues a link repair that could not run because another operation held the lock. The first retry is
// queued at once, and later retries use exponential backoff. The parameter r is the backoff state that the previous
// call returned, or nil for the first retry.
func (c *Core) retryLinks(owner string, r *retry) *retry {
	if r == nil {
		c.Queue.Add(kindLinks, owner)
		return &retry{pause: backoff.Backoff{First: lossSettle, Max: lastConflictPause}}
	}
	if r.timer != nil {
		r.timer.Stop()
	}
	r.timer = time.AfterFunc(r.pause.Next(), func() { c.Queue.Add(kindLinks, owner) })
	return r
}

// pause is the backoff state of a network or endpoint whose links keep disappearing.
type pause struct {
	until  time.Time
	length backoff.Backoff
}

func (p *pause) left() time.Duration {
	if p == nil {
		return 0
	}
	return max(0, time.Until(p.until))
}

// next returns the backoff state to use after the links have disappeared again. The first disappearance is repaired
// without delay.
func (p *pause) next() *pause {
	if p == nil || time.Since(p.until) > lastPause {
		return &pause{time.Now(), backoff.Backoff{First: firstPause, Max: lastPause}}
	}
	p.until = time.Now().Add(p.length.Next())
	return p
}

// RestoreOwner repairs the kernel objects that have the given owner tag, such as "network/ID". It reports whether any
// of them differed from the desired state. An empty tag repairs all networks. The tag is empty after an IP address was
// deleted, because the kernel's notification does not identify the address's owner. The result busy has the tags of the
// networks and sandboxes that another operation had locked.
func (c *Core) RestoreOwner(ctx context.Context, owner string) (restored bool, busy []string, err error) {
	v := c.View()
	var networks []*cnm.Network
	var sandboxes []*cnm.Sandbox
	if ep := v.Endpoint(OwnerID("endpoint", owner)); ep != nil {
		if sb := v.Sandbox(ep.SandboxID); sb != nil {
			sandboxes = append(sandboxes, sb)
		}
	} else if sb := v.Sandbox(OwnerID("sandbox", owner)); sb != nil {
		sandboxes = append(sandboxes, sb)
	} else if n := v.Network(OwnerID("network", owner)); n != nil {
		networks = append(networks, n)
		// Deleting a bridge detaches its ports, so repair its sandboxes too.
		for _, ep := range v.EndpointsOf(n.ID) {
			if sb := v.Sandbox(ep.SandboxID); sb != nil && !slices.Contains(sandboxes, sb) {
				sandboxes = append(sandboxes, sb)
			}
		}
	} else if owner == "" || OwnerID("parent", owner) != "" {
		networks = v.Networks()
	}
	if len(networks)+len(sandboxes) == 0 {
		return false, nil, nil
	}
	r := &Repair{Try: true}
	err = c.RepairSome(ctx, r, networks, sandboxes)
	if len(r.Differences) == 0 {
		return false, r.Busy, err
	}
	var details []string
	for _, d := range r.Differences {
		c.log.Warn("another program changed links managed by dnet; restored", "subject", d.Subject, "changes", d.Changes)
		details = append(details, fmt.Sprintf("%s: %d differences", d.Subject, len(d.Changes)))
	}
	c.Repaired(details...)
	return true, r.Busy, err
}
