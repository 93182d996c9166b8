package outbound

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/resolver"
)

const (
	// shortestLife covers clients that cache an answer beyond its TTL, as the JVM does for 30 seconds.
	shortestLife, longestLife = 30 * time.Second, 24 * time.Hour
	// slack is added to a grant, so that answers within that time need no change of the firewall.
	slack = 10 * time.Second
	// mostGrants and mostAliases bound what one container takes. Beyond them, the eighth that expires first is dropped.
	mostGrants, mostAliases = 1 << 15, 1 << 12
	// grantsEach bounds those of one answer.
	grantsEach = 1 << 11
)

// container is what the feature knows of a sandbox. It implements resolver.Gate.
type container struct {
	f     *Feature
	id    string
	known atomic.Pointer[rules]
	// learns is set before the first grant, so that changes of the records wait for the grants to follow.
	learns atomic.Bool

	mu sync.Mutex // guards what follows, and is held while the firewall changes
	// links are the ports that have the grants.
	links  []string
	grants leases[target]
	// aliases are the targets of CNAME records, which some clients ask for themselves.
	aliases leases[string]
}

// target is an address with a port, as in netstate.Grant.
type target struct {
	address  netip.Addr
	protocol netstate.Protocol
	port     uint16
}

// lease lasts for a while, because of an allowed name.
type lease struct {
	name  string
	until time.Time
}

// leases is a map that sheds what has expired. The zero value is empty.
type leases[K comparable] struct {
	all map[K]lease
	// swept is how many were left by the last sweep.
	swept int
}

func (l *leases[K]) put(key K, value lease) {
	if l.all == nil {
		l.all = make(map[K]lease)
	}
	l.all[key] = value
}

// valid returns the name of a lease that has not expired; empty if there is none.
func (l *leases[K]) valid(key K, now time.Time) string {
	if value := l.all[key]; value.until.After(now) {
		return value.name
	}
	return ""
}

// crowded forgets expired leases now and then, and returns the valid ones that must go to keep within the limit after room more.
func (l *leases[K]) crowded(room, limit int, now time.Time) []K {
	const few = 64
	if len(l.all) < 2*l.swept+few && len(l.all)+room <= limit {
		return nil
	}
	maps.DeleteFunc(l.all, func(_ K, value lease) bool { return !value.until.After(now) })
	kept := limit - limit/8
	if l.swept = len(l.all); l.swept <= kept {
		return nil
	}
	type entry struct {
		key   K
		until time.Time
	}
	all := make([]entry, 0, len(l.all))
	for key, value := range l.all {
		all = append(all, entry{key, value.until})
	}
	slices.SortFunc(all, func(a, b entry) int { return b.until.Compare(a.until) })
	var out []K
	for _, e := range all[kept:] {
		out = append(out, e.key)
	}
	return out
}

func (l *leases[K]) remove(keys []K) {
	for _, key := range keys {
		delete(l.all, key)
	}
}

// originOf returns the allowed name whose CNAME chain has led to a name; empty if none has.
func (c *container) originOf(name string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.aliases.valid(name, time.Now())
}

// Answered implements resolver.Gate.
func (c *container) Answered(name string, records []resolver.Resolved) error {
	lookup := Lookup{SandboxID: c.id, Name: name}
	for _, record := range records {
		if record.Address.IsValid() {
			lookup.Addresses = append(lookup.Addresses, record.Address)
		}
	}
	if len(lookup.Addresses) > 0 {
		c.f.report(lookup)
	}
	if !c.rules().Selected() {
		return nil
	}
	c.learns.Store(true)
	c.mu.Lock()
	defer c.mu.Unlock()
	r, now := c.rules(), time.Now()
	err := c.grant(r, c.missing(r, name, records, now), now)
	if r.Audit {
		return nil // an audit withholds no answer
	}
	return err
}

// missing notes the aliases in an answer, and returns the grants that it needs and that the container lacks.
func (c *container) missing(r *rules, name string, records []resolver.Resolved, now time.Time) map[target]lease {
	out := make(map[target]lease)
	for _, origin := range []string{c.aliases.valid(name, now), name} {
		ports := r.ports(origin)
		if len(ports) == 0 {
			continue
		}
		for _, record := range records {
			needed := now.Add(min(max(record.TTL, shortestLife), longestLife))
			if record.Alias != "" {
				c.aliases.remove(c.aliases.crowded(1, mostAliases, now))
				c.aliases.put(record.Alias, lease{origin, needed})
			} else if r.outside(record.Address) {
				for _, t := range targets(record.Address, ports) {
					if c.grants.all[t].until.Before(needed) && len(out) < grantsEach {
						out[t] = lease{origin, needed.Add(slack)}
					}
				}
			}
		}
	}
	return out
}

func targets(address netip.Addr, ports []cnm.PolicyPorts) (out []target) {
	for _, p := range ports {
		for port := int(p.Port); port <= int(p.PortEnd); port++ {
			out = append(out, target{address, netstate.Protocol(p.Protocol), uint16(port)})
		}
	}
	return out
}

// outside reports whether a DNS answer may open an address. Whoever controls a name could otherwise point it at the host's
// neighbours, a cloud's metadata service or another container.
func (m *moment) outside(address netip.Addr) bool {
	address, public := cnm.PublicAddress(address)
	return public && !slices.ContainsFunc(m.subnets(), func(p netip.Prefix) bool { return p.Contains(address) })
}

// grant adds grants to the firewall. The caller holds mu.
func (c *container) grant(r *rules, fresh map[target]lease, now time.Time) error {
	ctx := context.Background() // nothing waits but for the kernel
	if !slices.Equal(c.links, r.links) {
		if err := c.follow(ctx, r, false); err != nil {
			return err
		}
	}
	if len(fresh) == 0 {
		return nil
	}
	evicted := slices.DeleteFunc(c.grants.crowded(len(fresh), mostGrants, now), func(t target) bool { _, renewed := fresh[t]; return renewed })
	var changes []netstate.Grant
	for _, t := range evicted {
		changes = t.on(changes, c.links, lease{}, now)
	}
	for t, l := range fresh {
		changes = t.on(changes, c.links, l, now)
	}
	if err := c.f.Firewall.Grant(ctx, changes); err != nil {
		return err
	}
	c.grants.remove(evicted)
	for t, l := range fresh {
		c.grants.put(t, l)
	}
	return nil
}

// on appends the grant for each link. The zero lease revokes it.
func (t target) on(out []netstate.Grant, links []string, l lease, now time.Time) []netstate.Grant {
	for _, link := range links {
		out = append(out, netstate.Grant{Link: link, Address: t.address, Protocol: t.protocol, Port: t.port, Name: l.name, Life: max(l.until.Sub(now), 0)})
	}
	return out
}

// follow revokes what the rules no longer allow, and moves the rest to the container's current links. With rewrite, it does not rely on
// what the firewall had. The caller holds mu.
func (c *container) follow(ctx context.Context, r *rules, rewrite bool) error {
	gone := slices.DeleteFunc(slices.Clone(c.links), func(link string) bool { return slices.Contains(r.links, link) })
	come := slices.DeleteFunc(slices.Clone(r.links), func(link string) bool { return !rewrite && slices.Contains(c.links, link) })
	var changes []netstate.Grant
	var ended []target
	now := time.Now()
	for t, l := range c.grants.all {
		allowed := slices.ContainsFunc(r.ports(l.name), func(p cnm.PolicyPorts) bool { return p.Cover(uint8(t.protocol), t.port) })
		switch {
		case !l.until.After(now):
			ended = append(ended, t)
		case allowed && r.outside(t.address):
			changes = t.on(t.on(changes, gone, lease{}, now), come, l, now)
		default:
			changes, ended = t.on(changes, c.links, lease{}, now), append(ended, t)
		}
	}
	if len(changes) > 0 {
		if err := c.f.Firewall.Grant(ctx, changes); err != nil {
			return err
		}
	}
	c.grants.remove(ended)
	c.links = r.links
	return nil
}

// applyGrants is the handler of kindGrants.
func (f *Feature) applyGrants(ctx context.Context, id string) error {
	if id == "" {
		return f.adopt(ctx)
	}
	known, is := f.containers.Load(id)
	if !is {
		return nil
	}
	c := known.(*container)
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.follow(ctx, c.rules(), false)
	if err == nil && f.View().Sandbox(id) == nil {
		f.containers.Delete(id)
	}
	return err
}

// adopt takes over the grants of an earlier process, revokes those that no policy allows, and adds those that the firewall has lost.
func (f *Feature) adopt(ctx context.Context) error {
	if !f.now.Load().used() {
		return nil
	}
	found, err := f.Firewall.Granted(ctx)
	if err != nil {
		return err
	}
	byLink, now := make(map[string][]netstate.Grant), time.Now()
	for _, g := range found {
		byLink[g.Link] = append(byLink[g.Link], g)
	}
	var errs []error
	for _, sb := range f.View().Sandboxes() {
		if c := f.container(sb.ID); c != nil && c.rules().Selected() {
			errs = append(errs, c.adopt(ctx, byLink, now))
		}
	}
	orphans := slices.Concat(slices.Collect(maps.Values(byLink))...)
	for i := range orphans {
		orphans[i].Life = 0
	}
	return errors.Join(append(errs, f.Firewall.Grant(ctx, orphans))...)
}

// adopt takes the grants of the container's links out of those that were found.
func (c *container) adopt(ctx context.Context, found map[string][]netstate.Grant, then time.Time) error {
	c.learns.Store(true)
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.rules()
	for _, link := range r.links {
		for _, g := range found[link] {
			if t := (target{g.Address, g.Protocol, g.Port}); c.grants.valid(t, then) == "" {
				c.grants.put(t, lease{g.Name, then.Add(g.Life)})
			}
		}
		if delete(found, link); !slices.Contains(c.links, link) {
			c.links = append(slices.Clip(c.links), link)
		}
	}
	return c.follow(ctx, r, true)
}
