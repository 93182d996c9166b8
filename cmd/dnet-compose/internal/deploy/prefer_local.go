package deploy

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/httpapi"
)

// endPreferLocal turns the option prefer-local off for the action's load-balanced services. They would keep it even
// though the label that set it is gone.
func (e *executor) endPreferLocal(ctx context.Context, action placement.EndPreferLocal) error {
	e.announce(action)

	services, err := e.fleet.daemon.BalancedServices(ctx, allNetworks)
	if err != nil {
		return err
	}

	for _, s := range services {
		if !s.PreferLocal || !slices.Contains(action.Balancers, s.Name+"."+s.Network) {
			continue
		}

		update := httpapi.BalancedServiceUpdate{PreferLocal: new(false)}
		if err := e.fleet.daemon.UpdateBalancedService(ctx, s.ID, update); err != nil {
			return err
		}
	}

	return nil
}
