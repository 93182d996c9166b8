package server

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/internal/cnm"
)

// errRepeated answers a request that lacks its body. If a plugin's connection breaks during a request, Docker repeats the
// request, but has already consumed the body.
var errRepeated = invalid("the request is empty: Docker repeats a request that way if the dnet daemon has restarted during it; run the command again")

// listUnjoined returns Docker's endpoints that are in no sandbox. Docker leaves an endpoint there only for a moment, before
// Join or after Leave.
func (s *Server) listUnjoined() (unjoined []*cnm.Endpoint) {
	for _, ep := range s.controller.View().Endpoints() {
		if ep.Labels[LabelPlugin] == s.Name && ep.SandboxID == "" {
			unjoined = append(unjoined, ep)
		}
	}

	return unjoined
}

// removeInterrupted removes the endpoint that the previous daemon was creating or deleting when it died. Docker forgets that
// endpoint once its repeated request fails, so the endpoint would keep its address for good.
//
// The repeated request names no endpoint. So removeInterrupted removes all that were unjoined at the start, and still are.
// Docker releases their leases itself.
func (s *Server) removeInterrupted(ctx context.Context) {
	for _, ep := range s.unjoinedAtStart {
		if err := s.removeUnlessJoined(ctx, ep); err != nil {
			s.Log.Error("remove the endpoint of an interrupted request", "plugin", s.Name, "endpoint", ep.Name, "error", err)
		}
	}
}

func (s *Server) removeUnlessJoined(ctx context.Context, ep *cnm.Endpoint) error {
	release, err := s.locks.Acquire(ctx, "endpoint "+ep.Name)
	if err != nil {
		return err
	}
	defer release()

	if s.sandboxOf(ep) != nil {
		return nil
	}

	return s.removeEndpoint(context.WithoutCancel(ctx), ep)
}

// cleanUpAfter returns m, extended to call removeInterrupted before it refuses a repeated request.
func (s *Server) cleanUpAfter(m method) method {
	return func(ctx context.Context, body []byte) (any, error) {
		reply, err := m(ctx, body)
		if errors.Is(err, errRepeated) {
			s.removeInterrupted(ctx)
		}

		return reply, err
	}
}
