package server

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin/protocol"
	"github.com/docker/libnetwork/internal/runtimes/docker/manage"
)

func (s *Server) list(ctx context.Context, _ *protocol.Empty) (*manage.Listing, error) {
	out := &manage.Listing{Networks: []manage.ListedNetwork{}, Pools: []manage.ListedPool{}}
	v := s.controller.View()
	keys := make(map[string]string)
	for _, sb := range v.Sandboxes() {
		keys[sb.ID], _ = sb.Labels[LabelKey].(string)
	}
	networks, err := s.served(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range networks {
		one := manage.ListedNetwork{ID: n.id, Name: n.Name, Driver: n.Driver, Created: n.created, Endpoints: []manage.ListedEndpoint{}}
		for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
			one.Subnets = append(one.Subnets, subnet.Pool.Prefix.String())
		}
		for _, ep := range n.endpoints {
			one.Endpoints = append(one.Endpoints, listedEndpoint(ep, keys[ep.SandboxID]))
		}
		out.Networks = append(out.Networks, one)
	}
	if s.Leases == nil {
		return out, nil
	}
	pools, err := s.Leases.List(ctx)
	for _, p := range pools {
		one := manage.ListedPool{ID: p.ID, Pool: p.Prefix.String(), Granted: p.Granted, Addresses: []manage.ListedAddress{}}
		if p.SubPool.IsValid() {
			one.SubPool = p.SubPool.String()
		}
		for address, granted := range p.Addresses {
			one.Addresses = append(one.Addresses, manage.ListedAddress{Address: address.String(), Gateway: granted.Gateway, Granted: granted.Granted})
		}
		slices.SortFunc(one.Addresses, func(a, b manage.ListedAddress) int {
			return netip.MustParseAddr(a.Address).Compare(netip.MustParseAddr(b.Address))
		})
		out.Pools = append(out.Pools, one)
	}
	return out, err
}

func listedEndpoint(ep *cnm.Endpoint, key string) manage.ListedEndpoint {
	text := func(prefix netip.Prefix) string {
		if !prefix.IsValid() {
			return ""
		}
		return prefix.String()
	}
	out := manage.ListedEndpoint{
		ID: ep.Name, Address: text(ep.IPv4), AddressIPv6: text(ep.IPv6), Interface: ep.Interface, Key: key,
		Created: ep.Created, Ports: portsTo(ep.Published),
	}
	if !ep.MAC.IsZero() {
		out.MacAddress = ep.MAC.String()
	}
	return out
}

// defaultAge is the default minimum age that an object must have to be pruned. It is longer than the period during
// which Docker retries a request.
const defaultAge = time.Minute

func (s *Server) prune(ctx context.Context, r *manage.PruneRequest) (*manage.PruneReply, error) {
	return s.pruneAt(ctx, r, time.Now())
}

// pruneAt removes the networks, endpoints and addresses that the plugin still stores but Docker no longer has. It keeps
// objects that are younger than the request's minimum age. The "now" parameter is the current time.
func (s *Server) pruneAt(ctx context.Context, r *manage.PruneRequest, now time.Time) (*manage.PruneReply, error) {
	const op = "prune"
	p := &pruning{s: s, dryRun: r.DryRun, networks: make(map[string]manage.KeptNetwork), reply: &manage.PruneReply{Removed: []string{}}}
	p.before = now.Add(-defaultAge)
	if r.Age > 0 {
		p.before = now.Add(-time.Duration(r.Age) * time.Second)
	}
	p.prefixes, p.addresses = make(map[netip.Prefix]bool), make(map[netip.Addr]bool)
	for _, kept := range r.Networks {
		if kept.ID == "" {
			return nil, cnm.E(op, cnm.Invalid, errors.New("a network has no id"))
		}
		p.networks[kept.ID] = kept
		for _, text := range kept.Subnets {
			subnet, err := prefix("subnet", text)
			if err != nil {
				return nil, cnm.Wrap(op, err)
			}
			p.prefixes[subnet] = true
		}
		for _, text := range kept.Addresses {
			address, err := addressOf(text)
			if err != nil {
				return nil, cnm.Wrap(op, err)
			}
			p.addresses[address] = true
		}
	}
	if err := p.pruneNetworks(ctx); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	p.pruneSandboxes(ctx)
	if s.Leases != nil {
		if err := p.prunePools(ctx); err != nil {
			return nil, cnm.Wrap(op, err)
		}
	}
	return p.reply, nil
}

func addressOf(text string) (netip.Addr, error) {
	if p, err := netip.ParsePrefix(text); err == nil {
		return p.Addr(), nil
	}
	address, err := netip.ParseAddr(text)
	if err != nil {
		return address, invalid("address %q: not an IP address", text)
	}
	return address, nil
}

// pruning holds the state of one prune request.
type pruning struct {
	s      *Server
	dryRun bool
	before time.Time
	reply  *manage.PruneReply
	// These three fields list the networks (by ID), subnets and addresses that Docker still uses. They are not pruned.
	networks  map[string]manage.KeptNetwork
	prefixes  map[netip.Prefix]bool
	addresses map[netip.Addr]bool
}

func (p *pruning) remove(created time.Time, what string, do func() error) {
	if created.After(p.before) {
		return
	}
	if !p.dryRun {
		if err := do(); ignoreNotFound(err) != nil {
			p.reply.Problems = append(p.reply.Problems, err.Error())
			return
		}
	}
	p.reply.Removed = append(p.reply.Removed, what)
}

func (p *pruning) pruneNetworks(ctx context.Context) error {
	s := p.s
	networks, err := s.served(ctx)
	for _, n := range networks {
		kept, ok := p.networks[n.id]
		if !ok {
			p.remove(n.created, fmt.Sprintf("network %s, with %d endpoints", n.id, len(n.endpoints)), func() error {
				_, err := s.deleteNetwork(ctx, &protocol.DeleteNetworkRequest{NetworkID: n.id})
				return err
			})
			continue
		}
		for _, ep := range n.endpoints {
			if slices.Contains(kept.Endpoints, ep.Name) {
				continue
			}
			p.remove(ep.Created, fmt.Sprintf("endpoint %s of network %s", ep.Name, n.id), func() error {
				_, err := s.deleteEndpoint(ctx, &protocol.EndpointRequest{NetworkID: n.id, EndpointID: ep.Name})
				return err
			})
		}
	}
	return err
}

// pruneSandboxes removes the empty sandboxes that interrupted joins left behind.
func (p *pruning) pruneSandboxes(ctx context.Context) {
	v := p.s.controller.View()
	for _, rec := range v.Sandboxes() {
		if name, _ := rec.Labels[LabelPlugin].(string); name != p.s.Name {
			continue
		}
		if rec.Closed.Any() || len(v.Members(rec.ID)) > 0 {
			continue
		}
		p.remove(rec.Created, "sandbox "+rec.ContainerID, func() error { return p.s.controller.DeleteSandbox(ctx, rec) })
	}
}

func (p *pruning) prunePools(ctx context.Context) error {
	leases := p.s.Leases
	pools, err := leases.List(ctx)
	if err != nil {
		return err
	}
	for _, pool := range pools {
		if !p.prefixes[pool.Prefix] {
			p.remove(pool.Granted, fmt.Sprintf("pool %s, with %d addresses", pool.ID, len(pool.Addresses)), func() error {
				return leases.ReleasePool(ctx, pool.ID)
			})
			continue
		}
		for address, granted := range pool.Addresses {
			if granted.Gateway || p.addresses[address] {
				continue
			}
			p.remove(granted.Granted, fmt.Sprintf("address %s of pool %s", address, pool.ID), func() error {
				return leases.ReleaseAddress(ctx, pool.ID, address)
			})
		}
	}
	slices.Sort(p.reply.Removed)
	return nil
}
