// Package address is the feature that allocates subnets for networks and addresses for endpoints, through IPAM drivers.
package address

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/core/outbox"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/feature/event"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Options holds the feature's dependencies.
type Options struct {
	Core      *core.Core
	Drivers   *providers.Set
	Container sys.Container
	// Host identifies this host in DHCP client IDs, so that endpoints with the same name on different hosts get
	// different leases.
	Host   string
	Events *event.Feature
	Outbox *outbox.Outbox
	Log    *slog.Logger
	// LegacySubnets is engine.Config.LegacySubnets.
	LegacySubnets bool
}

// Feature allocates and releases subnets and addresses. It implements [cnm.Feature].
type Feature struct {
	Options

	mu   sync.Mutex // guards what follows
	held map[string]bool

	pending pendingSubnets
	leases  *leases
	now     func() time.Time
}

// New returns the feature, with no addresses allocated.
func New(options Options) *Feature {
	return &Feature{Options: options, held: make(map[string]bool), leases: newLeases(), now: time.Now}
}

// hold marks the addresses of a network or endpoint as allocated, and reports whether they were already marked. The
// owner parameter identifies the network or endpoint, as in "endpoint/ID".
func (f *Feature) hold(u *undo.Stack, owner string) (before bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.held[owner] {
		return true
	}
	f.held[owner] = true
	u.Push("drop the held addresses", func(context.Context) error { f.drop(owner); return nil })
	return false
}

func (f *Feature) drop(owner string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.held, owner)
}

// Reserve allocates subnets for new networks and addresses for new endpoints. During a repair, it asks IPAM again for
// the subnets and addresses that the existing records already have.
func (f *Feature) Reserve(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	for _, p := range c.Networks {
		if p.Is == nil {
			f.queueReleases(c, f.ofNetwork(p.Was, c.LocalOnly))
			continue
		}
		if f.hold(u, p.Is.Owner()) {
			continue
		}
		if c.Repair {
			f.replay(ctx, p.Is.Owner(), func(ctx context.Context) error { return f.restoreNetwork(ctx, p.Is) })
			continue
		}
		if err := f.network(ctx, u, c, p.Is); err != nil {
			return c.About(p.Is.ID, err)
		}
	}
	after := v.With(c)
	for _, p := range c.Endpoints {
		n := after.Network(cmp.Or(p.Is, p.Was).NetworkID)
		switch {
		case p.Is == nil:
			if !c.LocalOnly {
				f.queueReleases(c, f.ofEndpoint(cmp.Or(n, v.Network(p.Was.NetworkID)), p.Was))
			}
		case n == nil:
		case p.Was != nil && p.Is.Lease != nil:
			if err := f.rejoin(ctx, n, p); err != nil {
				return err
			}
		case f.hold(u, p.Is.Owner()):
		case c.LocalOnly: // a service taken over from another host keeps its addresses
		case c.Repair:
			f.replay(ctx, p.Is.Owner(), func(ctx context.Context) error { return f.restoreEndpoint(ctx, n, p.Is) })
		default:
			if err := f.endpoint(ctx, u, c, n, p.Is); err != nil {
				return c.About(p.Is.ID, err)
			}
		}
	}
	return nil
}

// queueReleases adds outbox messages to the change for the allocations that belong to IPAM plugins. A plugin may be
// unreachable now, and the stored message lets the release be retried.
func (f *Feature) queueReleases(c *cnm.Change, allocations []*cnm.Message) {
	for _, m := range allocations {
		if _, plugin, err := f.Drivers.Manager(m.IPAM); err == nil && plugin != nil {
			c.Messages = append(c.Messages, cnm.Pair[cnm.Message]{Is: m})
		}
	}
}

// replay restores the IPAM allocations of one network or endpoint. It calls the "do" callback, which must request the
// recorded addresses from IPAM again. If the callback fails, replay logs the error and leaves the retry to the next
// repair.
func (f *Feature) replay(ctx context.Context, owner string, do func(context.Context) error) {
	if err := do(ctx); err != nil {
		f.Log.Error("cannot restore addresses; retrying at the next repair", "owner", owner, "error", err)
		f.drop(owner)
	}
}

// Parts returns no kernel state, because the network drivers configure the addresses.
func (f *Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow releases the addresses and subnets of deleted endpoints and networks, and schedules the renewal of new DHCP
// leases.
func (f *Feature) Follow(ctx context.Context, v *cnm.View, c *cnm.Change) {
	for _, p := range c.Endpoints {
		if p.Is != nil && p.Is.Lease != nil && p.Was != p.Is {
			select {
			case f.leases.wake <- struct{}{}:
			default:
			}
		}
		if p.Is == nil {
			n := v.Network(p.Was.NetworkID)
			for _, gone := range c.Networks {
				if gone.Was != nil && gone.Was.ID == p.Was.NetworkID {
					n = gone.Was
				}
			}
			f.dropLease(v, p.Was)
			if !c.LocalOnly || f.Drivers.Shared(n) { // keep a plugin's addresses allocated if the service only moves to another host
				f.release(ctx, f.ofEndpoint(n, p.Was), n != nil && n.Dynamic)
			}
			f.drop(p.Was.Owner())
		}
	}
	for _, p := range c.Networks {
		if p.Is == nil {
			f.release(ctx, f.ofNetwork(p.Was, c.LocalOnly), p.Was.Dynamic)
			f.drop(p.Was.Owner())
		}
	}
}

// release returns pools and addresses to their IPAM drivers. If a driver is unreachable, the release is retried later.
// If the soon parameter is true, plugins are called in the background, so that deleting a swarm container does not wait
// for them.
func (f *Feature) release(ctx context.Context, allocations []*cnm.Message, soon bool) {
	for _, m := range allocations {
		manager, plugin, err := f.Drivers.Manager(m.IPAM)
		if plugin != nil && soon {
			f.Outbox.Load([]*cnm.Message{m})
			continue
		} else if plugin != nil {
			f.Outbox.Send(ctx, m)
			continue
		}
		if err == nil {
			err = giveBack(ctx, manager, m)
		}
		if outbox.IsAway(err) && f.Outbox.Record(ctx, m) == nil {
			f.Outbox.Load([]*cnm.Message{m})
		} else if err != nil {
			f.Log.Error("release addresses", "subject", m.Subject(), "error", err)
		}
	}
}

func giveBack(ctx context.Context, manager cnm.IPAM, m *cnm.Message) error {
	if m.Address.IsValid() {
		return manager.ReleaseAddress(ctx, m.Pool, m.Address)
	}
	return manager.ReleasePool(ctx, m.Pool)
}

// Deliver carries out a queued release: it returns the pool or address in outbox message m to its IPAM driver. It does
// nothing if a network or endpoint is using that pool or address again.
func (f *Feature) Deliver(ctx context.Context, m *cnm.Message) error {
	manager, _, err := f.Drivers.Manager(m.IPAM)
	if err != nil || f.inUse(m) {
		return err
	}
	return giveBack(ctx, manager, m)
}

func (f *Feature) inUse(m *cnm.Message) bool {
	v := f.Core.View()
	for _, n := range v.Networks() {
		if n.IPAM.Driver != m.IPAM {
			continue // different IPAM drivers may use the same pool ID
		}
		allocations := f.ofNetwork(n, false)
		for _, ep := range v.EndpointsOf(n.ID) {
			allocations = append(allocations, f.ofEndpoint(n, ep)...)
		}
		if slices.ContainsFunc(allocations, func(has *cnm.Message) bool { return has.Key() == m.Key() }) {
			return true
		}
	}
	return false
}

// ofEndpoint returns the outbox messages that would release an endpoint's addresses. An address without a pool needs
// none, because the network's driver chose it instead of IPAM.
func (f *Feature) ofEndpoint(n *cnm.Network, ep *cnm.Endpoint) []*cnm.Message {
	var out []*cnm.Message
	add := func(pool string, prefix netip.Prefix) {
		if n != nil && prefix.IsValid() && pool != "" {
			out = append(out, &cnm.Message{IPAM: n.IPAM.Driver, Pool: pool, Address: prefix.Addr()})
		}
	}
	if ep.Lease == nil { // a leased address is returned to its DHCP server instead
		add(ep.Pool4, ep.IPv4)
	}
	add(ep.Pool6, ep.IPv6)
	return out
}

// ofNetwork returns the outbox messages that would release a network's pools and addresses. If the "here" parameter is
// true, the network is being removed only from this host and still exists elsewhere. The messages then release only
// this host's own addresses.
func (f *Feature) ofNetwork(n *cnm.Network, here bool) []*cnm.Message {
	var out []*cnm.Message
	for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
		for _, address := range Reserved(subnet) {
			mine := !here || address == subnet.Host.Addr()
			if mine && !address.IsUnspecified() { // the unspecified address means no gateway
				out = append(out, &cnm.Message{IPAM: n.IPAM.Driver, Pool: subnet.Pool.ID, Address: address})
			}
		}
		if !here {
			out = append(out, &cnm.Message{IPAM: n.IPAM.Driver, Pool: subnet.Pool.ID})
		}
	}
	return out
}

// endpoint allocates a new endpoint's addresses: the ones requested in ep, or any free ones.
func (f *Feature) endpoint(ctx context.Context, u *undo.Stack, c *cnm.Change, n *cnm.Network, ep *cnm.Endpoint) error {
	if ep.RoundRobin {
		return nil // a DNS round-robin service has no VIP
	}

	plan, err := f.Drivers.Plan(ctx, n)
	if err != nil {
		return err
	}
	if plan.NoAddresses {
		if ep.IPv4.IsValid() || ep.IPv6.IsValid() {
			return invalid("IP address: networks of driver %q have none", n.Driver)
		}
		return nil
	}

	manager, plugin, err := f.prepareManager(ctx, n)
	if err != nil {
		return err
	}
	if plugin != nil && ep.MAC.IsZero() { // an IPAM plugin may need the MAC address before the driver would choose it
		required, err := plugin.RequiresMAC(ctx)
		if err != nil {
			return err
		}
		if required {
			if err := linkoption.ChooseMAC(ep); err != nil {
				return err
			}
		}
	}

	if lender, lends := manager.(cnm.Lender); lends { // DHCP
		return f.leaseAddress(ctx, u, f.Core.View().With(c), lender, plan.Segment, n, ep)
	}

	a := &allocator{f: f, undo: u, change: c, network: n, manager: manager, plugin: plugin != nil, plan: plan}
	if f.Drivers.Shared(n) {
		// In a cluster, a freed address is held back. These two tell the allocator which ones ep may reuse: those of an
		// endpoint with the same policy permissions (rights), or of the container that it recreates (holder).
		sb := f.Core.View().With(c).Sandbox(ep.SandboxID)
		a.rights = cnm.RightsOf(ep, sb)
		a.holder = cnm.HolderOf(ep, sb)
	}

	if ep.IPv4, ep.Pool4, err = a.allocateForEndpoint(ctx, n.Subnets4, ep.IPv4.Addr(), ep); err != nil {
		return err
	}

	wantedIPv6 := ep.IPv6.Addr()
	if n.IPv6FromMAC && !wantedIPv6.IsValid() {
		if wantedIPv6, err = fromMAC(n, ep); err != nil {
			return err
		}
	}
	ep.IPv6, ep.Pool6, err = a.allocateForEndpoint(ctx, n.Subnets6, wantedIPv6, ep)
	return err
}

// fromMAC builds an IPv6 address from the network's first IPv6 subnet, with the endpoint's MAC address as the last 48
// bits. It first assigns a MAC address if the endpoint has none. It returns the zero Addr if the network has no IPv6
// subnet, or if the prefix is longer than /80.
func fromMAC(n *cnm.Network, ep *cnm.Endpoint) (netip.Addr, error) {
	const free = 128 - 8*len(ep.MAC) // the longest prefix that leaves room for a MAC address
	if len(n.Subnets6) == 0 || n.Subnets6[0].Pool.Prefix.Bits() > free {
		return netip.Addr{}, nil
	}
	if err := linkoption.ChooseMAC(ep); err != nil {
		return netip.Addr{}, err
	}
	address := n.Subnets6[0].Pool.Prefix.Addr().As16()
	copy(address[free/8:], ep.MAC[:])
	return netip.AddrFrom16(address), nil
}

func invalid(format string, args ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, args...))
}
