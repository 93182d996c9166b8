package engine

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/floating"
)

// Floating addresses, which are those of published ports with PortBinding.Floating set.
type (
	// FloatingAddress is a floating address with its current holder.
	FloatingAddress = floating.Status
	// FloatingService names a service that is published at a floating address.
	FloatingService = floating.Service
)

// PublishFloating is PublishService for ports with an address, such as "192.0.2.100:443:443", and makes that a floating address: one
// live host on its segment holds it, and another takes it over when that host fails.
func PublishFloating(ports ...string) EndpointOption {
	return func(draft *Endpoint) error {
		var added []PortBinding
		if err := addPorts(&added, ports); err != nil {
			return err
		}
		added, err := cnm.Float(added, true)
		draft.IngressPorts = slices.Concat(draft.IngressPorts, added)
		return err
	}
}

// FloatingAddresses returns the floating addresses of all services, sorted. It needs no quorum.
func (e *Engine) FloatingAddresses() []FloatingAddress { return e.floating.Addresses() }

// ReleaseFloatingAddresses hands this host's floating addresses to other hosts, and the engine takes none afterwards. Call it when
// the host shuts down. Close alone keeps them, for the next engine.
func (e *Engine) ReleaseFloatingAddresses(ctx context.Context) error {
	return cnm.Wrap("release floating addresses", e.floating.Retire(ctx))
}
