package egress

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// This file keeps the firewall in sync with each container's grants: the addresses that DNS answers have allowed.

// maxGrants is the maximum number of (address, port) pairs that DNS answers can allow for one container. When the
// maximum is exceeded, one eighth of the pairs are dropped, starting with those that expire soonest.
const maxGrants = 1 << 15

// commit updates the firewall entries of the addresses that DNS answers have allowed. The caller holds c.writing.
//
// The "next" map gives each address's new state, and commit may add addresses to the map. If the container's bridge
// ports have changed, commit also moves all other allowed addresses to the new ports. If rewrite is true, commit writes
// even the entries that the firewall should already have.
func (c *container) commit(ctx context.Context, r *rules, next map[netip.Addr]grant, rewrite bool) error {
	if !slices.Equal(c.links, r.links) {
		c.reconsider(r, next)
	}
	c.evict(next)
	var changes []netstate.Grant
	now := time.Now()
	for address, is := range next {
		was := c.grants[address]
		for _, link := range c.links {
			if len(was.ports) > 0 && (len(is.ports) == 0 || !slices.Contains(r.links, link)) {
				changes = append(changes, netstate.Grant{Link: link, Address: address, Close: was.ports})
			}
		}
		for _, link := range r.links {
			if g, differs := is.after(was, rewrite || !slices.Contains(c.links, link), now); differs {
				g.Link, g.Address = link, address
				changes = append(changes, g)
			}
		}
	}
	if slices.ContainsFunc(changes, func(g netstate.Grant) bool { return slices.ContainsFunc(g.Open, isChecked) }) {
		if err := c.f.serveQueue(ctx); err != nil {
			return err
		}
	}
	if len(changes) > 0 {
		if err := c.f.Firewall.Grant(ctx, changes); err != nil {
			return err
		}
	}
	c.store(r, next)
	return nil
}

// after returns the firewall update that takes an allowed address from its old state, "was", to its new state, g. If
// rewrite is true, the update also repeats the ports that are already allowed. The "differs" result reports whether the
// update must be applied. It is always false if g allows no ports.
func (g grant) after(was grant, rewrite bool, now time.Time) (out netstate.Grant, differs bool) {
	if len(g.ports) == 0 {
		return out, false
	}
	out = netstate.Grant{Close: was.lacking(g), Names: g.storedNames(), Life: max(g.until.Sub(now), 0) + slack}
	sameNames := slices.Equal(slices.Sorted(slices.Values(out.Names)), slices.Sorted(slices.Values(was.storedNames())))
	if rewrite || !slices.Equal(g.ports, was.ports) {
		out.Open = g.ports
	} else if !sameNames {
		out.Open = g.ports[:1] // only the DNS names changed, and rewriting one port's entry is enough to store them
	}
	return out, len(out.Open) > 0 || !g.until.Equal(was.until)
}

func (c *container) store(r *rules, next map[netip.Addr]grant) {
	var first time.Time
	c.mu.Lock()
	for address, is := range next {
		c.size += len(is.ports) - len(c.grants[address].ports)
		if len(is.ports) == 0 {
			delete(c.grants, address)
			continue
		}
		c.grants[address] = is
		if first.IsZero() || is.until.Before(first) {
			first = is.until
		}
	}
	c.links = r.links
	c.mu.Unlock()
	c.claimAddresses(r.addresses)
	if !first.IsZero() {
		c.f.sweepBy(first)
	}
}

// reconsider applies the policies r to the addresses that DNS answers have allowed for the container. It stores each
// address's new state in the "next" map, and skips addresses that are already in that map.
func (c *container) reconsider(r *rules, next map[netip.Addr]grant) {
	for address, was := range c.grants {
		if _, decided := next[address]; !decided {
			next[address] = c.decide(r, address, was.holders)
		}
	}
}

// decide returns the ports and expiry that the policies r allow for an address, given the DNS names that resolved to
// it. The caller holds c.writing.
func (c *container) decide(r *rules, address netip.Addr, all holders) grant {
	if !c.f.opens(r.moment, address) {
		return grant{}
	}
	g := r.grantOf(address, all)
	g.hasForgotten = c.grants[address].hasForgotten
	return g
}

// evict limits the container to maxGrants allowed (address, port) pairs. The "next" map holds the pending firewall
// updates. If those would exceed the limit, evict adds updates that revoke addresses, in order of expiry. Addresses that
// already have a pending update are revoked last.
func (c *container) evict(next map[netip.Addr]grant) {
	size := c.size
	for address, is := range next {
		size += len(is.ports) - len(c.grants[address].ports)
	}
	if size <= maxGrants {
		return
	}
	others := maps.Clone(c.grants)
	maps.DeleteFunc(others, func(address netip.Addr, _ grant) bool { _, decided := next[address]; return decided })
	for _, some := range []map[netip.Addr]grant{others, maps.Clone(next)} {
		for _, address := range slices.SortedFunc(maps.Keys(some), func(a, b netip.Addr) int { return some[a].until.Compare(some[b].until) }) {
			if size <= maxGrants-maxGrants/8 {
				return
			}
			next[address], size = grant{}, size-len(some[address].ports)
		}
	}
}

// applyGrants rechecks the addresses that DNS answers have allowed for the sandbox with the given ID. It revokes those
// that the sandbox's policies no longer allow. With an empty ID, it reconciles the firewall for all sandboxes. It is the
// handler for background work of kind kindGrants.
func (f *Feature) applyGrants(ctx context.Context, id string) error {
	if id == "" {
		return f.adopt(ctx)
	}
	known, is := f.containers.Load(id)
	if !is {
		return nil
	}
	c := known.(*container)
	c.writing.Lock()
	defer c.writing.Unlock()
	r, next := c.rules(), make(map[netip.Addr]grant)
	c.reconsider(r, next)
	err := c.commit(ctx, r, next, false)
	if err == nil && f.Core.View().Sandbox(id) == nil {
		f.containers.Delete(id)
	}
	return err
}

// adopt reconciles the firewall's entries for addresses that DNS answers have allowed. It takes over the entries that an
// earlier process left, removes entries that no policy allows, and restores entries that the firewall has lost.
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
	for _, sb := range f.Core.View().Sandboxes() {
		if c := f.container(sb.ID); c != nil && c.rules().Selected() {
			errs = append(errs, c.adopt(ctx, byLink, now))
		}
	}
	orphans := slices.Concat(slices.Collect(maps.Values(byLink))...)
	for i, g := range orphans {
		orphans[i] = netstate.Grant{Link: g.Link, Address: g.Address, Close: g.Open}
	}
	return errors.Join(append(errs, f.Firewall.Grant(ctx, orphans))...)
}

// adopt imports the addresses that the firewall already allows for this container because of DNS answers. The "found"
// map holds the firewall's entries by bridge port, and "then" is the time at which they were read. adopt deletes the
// container's bridge ports from the map.
func (c *container) adopt(ctx context.Context, found map[string][]netstate.Grant, then time.Time) error {
	c.learns.Store(true)
	c.writing.Lock()
	defer c.writing.Unlock()
	r := c.rules()
	c.mu.Lock()
	for _, link := range r.links {
		for _, g := range found[link] {
			was := c.grants[g.Address]
			is := was.merged(g, then)
			c.grants[g.Address], c.size = is, c.size+len(is.ports)-len(was.ports)
		}
		delete(found, link)
		if !slices.Contains(c.links, link) {
			c.links = append(slices.Clip(c.links), link)
		}
	}
	c.mu.Unlock()
	next := make(map[netip.Addr]grant)
	c.reconsider(r, next)
	return c.commit(ctx, r, next, true)
}

// merged returns g extended with the ports and names of an entry that was read from the firewall at the given time.
func (g grant) merged(found netstate.Grant, then time.Time) grant {
	g.ports = slices.Concat(g.ports, found.Open)
	slices.SortFunc(g.ports, comparePorts)
	g.ports = slices.Compact(g.ports)
	for _, name := range found.Names {
		if name == netstate.MoreNames {
			g.hasForgotten = true
		} else if found.Life > 0 && !slices.Contains(g.holders.trusted(), name) {
			g.holders = g.holders.with(holder{name: name, valid: then.Add(found.Life - slack)})
		}
	}
	return g
}
