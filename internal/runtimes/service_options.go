package runtimes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

// declareOptions configures a service's options from a container's labels. It runs before the container's endpoints
// become backends, so that a new backend gets no connections until it has been checked.
//
// A container that is already a backend does not set them again. If several containers declare different options,
// the service ends up with the options of the container that started last.
func (f *follower) declareOptions(ctx context.Context, s service, members []*cnm.Endpoint) error {
	v := f.Engine.View()
	labelled, backends := s.backends(v, members)
	for _, ep := range backends {
		n := v.Network(ep.NetworkID)
		name := s.nameIn(n, labelled)
		if n == nil || ep.Service == name {
			continue
		}
		err := f.setOptions(ctx, n, name, s)
		if errors.Is(err, cnm.Exists) { // another container created the service first
			err = f.setOptions(ctx, n, name, s)
		}
		if err != nil {
			return fmt.Errorf("label %s is not applied, so the container is not a backend: %w", strings.Join(slices.Sorted(maps.Keys(s.options)), " with "), err)
		}
	}
	return nil
}

func (f *follower) setOptions(ctx context.Context, n *cnm.Network, name string, s service) (err error) {
	e := f.Engine
	all := e.View().WithServices().EndpointsOf(n.ID)
	i := slices.IndexFunc(all, func(ep *cnm.Endpoint) bool { return ep.Balanced && ep.Name == name })
	var service *cnm.Endpoint
	if i < 0 {
		service, err = e.CreateEndpoint(ctx, engine.Endpoint{Name: name, NetworkID: n.ID, Balanced: true, ServiceOptions: s.over(cnm.ServiceOptions{})})
	} else if service = all[i]; !s.over(service.ServiceOptions).Equal(service.ServiceOptions) {
		err = e.UpdateService(ctx, n, service.ID, func(draft *cnm.Endpoint) error { draft.ServiceOptions = s.over(draft.ServiceOptions); return nil })
	}
	if err == nil {
		e.Service(ctx, n.ID, service.ID) // called to refresh this host's cached services, which decide which backends must pass the health check
	}
	return err
}
