// Package remote is the IPAM driver that calls a plugin, through the IpamDriver methods of Docker's plugin protocol.
//
// Replies are validated like user input: they must match the request and be usable. A pool or address that fails
// validation is released again.
package remote

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// Type is the interface name that an IPAM plugin declares.
const Type = "IpamDriver"

// giveBackTime is the timeout for releasing a pool or address after an error.
const giveBackTime = 5 * time.Second

// IPAM implements cnm.IPAM by calling a plugin. It is safe for concurrent use. Create one with New.
//
// An IPAM remembers its pools, to check that the plugin's addresses lie within them. It learns of a pool from
// RequestPool or, after a restart, from Restore.
type IPAM struct {
	registry *plugin.Registry
	name     string

	mu    sync.Mutex              // guards the fields below
	pools map[string]netip.Prefix // by id
	needs *Needs
	// activation is how many times the plugin had been activated when its capabilities were cached. If the plugin's
	// current count differs, the plugin has restarted since then.
	activation uint64
}

// New returns the IPAM driver for the named plugin, which need not be running yet.
func New(registry *plugin.Registry, name string) *IPAM {
	return &IPAM{registry: registry, name: name, pools: make(map[string]netip.Prefix)}
}

// Restore registers a pool that the plugin has already allocated, for example before a restart, so that addresses can
// be checked against it.
func (m *IPAM) Restore(pool cnm.Pool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pools[pool.ID] = pool.Prefix
}

// Needs holds an IPAM plugin's capabilities.
type Needs struct {
	// MAC is set if the plugin needs the MAC address in each request for an endpoint's address.
	MAC bool
	// Replay is set if the plugin loses its state when either it or the daemon restarts. All requests must then be
	// repeated, each asking for the pool or address that it got before.
	Replay bool
}

// Needs returns the plugin's capabilities, which are cached until the plugin restarts. If the plugin does not implement
// GetCapabilities or answers with an error, Needs returns the zero value.
func (m *IPAM) Needs(ctx context.Context) (Needs, error) {
	p, err := m.registry.Get(ctx, m.name, Type)
	if err != nil {
		return Needs{}, err
	}
	activation := p.Activations()
	m.mu.Lock()
	known := m.needs
	fresh := known != nil && m.activation == activation
	m.mu.Unlock()
	if fresh {
		return *known, nil
	}
	var reply struct{ RequiresMACAddress, RequiresRequestReplay bool }
	var answered *plugin.Error
	err = p.Repeat(ctx, method("GetCapabilities"), nil, &reply)
	if err != nil && !errors.Is(err, plugin.NotImplemented) && !errors.As(err, &answered) {
		return Needs{}, err
	}
	needs := Needs{MAC: reply.RequiresMACAddress, Replay: reply.RequiresRequestReplay}
	m.mu.Lock()
	m.needs, m.activation = &needs, activation
	m.mu.Unlock()
	return needs, nil
}

// RequiresMAC reports whether the plugin needs the endpoint's MAC address in each address request.
func (m *IPAM) RequiresMAC(ctx context.Context) (bool, error) {
	needs, err := m.Needs(ctx)
	return needs.MAC, err
}

// RequiresReplay reports whether the plugin keeps no state across restarts, so that all pool and address requests must
// be repeated after one.
func (m *IPAM) RequiresReplay(ctx context.Context) (bool, error) {
	needs, err := m.Needs(ctx)
	return needs.Replay, err
}

// AddressSpaces implements cnm.IPAM. It asks the plugin for its default local and global address spaces.
func (m *IPAM) AddressSpaces(ctx context.Context) (local, global string, err error) {
	p, err := m.registry.Get(ctx, m.name, Type)
	if err != nil {
		return "", "", err
	}
	var reply struct{ LocalDefaultAddressSpace, GlobalDefaultAddressSpace string }
	if err := p.Repeat(ctx, method("GetDefaultAddressSpaces"), nil, &reply); err != nil {
		return "", "", err
	}
	for _, space := range []string{reply.LocalDefaultAddressSpace, reply.GlobalDefaultAddressSpace} {
		if !validText(space) {
			return "", "", m.wrap("GetDefaultAddressSpaces", refuse("address space %.60q: is not a valid name", space))
		}
	}
	return reply.LocalDefaultAddressSpace, reply.GlobalDefaultAddressSpace, nil
}

// ReleasePool implements cnm.IPAM. It asks the plugin to free the pool. If the plugin does not know the pool, the error
// contains the plugin's message.
func (m *IPAM) ReleasePool(ctx context.Context, poolID string) error {
	// Do not retry: a second call might release the pool after the plugin has allocated it to another program.
	if err := m.call(ctx, "ReleasePool", protocol.ReleasePoolRequest{PoolID: poolID}, nil); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.pools, poolID)
	return nil
}

// RequestAddress implements cnm.IPAM. It asks the plugin for an address and validates the reply. The plugin may return
// a longer prefix than the pool's, for example if it routes each address separately. For a /0 pool it may return no
// address, and the result is then the zero Address.
//
// A request for the unspecified address (0.0.0.0 or ::) means that the pool has no gateway. It succeeds without a call
// to the plugin.
func (m *IPAM) RequestAddress(ctx context.Context, r cnm.AddressRequest) (cnm.Address, error) {
	if r.Address.IsUnspecified() {
		return cnm.Address{Prefix: netip.PrefixFrom(r.Address, 0)}, nil
	}
	request := protocol.RequestAddressRequest{PoolID: r.PoolID, Options: maps.Clone(r.Options)}
	if request.Options == nil {
		request.Options = make(map[string]string)
	}
	if r.Address.IsValid() {
		request.Address = r.Address.String()
	}
	if r.Gateway {
		request.Options[protocol.RequestAddressType] = protocol.GatewayAddress
	}
	if r.Serial {
		request.Options[protocol.Serial] = "true"
	}
	if !r.MAC.IsZero() {
		required, err := m.RequiresMAC(ctx)
		if err != nil {
			return cnm.Address{}, err
		}
		if required {
			request.Options[protocol.MACAddress] = r.MAC.String()
		}
	}
	var reply protocol.RequestAddressReply
	if err := m.call(ctx, "RequestAddress", request, &reply); err != nil {
		return cnm.Address{}, err
	}
	m.mu.Lock()
	pool := m.pools[r.PoolID]
	m.mu.Unlock()
	if given, err := netip.ParsePrefix(reply.Address); err == nil && slices.Contains(r.Subnets, given.Masked()) {
		pool = given.Masked()
	}
	allocated, err := parseAddress(reply, r, pool)
	if err == nil {
		return allocated, nil
	}
	if prefix, parseErr := netip.ParsePrefix(reply.Address); parseErr == nil {
		err = m.giveBack(ctx, err, "ReleaseAddress", protocol.ReleaseAddressRequest{PoolID: r.PoolID, Address: prefix.Addr().String()})
	}
	return cnm.Address{}, m.wrap("RequestAddress", err)
}

// ReleaseAddress implements cnm.IPAM. It asks the plugin to free the address, unless that is the unspecified address,
// which was never requested.
func (m *IPAM) ReleaseAddress(ctx context.Context, poolID string, address netip.Addr) error {
	if address.IsUnspecified() {
		return nil
	}
	return m.call(ctx, "ReleaseAddress", protocol.ReleaseAddressRequest{PoolID: poolID, Address: address.String()}, nil)
}

func method(name string) string { return Type + "." + name }

// call calls a plugin method without retrying.
func (m *IPAM) call(ctx context.Context, name string, request, reply any) error {
	p, err := m.registry.Wait(ctx, m.name, Type)
	if err != nil {
		return err
	}
	return p.Call(ctx, method(name), request, reply)
}

// giveBack asks the plugin to release a pool or address that turned out to be unusable. The "name" parameter is the
// plugin method to call, and err says why the pool or address was unusable. giveBack returns err, combined with any
// error from the call.
func (m *IPAM) giveBack(ctx context.Context, err error, name string, request any) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), giveBackTime)
	defer cancel()
	undo := m.call(ctx, name, request, nil)
	switch {
	case undo == nil:
		return plugin.Certain(err)
	case err == nil:
		return undo
	}
	return fmt.Errorf("%w; releasing it failed: %s", err, undo.Error())
}

// wrap adds the plugin's and the method's names to an error about a reply.
func (m *IPAM) wrap(name string, err error) error {
	kind := cnm.KindOf(err)
	return cnm.E(fmt.Sprintf("plugin %q", m.name), kind, fmt.Errorf("%s: %w", method(name), err))
}
