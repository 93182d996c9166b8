package runtimes

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
)

// declareCheck configures a service's health check from a container's labels. It runs before the container's endpoints
// become backends, so that a new backend gets no connections until it has been checked.
//
// A container that is already a backend does not set the check again. If several containers declare different checks,
// the service ends up with the check of the container that started last.
func (f *follower) declareCheck(ctx context.Context, s service, members []*cnm.Endpoint) error {
	if s.check == "" {
		return nil
	}
	v := f.Engine.View()
	name, backends := s.backends(v, members)
	for _, ep := range backends {
		n := v.Network(ep.NetworkID)
		if n == nil || ep.Service == name {
			continue
		}
		err := f.setCheck(ctx, n, name, s.check)
		if errors.Is(err, cnm.Exists) { // another container created the service first
			err = f.setCheck(ctx, n, name, s.check)
		}
		if err != nil {
			return fmt.Errorf("label %s is not applied, so the container is not a backend: %w", labelCheck, err)
		}
	}
	return nil
}

func (f *follower) setCheck(ctx context.Context, n *cnm.Network, name, check string) (err error) {
	e := f.Engine.Inside()
	all := e.View().WithServices().EndpointsOf(n.ID)
	i := slices.IndexFunc(all, func(ep *cnm.Endpoint) bool { return ep.Balanced && ep.Name == name })
	var service *cnm.Endpoint
	if i < 0 {
		service, err = e.CreateEndpoint(ctx, engine.Endpoint{Name: name, NetworkID: n.ID, Balanced: true, ServiceOptions: cnm.ServiceOptions{HealthCheck: check}})
	} else if service = all[i]; service.HealthCheck != check {
		err = e.UpdateService(ctx, n, service.ID, func(draft *cnm.Endpoint) error { draft.HealthCheck = check; return nil })
	}
	if err == nil {
		e.Service(ctx, n.ID, service.ID) // called to refresh this host's cached services, which decide which backends must pass the health check
	}
	return err
}
