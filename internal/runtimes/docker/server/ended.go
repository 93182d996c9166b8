package server

import (
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// RemoveEnded removes the endpoints of a container whose network namespace the caller cannot find, and reports whether
// it tried to. The namespace may just be hidden in another mount namespace, so RemoveEnded needs further evidence that
// the container has ended. Either the confirmed parameter is true, because Docker reported the end, or the container's
// veth pairs are gone, as after a reboot.
func (s *Server) RemoveEnded(ctx context.Context, sb *cnm.Sandbox, confirmed bool) (bool, error) {
	v := s.controller.View()
	members := v.Members(sb.ID)
	if !confirmed {
		links, err := s.hostLinks()
		if err != nil {
			return false, err
		}
		paired := slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool { n := v.Network(ep.NetworkID); return n != nil && pairs(n.Driver) })
		if !paired || slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool { return connected(ep, s.controller.Parts(ep.Owner()), links) }) {
			return false, nil
		}
	}
	var errs []error
	for _, ep := range members {
		errs = append(errs, s.abandon(ctx, ep))
	}
	return true, errors.Join(errs...)
}
