package engine

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/floating"
)

// Types for floating addresses. A floating address is a virtual IP of a published service port that fails over between
// hosts; see PortBinding.Floating.
type (
	// FloatingAddress describes a floating address and the host that it is currently assigned to.
	FloatingAddress = floating.Status
	// FloatingService names a service that is published at a floating address.
	FloatingService = floating.Service
	// RoutedAddress is a floating address that a command routes to its holder; see Config.RoutedAddresses.
	RoutedAddress = cnm.RoutedAddress
)

// PublishFloating publishes service ports at a floating address. That is a virtual IP which is assigned to one live
// host on the address's LAN segment, and which moves to another host when that one fails. Each port is written as for
// PublishService, but starts with the address, as in "192.0.2.100:443:443". An address in Config.RoutedAddresses
// needs no segment: it moves among the hosts that name it.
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

// FloatingAddresses returns the floating addresses of all services, sorted. It works even if the cluster store has lost
// quorum.
func (e *Engine) FloatingAddresses() []FloatingAddress { return e.floating.Addresses() }

// ReleaseFloatingAddresses hands this host's floating addresses over to other hosts, and stops the engine from
// acquiring new ones. Call it when the host shuts down. Close alone leaves the addresses on this host, for the next
// engine.
func (e *Engine) ReleaseFloatingAddresses(ctx context.Context) error {
	return cnm.Wrap("release floating addresses", e.floating.Retire(ctx))
}
