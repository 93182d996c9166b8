package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// Kinds of scope for what other programs change: the host's firewall, and its links by their owners.
const (
	KindFirewall = "the firewall"
	kindLinks    = "links that another program changed"
)

const (
	// lossSettle is how long a loss waits: the operation that takes a link away itself is done by then.
	lossSettle = 10 * time.Millisecond
	// firstPause and lastPause are how long something is left as it is that was lost again right after
	// it was restored: longer each time, since a container can take its own link down for ever.
	firstPause = time.Second
	lastPause  = time.Minute
)

// Watch has the queue restore what other programs change, until ctx is done. It returns when it is watching, and has run start its
// goroutine.
func (c *Core) Watch(ctx context.Context, run func(func(context.Context))) {
	run(c.pollKept)
	c.Queue.Handle(KindFirewall, c.restoreFirewall)
	switch err := c.host.Firewall().Watch(ctx, func() { c.Queue.Add(KindFirewall, "") }); {
	case err == nil:
		c.Queue.Add(KindFirewall, "") // for what may have changed before
	case !errors.Is(err, cnm.Unsupported):
		c.log.Error("cannot watch the firewall; changes by other programs stay until Repair", "error", err)
	}
	pauses := make(map[string]*pause) // by owner
	c.Queue.HandleTogether(kindLinks, func(ctx context.Context, owners []string) map[string]error {
		c.restoreLinks(ctx, owners, pauses)
		return nil
	})
	err := c.host.Watch(ctx, func(owners []string) {
		for _, owner := range owners {
			c.Queue.Add(kindLinks, owner)
		}
	})
	if err != nil {
		c.log.Error("cannot watch links and addresses; changes by other programs stay until Repair", "error", err)
	}
}

// restoreFirewall takes no lock of an operation: a container can prolong those, and until the firewall is back all containers are open.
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

// restoreLinks restores the links, addresses and routes that owners have lost. A failure is not retried: a parent may be gone for good.
func (c *Core) restoreLinks(ctx context.Context, owners []string, pauses map[string]*pause) {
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
		restored, err := c.RestoreOwner(ctx, owner)
		if errors.Is(err, cnm.Conflict) {
			c.Queue.Add(kindLinks, owner)
		} else if err != nil && ctx.Err() == nil {
			c.log.Error("restore what other programs changed on the host", "owner", owner, "error", err)
		}
		if restored {
			pauses[owner] = pauses[owner].next()
		} else if pauses[owner].left() == 0 {
			delete(pauses, owner)
		}
	}
}

// pause is how long something is left as it is.
type pause struct {
	until  time.Time
	length time.Duration
}

func (p *pause) left() time.Duration {
	if p == nil {
		return 0
	}
	return max(0, time.Until(p.until))
}

// next returns the pause after another loss. The first one is none.
func (p *pause) next() *pause {
	if p == nil || time.Since(p.until) > lastPause {
		return &pause{until: time.Now()}
	}
	length := min(max(2*p.length, firstPause), lastPause)
	return &pause{time.Now().Add(length), length}
}

// RestoreOwner makes true again what the records say of an owner, and reports whether something
// differed. An empty owner stands for all networks: whose an address was is not known.
func (c *Core) RestoreOwner(ctx context.Context, owner string) (restored bool, err error) {
	v := c.View()
	var networks []*cnm.Network
	var sandboxes []*cnm.Sandbox
	if ep := v.Endpoint(OwnerID("endpoint", owner)); ep != nil {
		if sb := v.Sandbox(ep.SandboxID); sb != nil {
			sandboxes = append(sandboxes, sb)
		}
	} else if n := v.Network(OwnerID("network", owner)); n != nil {
		networks = append(networks, n)
		// Ports of a bridge that was deleted are ports of none.
		for _, ep := range v.EndpointsOf(n.ID) {
			if sb := v.Sandbox(ep.SandboxID); sb != nil && !slices.Contains(sandboxes, sb) {
				sandboxes = append(sandboxes, sb)
			}
		}
	} else if owner == "" || OwnerID("parent", owner) != "" {
		networks = v.Networks()
	}
	if len(networks)+len(sandboxes) == 0 {
		return false, nil
	}
	r := &Repair{Try: true}
	err = c.RepairSome(ctx, r, networks, sandboxes)
	if len(r.Differences) == 0 {
		return false, err
	}
	var details []string
	for _, d := range r.Differences {
		c.log.Warn("another program changed links managed by dnet; restored", "subject", d.Subject, "changes", d.Changes)
		details = append(details, fmt.Sprintf("%s: %d differences", d.Subject, len(d.Changes)))
	}
	c.Repaired(details...)
	return true, err
}
