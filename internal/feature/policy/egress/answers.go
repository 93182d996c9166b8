package egress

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
	"github.com/docker/libnetwork/internal/dns/resolver"
)

// This file opens the firewall for the addresses in DNS answers. Each such temporary opening is called a grant.

const (
	// portsEach is the maximum number of address and port pairs that one DNS answer opens.
	portsEach = 1 << 11
	// maxQueued is the maximum number of (address, port) pairs from one container's DNS answers that may wait for a
	// firewall update. The maximum bounds how long those updates can delay a policy change. Each answer counts as at
	// least leastQueued pairs.
	maxQueued, leastQueued = 4 * portsEach, 8
	// maxAliases is the maximum number of CNAME aliases that are remembered for a container. At the limit, one eighth
	// of the aliases are dropped, starting with those that expire soonest.
	maxAliases = 1 << 12
)

var (
	errBacklog   = errors.New("too many of the container's answers wait for the firewall")
	errForgeable = errors.New("the query was sent before the container's policy was enforced")
)

// container holds the egress state of one sandbox: its policies, the addresses that DNS answers have allowed, and its
// CNAME aliases.
type container struct {
	f     *Feature
	id    string
	known atomic.Pointer[rules]
	// learns is true if DNS answers may have opened the firewall for this container. It is set just before the first
	// address is allowed. From then on, an operation that changes the records waits until the container's allowed
	// addresses have been rechecked against the new policies.
	learns atomic.Bool
	// queued is the total number of address and port pairs in the DNS answers that are being written to the firewall, or
	// are waiting to be.
	queued atomic.Int64

	// writing is held while the firewall is updated, and is taken before mu. Both must be held to change the fields
	// links, grants or size.
	writing sync.Mutex
	mu      sync.Mutex // guards what follows; never held while blocking
	// links are the container's bridge ports, on which the firewall allows the addresses from DNS answers.
	links  []string
	grants map[netip.Addr]grant
	// addresses are the container's own; see claimAddresses. Only the writing lock guards them.
	addresses []netip.Addr
	// size is the total number of address and port pairs that DNS answers currently allow for the container.
	size int
	// aliases maps CNAME targets, which some clients query themselves, to the allowed names that led to them.
	aliases map[string]holders
}

// origins returns the given DNS name, followed by each allowed name whose CNAME chain led to the given name.
func (c *container) origins(r *rules, name string) holders {
	c.mu.Lock()
	known := c.aliases[name]
	c.mu.Unlock()
	now := time.Now()
	return append(holders{{name: name}}, known.without(func(h holder) bool { return !r.until(h).After(now) })...)
}

// Answered opens the firewall for the addresses in a DNS answer before the container receives it. It returns an error
// if the answer must be withheld. It implements resolver.Gate.
func (c gate) Answered(a resolver.Answer) error {
	r := c.rules()
	c.observe(r, a)
	if !r.Selected() {
		return nil
	}
	if a.Forgeable && !r.Audit {
		return errForgeable
	}
	c.learns.Store(true)
	err := c.open(c.learn(r, a))
	if r.Audit {
		return nil // in audit mode, deliver the DNS answer even if the firewall update failed
	}
	return err
}

func (c gate) observe(r *rules, a resolver.Answer) {
	lookup := Lookup{SandboxID: c.id, Name: a.Name, Type: a.Type}
	for _, record := range a.Records {
		if record.Address.IsValid() {
			lookup.Addresses = append(lookup.Addresses, record.Address)
			if c.f.IsHost(record.Address) {
				lookup.Host = append(lookup.Host, record.Address)
			}
		}
	}
	if a.Type != "" && r.Audit && !c.resolves(r, a.Name) {
		lookup.Refused, lookup.Audit = true, true
	}
	if len(lookup.Addresses) > 0 || a.Type != "" {
		c.observer.Observe(lookup)
	}
}

// learn records the CNAME aliases in a DNS answer. It returns the answer's addresses that the firewall may allow. The
// result maps each address to the allowed DNS names that resolved to it.
func (c *container) learn(r *rules, a resolver.Answer) map[netip.Addr]holders {
	out, now := make(map[netip.Addr]holders), time.Now()
	for _, origin := range c.origins(r, a.Name) {
		if !r.resolves(origin.name) {
			continue
		}
		for _, record := range a.Records {
			h := holder{name: origin.name, used: now, valid: now.Add(min(record.TTL, maxTTL)), forgeable: a.Forgeable || origin.forgeable}
			if record.Alias != "" {
				c.addAlias(r, record.Alias, h)
			} else if len(r.ports(origin.name, record.Address)) > 0 && c.f.opens(r.moment, record.Address) {
				out[record.Address] = append(out[record.Address], h)
			}
		}
	}
	return out
}

func (c *container) addAlias(r *rules, alias string, h holder) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.aliases[alias] == nil && len(c.aliases) >= maxAliases {
		until := make(map[string]time.Time, len(c.aliases))
		for name, all := range c.aliases {
			until[name] = r.lastOf(all)
		}
		for _, name := range slices.SortedFunc(maps.Keys(until), func(a, b string) int { return until[a].Compare(until[b]) })[:maxAliases/8] {
			delete(c.aliases, name)
		}
	}
	c.aliases[alias] = c.aliases[alias].with(h)
}

// open adds firewall entries that allow the given addresses from a DNS answer, and returns once they are in place. It
// does not block if the addresses are already allowed.
func (c *container) open(fresh map[netip.Addr]holders) error {
	next, size := c.renewed(c.rules(), fresh)
	if len(next) == 0 {
		return nil
	}
	cost := int64(max(size, leastQueued))
	defer c.queued.Add(-cost)
	if c.queued.Add(cost) > maxQueued {
		return errBacklog
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	r := c.rules()
	next, _ = c.renewed(r, fresh)
	err := c.commit(context.Background(), r, next, false) // needs no deadline, because it waits only for the kernel
	if err != nil && !errors.Is(err, cnm.NotFound) {
		c.f.Core.Queue.Add(kindGrants, "") // the firewall update may be partly applied, so queue a full resync
	}
	return err
}

// renewed computes how new DNS answers would change the addresses that the firewall allows for the container. The
// "fresh" parameter holds the addresses from those answers. renewed stores nothing. It returns the new grant for each
// address that would change, and the total number of ports in those grants.
func (c *container) renewed(r *rules, fresh map[netip.Addr]holders) (next map[netip.Addr]grant, size int) {
	next = make(map[netip.Addr]grant)
	for _, address := range slices.SortedFunc(maps.Keys(fresh), netip.Addr.Compare) {
		c.mu.Lock()
		was, moved := c.grants[address], !slices.Equal(c.links, r.links)
		c.mu.Unlock()
		all := was.holders
		for _, h := range fresh[address] {
			if !all.covers(h) {
				all = all.with(h)
			}
		}
		is := r.grantOf(address, all)
		is.hasForgotten = was.hasForgotten || len(all) == maxHolders
		if !moved && slices.Equal(all, was.holders) && slices.Equal(is.ports, was.ports) {
			continue
		}
		if size+len(is.ports) > portsEach {
			break
		}
		next[address], size = is, size+len(is.ports)
	}
	return next, size
}

// opens reports whether the firewall may allow an address because it appeared in a DNS answer. Only public addresses
// outside our networks qualify. Whoever controls a name could otherwise point it at the host, its neighbours, a cloud's
// metadata service or another container.
func (f *Feature) opens(m *moment, address netip.Addr) bool {
	address, public := cnm.PublicAddress(address)
	return public && !slices.ContainsFunc(m.subnets(), func(p netip.Prefix) bool { return p.Contains(address) }) && !f.IsHost(address)
}

// hostAddresses caches the addresses of the host.
type hostAddresses struct {
	mu   sync.Mutex
	read time.Time
	all  map[netip.Addr]bool
}

// IsHost reports whether the address belongs to the host, using a cache that is at most one second old. Enforcement
// does not depend on IsHost, because the firewall never lets a DNS answer allow a host address. IsHost only makes
// recorded flows and diagnostics agree with the firewall.
func (f *Feature) IsHost(address netip.Addr) bool {
	h := &f.host
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.read) >= time.Second {
		found, err := f.Links.HostAddresses(context.Background()) // needs no deadline, because it waits only for the kernel
		h.read = time.Now()
		if err == nil {
			h.all = make(map[netip.Addr]bool, len(found))
			for _, a := range found {
				h.all[a] = true
			}
		}
	}
	return h.all[address]
}
