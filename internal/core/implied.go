package core

import (
	"context"

	"github.com/docker/libnetwork/internal/cnm"
)

// DeleteImplied deletes an automatically created service, unless it has a backend or a reservation. The error is
// ErrPending if only the cluster store knows of that backend so far.
func (c *Core) DeleteImplied(ctx context.Context, id string) error {
	_, err := c.Do(ctx, Operation{Locks: lockMember(id), Edit: func(v *cnm.View) (*cnm.Change, error) {
		service := v.Endpoint(id)
		if service == nil || !service.Implied || cnm.IsReserved(service) || cnm.DirectoryOf(v, service.NetworkID).HasBackends(service.Name) {
			return nil, nil
		}
		return &cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Was: service}}, IfUnused: true}, nil
	}})
	return err
}
