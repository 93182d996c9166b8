package server

import (
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// RemoveEnded removes the endpoints of a container whose network namespace the caller cannot find. It reports whether
// it attempted the removal.
//
// A missing namespace does not prove that the container has ended, because it may be hidden in another mount namespace.
// So the endpoints are removed only in two cases:
//
//   - The confirmed parameter is true, which means that Docker reported the container's end.
//   - The container's veth pairs are gone, as after a reboot.
//
// A container that has lost all its endpoints, as when its host left the cluster, gets no call from Docker at its end. RemoveEnded
// deletes the sandbox of such a container.
func (s *Server) RemoveEnded(ctx context.Context, sb *cnm.Sandbox, confirmed bool) (bool, error) {
	v := s.controller.View()
	members := v.Members(sb.ID)
	if len(members) == 0 {
		return s.removeEmpty(ctx, sb, confirmed)
	}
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

// removeEmpty is RemoveEnded for a sandbox without endpoints. The veth pair that counts is the one of its uplink.
func (s *Server) removeEmpty(ctx context.Context, sb *cnm.Sandbox, confirmed bool) (bool, error) {
	if !confirmed {
		links, err := s.hostLinks()
		if err != nil || links[sb.Runtime.Uplink.BridgePort] {
			return false, err
		}
	}
	return true, ignoreNotFound(s.controller.DeleteSandbox(ctx, sb))
}
