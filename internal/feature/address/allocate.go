package address

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core/outbox"
	"github.com/docker/libnetwork/internal/util/subnets"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Default is the IPAM driver of networks that specify none.
const Default = cnm.DefaultIPAM

// optionSerial is the IPAM option that asks for addresses that were not used recently.
const optionSerial = "com.docker.network.ipam.serial"

// metaGateway is the pool metadata key under which an IPAM driver returns a gateway that it chose.
const metaGateway = "com.docker.network.gateway"

// allocator requests addresses from one network's IPAM driver, and records how to release them.
type allocator struct {
	f       *Feature
	undo    *undo.Stack
	change  *cnm.Change
	network *cnm.Network
	manager cnm.IPAM
	plugin  bool // the IPAM driver is a plugin
	plan    cnm.Plan
	rights  string // digest of the endpoint's names and labels (cnm.RightsOf); set if hosts share the pool
	holder  string // cnm.HolderOf the endpoint; set if hosts share the pool
	// avoid caches the prefixes that automatic subnets must not overlap. It is valid once observed is true.
	avoid    []netip.Prefix
	observed bool
}

// network allocates the subnets of a new network.
func (f *Feature) network(ctx context.Context, u *undo.Stack, c *cnm.Change, n *cnm.Network) error {
	if !n.EnableIPv4 && len(n.IPAM.IPv4) > 0 {
		return invalid("IPv4 subnet: IPv4 is not enabled on the network")
	}
	if !n.EnableIPv6 && len(n.IPAM.IPv6) > 0 {
		return invalid("IPv6 subnet: IPv6 is not enabled on the network; enable it, or omit the subnet")
	}
	plan, err := f.Drivers.Plan(ctx, n)
	if err != nil {
		return err
	}
	n.Internal = n.Internal || plan.Internal
	if plan.NoAddresses {
		return nil
	}
	n.IPAM.Driver = cmp.Or(n.IPAM.Driver, Default)
	manager, plugin, err := f.prepareManager(ctx, n)
	if err != nil {
		return err
	}
	a := &allocator{f: f, undo: u, change: c, network: n, manager: manager, plugin: plugin != nil, plan: plan}
	if len(n.Subnets4)+len(n.Subnets6) > 0 {
		return a.hostAddresses(ctx) // another host created the network
	}
	if n.IPAM.AddressSpace == "" {
		local, global, err := manager.AddressSpaces(ctx)
		if err != nil {
			return err
		}
		n.IPAM.AddressSpace = local
		if n.Scope == cnm.Global {
			n.IPAM.AddressSpace = global
		}
	}
	f.pending.note(u, c)
	defer f.pending.note(u, c)
	if n.EnableIPv4 {
		if n.Subnets4, err = a.subnets(ctx, n.IPAM.IPv4, false); err != nil {
			return err
		}
	}
	if n.EnableIPv6 {
		n.Subnets6, err = a.subnets(ctx, n.IPAM.IPv6, true)
	}
	return err
}

// hostAddresses allocates this host's own addresses in the subnets of a network that another host created.
func (a *allocator) hostAddresses(ctx context.Context) error {
	if !a.plan.Host {
		return nil
	}
	for _, subnets := range [][]cnm.Subnet{a.network.Subnets4, a.network.Subnets6} {
		for i := range subnets {
			allocated, err := a.address(ctx, cnm.AddressRequest{PoolID: subnets[i].Pool.ID, Options: a.network.IPAM.Options})
			if err != nil {
				return fmt.Errorf("address of the host: %w", err)
			}
			subnets[i].Host = allocated.Prefix
		}
	}
	return nil
}

// subnets allocates one pool for each configuration, or one automatic pool if there are none.
func (a *allocator) subnets(ctx context.Context, confs []cnm.PoolConfig, ipv6 bool) ([]cnm.Subnet, error) {
	if len(confs) == 0 {
		confs = []cnm.PoolConfig{{}}
	}
	var out []cnm.Subnet
	for _, conf := range confs {
		subnet, err := a.allocateSubnet(ctx, conf, ipv6)
		if err != nil {
			return nil, err
		}
		out = append(out, subnet)
	}
	return out, nil
}

// allocateSubnet requests one pool from the network's IPAM driver, and reserves the gateway, host and auxiliary
// addresses in it.
func (a *allocator) allocateSubnet(ctx context.Context, conf cnm.PoolConfig, ipv6 bool) (cnm.Subnet, error) {
	n := a.network
	// An overlay network outside a swarm prefers a range that clouds and other container software leave free.
	// A one_interface network requires that range, because every host gets a route to its subnet.
	prefersUncommon := a.plan.Tunnel && !n.Dynamic && !a.f.LegacySubnets
	request := cnm.PoolRequest{
		AddressSpace: n.IPAM.AddressSpace, Pool: conf.Pool, SubPool: conf.SubPool, IPv6: ipv6,
		Holder: holder(n), Creating: true, Options: n.IPAM.Options, Segment: a.plan.Segment,
		Uncommon: n.OneInterface() || prefersUncommon, Prefer: cnm.PreferredSubnets(ctx),
	}

	pool, err := a.pool(ctx, request)
	if errors.Is(err, cnm.Exhausted) && request.Uncommon && !n.OneInterface() {
		// The uncommon range has only 256 subnets, and a VPN may cover them all. Fall back to the usual ranges.
		request.Uncommon = false
		pool, err = a.pool(ctx, request)
	}
	if err != nil {
		return cnm.Subnet{}, err
	}

	if err := a.ensureRelease(ctx, &cnm.Message{IPAM: n.IPAM.Driver, Pool: pool.ID}); err != nil {
		return cnm.Subnet{}, err
	}
	if err := subnets.Check(pool.Prefix); err != nil {
		return cnm.Subnet{}, fmt.Errorf("subnet %q: %w", pool.Prefix, err)
	}

	if err := a.checkOtherHosts(pool.Prefix); err != nil {
		return cnm.Subnet{}, err
	}
	subnet := cnm.Subnet{Pool: pool, Aux: maps.Clone(conf.Aux)}
	if subnet.Gateway, err = a.gateway(ctx, conf, pool); err != nil {
		return cnm.Subnet{}, err
	}

	if a.plan.Host { // the driver gives the host an address of its own in the subnet
		allocated, err := a.address(ctx, cnm.AddressRequest{PoolID: pool.ID, Options: n.IPAM.Options})
		if err != nil {
			return cnm.Subnet{}, fmt.Errorf("address of the host: %w", err)
		}
		subnet.Host = allocated.Prefix
	}

	for _, name := range slices.Sorted(maps.Keys(conf.Aux)) {
		_, err := a.address(ctx, cnm.AddressRequest{PoolID: pool.ID, Address: conf.Aux[name], Options: n.IPAM.Options})
		if err != nil {
			return cnm.Subnet{}, fmt.Errorf("auxiliary address %q: %w", name, err)
		}
	}
	return subnet, a.checkInPool(pool.Prefix, subnet.Gateway, subnet.Host)
}

// checkInPool refuses addresses from an IPAM plugin that reach beyond their pool, if the network has a built-in driver.
// Such a driver puts the gateway on the host, where it would divert the host's own traffic, and filters by subnet. A
// network plugin may use any addresses.
func (a *allocator) checkInPool(pool netip.Prefix, addresses ...netip.Prefix) error {
	if _, builtin := a.f.Drivers.Drivers[a.network.Driver]; !builtin || !a.plugin {
		return nil
	}

	for _, address := range addresses {
		if !address.IsValid() || address.Addr().IsUnspecified() {
			continue
		}
		if !pool.Contains(address.Addr()) || address.Bits() < pool.Bits() {
			err := fmt.Errorf("address %q: is not in the subnet %q, as driver %q requires", address, pool, a.network.Driver)
			return cnm.E(fmt.Sprintf("plugin %q", a.network.IPAM.Driver), cnm.Internal, err)
		}
	}
	return nil
}

// pool requests an address pool from IPAM. An automatically chosen subnet never overlaps this host's routes. For a
// cluster network, pool first tries to avoid the other hosts' routes as well. If no such subnet is free, for example
// because of a VPN's broad routes, pool ignores the other hosts' routes, unless the network has one_interface.
func (a *allocator) pool(ctx context.Context, request cnm.PoolRequest) (cnm.Pool, error) {
	if request.Pool.IsValid() && !request.Pool.Addr().IsUnspecified() {
		return a.manager.RequestPool(ctx, request)
	}
	avoid, err := a.takenPrefixes(ctx)
	if err != nil {
		return cnm.Pool{}, err
	}
	request.Avoid = slices.Concat(avoid, a.f.pending.all())
	if a.network.Scope == cnm.Global && !a.plugin && a.f.Core.View().Cluster() != nil {
		wider := request
		for _, host := range a.otherHosts() {
			wider.Avoid = slices.Concat(wider.Avoid, host.Subnets)
		}
		pool, err := a.manager.RequestPool(ctx, wider)
		if !errors.Is(err, cnm.Exhausted) {
			return pool, err
		}
		if a.network.OneInterface() {
			return pool, fmt.Errorf("option %s needs a subnet to which no host has a route: %w", cnm.OptOneInterface, err)
		}
	}
	return a.manager.RequestPool(ctx, request)
}

// checkOtherHosts refuses the subnet of a network with one_interface if another host has a route that overlaps it. That
// host would lose the machines behind the route to the network's gateway.
func (a *allocator) checkOtherHosts(subnet netip.Prefix) error {
	if !a.network.OneInterface() {
		return nil
	}
	for _, h := range a.otherHosts() {
		if i := slices.IndexFunc(h.Subnets, subnet.Overlaps); i >= 0 {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("subnet %q: host %q has a route to %s, and option %s gives every host a route to the subnet; choose another subnet",
				subnet, h.Name, h.Subnets[i], cnm.OptOneInterface))
		}
	}
	return nil
}

func (a *allocator) otherHosts() []cnm.Node {
	return cmp.Or(a.f.Core.View().Cluster(), &cnm.Cluster{}).Nodes
}

func holder(n *cnm.Network) string { return fmt.Sprintf("network %q", n.Name) }

// ensureRelease arranges for a new IPAM allocation to be released if the change fails. For an IPAM plugin, it also
// stores the release message m on disk at once. Otherwise the plugin would keep the allocation forever if this process
// were killed.
func (a *allocator) ensureRelease(ctx context.Context, m *cnm.Message) error {
	release := func(ctx context.Context) error { return giveBack(ctx, a.manager, m) }
	if !a.plugin {
		a.undo.Push("release "+m.Subject(), release)
		return nil
	}
	if err := a.f.Outbox.Record(ctx, m); err != nil {
		return errors.Join(err, release(context.WithoutCancel(ctx)))
	}
	a.f.Outbox.Made(a.undo, a.change, outbox.Call{Undo: release, Back: m})
	return nil
}

// gateway allocates a subnet's gateway: the requested address, the one that came with the pool, or any free one.
func (a *allocator) gateway(ctx context.Context, conf cnm.PoolConfig, pool cnm.Pool) (netip.Prefix, error) {
	if text := pool.Meta[metaGateway]; text != "" && !conf.Gateway.IsValid() {
		gateway, err := netip.ParsePrefix(text)
		if err != nil {
			return netip.Prefix{}, cnm.E("", cnm.Internal, fmt.Errorf("pool %q: came with gateway %q: %w", pool.ID, text, err))
		}
		return gateway, nil
	}
	none := (pool.Prefix.Addr().Is4() && a.plan.NoGateway4) || (pool.Prefix.Addr().Is6() && a.plan.NoGateway6)
	if none && !conf.Gateway.IsValid() {
		if conf.Gateway = a.inferGateway(ctx, conf, pool); !conf.Gateway.IsValid() {
			return netip.Prefix{}, nil
		}
	}
	allocated, err := a.address(ctx, cnm.AddressRequest{
		PoolID: pool.ID, Address: conf.Gateway, Gateway: true, Options: a.network.IPAM.Options,
	})
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("gateway: %w", err)
	}
	return allocated.Prefix, nil
}

// inferGateway returns the gateway for a subnet on a LAN whose creator has named none, or the zero Addr. Only the legacy
// API asks for one.
func (a *allocator) inferGateway(ctx context.Context, conf cnm.PoolConfig, pool cnm.Pool) netip.Addr {
	isSwitched := a.plan.Parent && a.plan.Segment != cnm.Segment{} // ipvlan's L3 modes have no segment, and no gateway
	hasOwnAddresses := !a.network.InLAN() && pool.Prefix.Bits() > 0
	if !cnm.InfersGateways(ctx) || !isSwitched || !hasOwnAddresses {
		return netip.Addr{}
	}

	gateway := cnm.InferredGateway(pool.Prefix, conf.SubPool)
	if slices.Contains(slices.Collect(maps.Values(conf.Aux)), gateway) {
		return netip.Addr{}
	}
	return gateway
}

// address requests one address.
func (a *allocator) address(ctx context.Context, request cnm.AddressRequest) (cnm.Address, error) {
	allocated, err := a.requestUsable(ctx, request, nil)
	if err != nil || !allocated.Prefix.IsValid() || allocated.Prefix.Addr().IsUnspecified() { // none was allocated
		return allocated, err
	}
	return allocated, a.ensureRelease(ctx, &cnm.Message{IPAM: a.network.IPAM.Driver, Pool: request.PoolID, Address: allocated.Prefix.Addr()})
}

// requestUsable requests an address from IPAM, which knows neither floating addresses nor the router on a parent link. If
// IPAM picks such an address, that stays allocated while the request is repeated. The "skipped" parameter lists those
// addresses.
func (a *allocator) requestUsable(ctx context.Context, request cnm.AddressRequest, skipped []netip.Addr) (cnm.Address, error) {
	allocated, err := a.manager.RequestAddress(ctx, request)
	if err != nil || request.Address.IsValid() {
		return allocated, err
	}

	address := allocated.Prefix.Addr()
	var reason string
	switch {
	case a.isFloating(address):
		reason = "is a floating address"
	case a.plan.Parent && address.IsValid() && address == cnm.RouterAddress(allocated.Prefix):
		reason = "is left to the router on the parent link, unless it is asked for"
	default:
		return allocated, nil
	}
	if slices.Contains(skipped, address) {
		return cnm.Address{}, cnm.E("", cnm.Exists, fmt.Errorf("address %q: %s, and the IPAM driver offers no other", address, reason))
	}

	next, err := a.requestUsable(ctx, request, append(skipped, address))
	if releaseErr := a.manager.ReleaseAddress(context.WithoutCancel(ctx), request.PoolID, address); releaseErr != nil {
		a.f.Log.Warn("a skipped address stays allocated in its pool", "address", address, "error", releaseErr)
	}
	if errors.Is(err, cnm.Exhausted) {
		err = fmt.Errorf("%w; address %q %s", err, address, reason)
	}
	return next, err
}

// isFloating reports whether a service has the address as a floating address, or gets it in this change.
func (a *allocator) isFloating(address netip.Addr) bool {
	at := func(b cnm.PortBinding) bool { return b.Floating && b.HostIP == address }
	return slices.Contains(a.f.Core.View().Self().Floating, address) ||
		slices.ContainsFunc(a.change.Endpoints, func(p cnm.Pair[cnm.Endpoint]) bool { return p.Is != nil && slices.ContainsFunc(p.Is.IngressPorts, at) })
}

// takenPrefixes returns the prefixes that automatic subnets must not overlap.
func (a *allocator) takenPrefixes(ctx context.Context) (_ []netip.Prefix, err error) {
	if !a.observed {
		if a.avoid, err = a.f.usedPrefixes(ctx); err != nil {
			return nil, err
		}
		a.observed = true
	}
	return a.avoid, nil
}

// allocateForEndpoint allocates the address want, or, if want is zero, a free address in the first subnet that has one.
// It returns the address and the ID of its pool.
func (a *allocator) allocateForEndpoint(ctx context.Context, subnets []cnm.Subnet, want netip.Addr, ep *cnm.Endpoint) (netip.Prefix, string, error) {
	if want.IsValid() {
		index := slices.IndexFunc(subnets, func(s cnm.Subnet) bool { return s.Pool.Prefix.Contains(want) })
		if index < 0 {
			pools := prefixesOf(subnets)
			return netip.Prefix{}, "", invalid("IP address %q: is in no subnet of the network; choose one of %v", want, pools)
		}
		subnets = subnets[index : index+1]
	}
	serial := isTrue(a.network.IPAM.Options[optionSerial]) || isTrue(ep.IPAMOptions[optionSerial])

	// In a swarm, the manager chooses the subnet, so the address may come from another pool than the one requested.
	var swarmSubnets []netip.Prefix
	if a.network.Dynamic {
		swarmSubnets = prefixesOf(subnets)
	}

	var exhausted error
	for _, subnet := range subnets {
		allocated, err := a.address(ctx, cnm.AddressRequest{
			PoolID: subnet.Pool.ID, Address: want, Subnets: swarmSubnets, Serial: serial, MAC: ep.MAC, Options: ep.IPAMOptions,
			Endpoint: ep.ID, Rights: a.rights, Holder: a.holder,
		})
		if errors.Is(err, cnm.Exhausted) {
			exhausted = err
			continue // the next subnet may have room
		}
		if err != nil {
			return netip.Prefix{}, "", err
		}

		if i := slices.Index(swarmSubnets, allocated.Prefix.Masked()); i >= 0 {
			subnet = subnets[i]
		}
		return allocated.Prefix, subnet.Pool.ID, a.checkInPool(subnet.Pool.Prefix, allocated.Prefix)
	}
	return netip.Prefix{}, "", exhausted // nil if the network has no subnet in this IP family
}

func prefixesOf(subnets []cnm.Subnet) (prefixes []netip.Prefix) {
	for _, s := range subnets {
		prefixes = append(prefixes, s.Pool.Prefix)
	}
	return prefixes
}

func isTrue(text string) bool {
	value, err := strconv.ParseBool(text)
	return err == nil && value
}

// Reserved returns the addresses that the network itself uses in a subnet: the gateway, the host's address and the
// auxiliary addresses.
func Reserved(subnet cnm.Subnet) []netip.Addr {
	var out []netip.Addr
	if subnet.Gateway.IsValid() {
		out = append(out, subnet.Gateway.Addr())
	}
	if subnet.Host.IsValid() {
		out = append(out, subnet.Host.Addr())
	}
	for _, name := range slices.Sorted(maps.Keys(subnet.Aux)) {
		out = append(out, subnet.Aux[name])
	}
	return out
}

// usedPrefixes returns the prefixes that an automatic subnet must avoid: the host's routes, and the subnets of all
// networks. The routes alone are not enough, because the host has no route to overlay networks, and a container may
// join both an overlay network and the new network.
func (f *Feature) usedPrefixes(ctx context.Context) ([]netip.Prefix, error) {
	out, err := f.Container.Prefixes(ctx, "")
	for _, n := range f.Core.View().Networks() {
		for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
			out = append(out, subnet.Pool.Prefix)
		}
	}
	return out, err
}
