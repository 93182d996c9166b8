package service

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel"
)

// client is a sandbox that has been given services.
type client struct {
	// gone are the addresses to which it is to forget connections, and unreachable those to which it is to forget UDP flows. The
	// feature's mu guards them.
	gone, unreachable []netip.Addr
	// told has the versions of the catalogs that it knows, by the ids of networks; nil if it is not known what it has. Who holds the
	// sandbox's lock in telling may use it.
	told map[string]int
	// balances says that its namespace was given rules.
	balances atomic.Bool
	// chosen are the members that it stays with, by the addresses of services.
	chosen map[netip.Addr]netip.Addr
}

// tellers is how many containers are told at a time. A container can make that take long by what it does to its own packet filter, and
// then keeps one of the places.
const tellers = 32

// wake has sandboxes learn of changed services, and forget connections. It does not wait.
func (f *Feature) wake(sandboxes []string, gone, unreachable []netip.Addr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range sandboxes {
		c := f.clients[id]
		if c == nil {
			c = &client{}
			f.clients[id] = c
		}
		c.gone, c.unreachable = append(c.gone, gone...), append(c.unreachable, unreachable...)
		f.Queue.Add(kindClient, id)
	}
}

// tellInTurn is tell, for no more than tellers sandboxes at a time.
func (f *Feature) tellInTurn(ctx context.Context, sandboxID string) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case f.places <- struct{}{}:
	}
	defer func() { <-f.places }()
	return f.tell(ctx, sandboxID)
}

// tell gives a sandbox the services of its networks.
func (f *Feature) tell(ctx context.Context, sandboxID string) error {
	release, err := f.telling.Acquire(ctx, sandboxID)
	if err != nil {
		return err
	}
	defer release()
	f.mu.Lock()
	c := f.clients[sandboxID]
	var forget kernel.Services
	if c != nil {
		forget.Gone, forget.Unreachable, c.gone, c.unreachable = c.gone, c.unreachable, nil, nil
	}
	f.mu.Unlock()
	v := f.View()
	sb := v.Sandbox(sandboxID)
	if sb == nil {
		f.mu.Lock()
		delete(f.clients, sandboxID) // it was woken while it went
		f.mu.Unlock()
		return nil
	}
	if sb.NamespacePath() == "" {
		return nil
	}
	if c == nil {
		if !f.reaches(v.Members(sandboxID)) {
			return nil // as most containers, which wait for this
		}
		c = &client{}
		f.mu.Lock()
		f.clients[sandboxID] = c
		f.mu.Unlock()
	}
	err = f.give(ctx, v, sb, c, forget)
	if errors.Is(err, cnm.Conflict) { // the container has changed its own packet filter
		c.told = nil
		err = f.give(ctx, v, sb, c, forget)
	}
	if err == nil {
		return nil
	}
	if c.told = nil; f.View().Sandbox(sandboxID) == nil || errors.Is(err, cnm.NotFound) {
		return nil // the container has just ended
	}
	return cnm.Wrap(fmt.Sprintf("container %q", sb.ContainerID), err)
}

// LacksRules reports whether a container has deleted its rules for VIPs.
func (f *Feature) LacksRules(ctx context.Context, sb *cnm.Sandbox) (lacks bool, err error) {
	f.mu.Lock()
	c := f.clients[sb.ID]
	f.mu.Unlock()
	if c == nil || !c.balances.Load() {
		return false, nil
	}
	there, err := f.Container.Balances(ctx, sb.NamespacePath())
	return !there && err == nil, err
}

// RestoreRules writes these rules again.
func (f *Feature) RestoreRules(ctx context.Context, sb *cnm.Sandbox) error {
	release, err := f.telling.Acquire(ctx, sb.ID)
	if err != nil {
		return err
	}
	f.mu.Lock()
	if c := f.clients[sb.ID]; c != nil {
		c.told = nil
	}
	f.mu.Unlock()
	release()
	return f.tell(ctx, sb.ID)
}

// reaches reports whether one of the endpoints is in a network with services.
func (f *Feature) reaches(own []*cnm.Endpoint) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(own, func(ep *cnm.Endpoint) bool { return f.networks[ep.NetworkID] })
}

// give writes what a sandbox does not know yet, or all that it is to have.
func (f *Feature) give(ctx context.Context, v *cnm.View, sb *cnm.Sandbox, c *client, services kernel.Services) error {
	own := v.Members(sb.ID)
	services.Forwarded = sb.Access.Kind != ""
	services.Gone = slices.DeleteFunc(slices.Clone(services.Gone), func(a netip.Addr) bool {
		return slices.ContainsFunc(own, func(ep *cnm.Endpoint) bool { return slices.Contains(core.Addresses(ep), a) })
	})
	if c.chosen == nil {
		there, err := f.Container.Balanced(ctx, sb.NamespacePath())
		if err != nil {
			return err
		}
		if c.chosen = there; there == nil {
			c.chosen = make(map[netip.Addr]netip.Addr)
		}
	}
	versions, chosen := make(map[string]int), make(map[netip.Addr]netip.Addr)
	f.looking.Lock()
	if part, was, is := f.missed(own, c, versions); part {
		services.Was, services.Targets = f.slotsOf(own, was, c.chosen, nil), f.slotsOf(own, is, c.chosen, chosen)
		for address := range was {
			delete(c.chosen, address)
		}
		maps.Copy(c.chosen, chosen)
	} else {
		services.Targets = f.slotsOf(own, is, c.chosen, chosen)
		c.chosen = chosen
	}
	f.looking.Unlock()
	if services.Was != nil && len(services.Was)+len(services.Targets)+len(services.Gone)+len(services.Unreachable) == 0 {
		c.told = versions
		return nil
	}
	if err := f.Container.Balance(ctx, sb.NamespacePath(), services); err != nil {
		return err
	}
	c.told = versions
	c.balances.Store(len(services.Targets) > 0 || services.Was != nil && c.balances.Load())
	return nil
}

// missed returns what has changed since the client was told last, by the addresses of services; if that is not known, all that there
// is. It notes the versions.
func (f *Feature) missed(own []*cnm.Endpoint, c *client, versions map[string]int) (part bool, was, is map[netip.Addr]behind) {
	was, is = make(map[netip.Addr]behind), make(map[netip.Addr]behind)
	part = c.told != nil
	for _, ep := range own {
		network := f.catalogs[ep.NetworkID]
		if network == nil {
			continue
		}
		versions[ep.NetworkID] = network.version
		version, told := c.told[ep.NetworkID]
		d, known := network.since(version)
		part = part && told && known
		maps.Copy(was, d.was)
		maps.Copy(is, d.is)
	}
	if part && len(versions) == len(c.told) {
		return true, was, is
	}
	clear(is)
	for id := range versions {
		maps.Copy(is, f.catalogs[id].behind)
	}
	return false, nil, is
}

// slotsOf returns the member for each slot of services, as a client has them that has chosen some members before. New choices are
// noted; with nil for them, the choices are those that were made.
func (f *Feature) slotsOf(own []*cnm.Endpoint, services map[netip.Addr]behind, before, now map[netip.Addr]netip.Addr) map[netip.Addr][]netip.Addr {
	out := make(map[netip.Addr][]netip.Addr, len(services))
	for address, b := range services {
		switch {
		case len(b.members) == 0:
		case !b.affinity:
			out[address] = b.slots
		case now != nil:
			now[address] = choose(own, b.members, before[address])
			out[address] = []netip.Addr{now[address]}
		case before[address].IsValid():
			out[address] = []netip.Addr{before[address]}
		}
	}
	return out
}

// choose returns the member that a client stays with: the one that it had, as long as that is there. Clients that choose anew divide
// themselves among the members: the one whose address gives the highest hash with the client's name is chosen (Thaler and Ravishankar,
// "Using name-based mappings to increase hit rates", 1998).
func choose(own []*cnm.Endpoint, members []netip.Addr, before netip.Addr) (best netip.Addr) {
	if slices.Contains(members, before) {
		return before
	}
	var client, most []byte
	for _, ep := range own {
		client = append(client, ep.ID...)
	}
	for _, member := range members {
		if sum := sha256.Sum256(append(slices.Clip(client), member.AsSlice()...)); bytes.Compare(sum[:], most) > 0 {
			most, best = sum[:], member
		}
	}
	return best
}
