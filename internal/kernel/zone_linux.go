package kernel

import (
	"context"
	"log/slog"
	"sync"

	"github.com/docker/libnetwork/internal/kernel/firewalld"
	"github.com/docker/libnetwork/internal/netstate"
)

// zone keeps our links in a firewalld zone. Otherwise firewalld would reject packets forwarded to them, and VXLAN
// packets that arrive over WireGuard.
type zone struct {
	client *firewalld.Client
	log    *slog.Logger

	mu sync.Mutex
	// links maps each link's name to the firewall rules that require the link to be in the zone.
	links map[string]map[netstate.Intent]bool
}

// openZone connects to firewalld and adds the links that the firewall already has rules for. It returns nil if the host
// has no D-Bus to find firewalld on.
func (f *firewall) openZone(ctx context.Context, filter filter) (*zone, error) {
	if f.options.Bus == "" && f.h.path != "" {
		return nil, nil
	}
	client, err := firewalld.Open(ctx, firewalld.Options{Address: f.options.Bus, Log: f.h.log})
	if err != nil {
		return nil, err
	}
	z := &zone{client: client, log: f.h.log, links: make(map[string]map[netstate.Intent]bool)}
	parts, err := filter.Observe(ctx)
	if err != nil {
		z.close()
		return nil, err
	}
	var held netstate.Changes
	for _, p := range parts {
		for _, i := range p.Intents {
			held = append(held, netstate.Change{Verb: netstate.Add, Owner: p.Owner, Object: i})
		}
	}
	// If firewalld refuses to add the links to the zone, log the error and continue: the rest of the firewall still
	// works.
	if err := z.follow(ctx, held); err != nil {
		z.log.Error("firewalld rejects traffic to containers", "error", err)
	}
	return z, nil
}

// follow updates the zone after firewall changes. A failure to remove a link is only logged, since the link is about to
// be deleted.
func (z *zone) follow(ctx context.Context, changes netstate.Changes) error {
	if z == nil {
		return nil
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	var come, gone []string
	for _, c := range changes {
		i, ok := c.Object.(netstate.Intent)
		if !ok || (i.Kind != netstate.Inbound && i.Kind != netstate.Encrypting) {
			continue
		}
		held := z.links[i.Link]
		switch {
		case c.Verb == netstate.Add && held == nil:
			z.links[i.Link] = map[netstate.Intent]bool{i: true}
			come = append(come, i.Link)
		case c.Verb == netstate.Add:
			held[i] = true
		case held[i]:
			delete(held, i)
			if len(held) == 0 {
				delete(z.links, i.Link)
				gone = append(gone, i.Link)
			}
		}
	}
	if len(gone) > 0 {
		if err := z.client.Remove(ctx, gone...); err != nil {
			z.log.Warn("firewalld still lists deleted links", "error", err)
		}
	}
	if len(come) == 0 {
		return nil
	}
	return z.client.Add(ctx, come...)
}

// watch calls notify after each firewalld reload, which may have flushed our rules too.
func (z *zone) watch(ctx context.Context, group *sync.WaitGroup, notify func()) {
	if z == nil {
		return
	}
	group.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-z.client.Reloaded():
				notify()
			}
		}
	})
}

func (z *zone) close() {
	if z != nil {
		// Ignore the result, because Close always returns nil.
		_ = z.client.Close()
	}
}
