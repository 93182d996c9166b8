package httpserver

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/util/plaintext"
)

// This file enables, disables and drains service backends, on any host.

// memberRoutes returns the routes for service backends.
func memberRoutes() []route {
	const member = "/endpoints/{endpoint}"
	return []route{
		{
			method: "POST", path: member + "/drain", summary: "drain a backend: send it no new connections, and close open ones after a timeout",
			in: body[httpapi.MemberDrain], status: 200, handle: (*Server).drainMember,
		},
		{
			method: "POST", path: member + "/disable", summary: "disable a backend: send it no new connections",
			out: httpapi.DisableReport{}, status: 200, handle: (*Server).disableMember,
		},
		{method: "POST", path: member + "/enable", summary: "enable a disabled or drained backend", status: 200, handle: (*Server).enableMember},
		{
			method: "POST", path: member + "/stopping", summary: "mark a backend as stopping: send it new connections only if no backend is ready",
			in: body[httpapi.MemberStopping], optional: true, out: httpapi.StoppingReport{}, status: 200, handle: (*Server).markStopping,
		},
		{method: "DELETE", path: member + "/stopping", summary: "clear a backend's stopping mark", status: 200, handle: (*Server).clearStopping},
		{
			method: "GET", path: member + "/membership", summary: "show whether a backend is disabled or draining, and its open connections",
			out: httpapi.Membership{}, status: 200, handle: (*Server).getMembership,
		},
	}
}

// Actions that a host can request from the host that has a backend.
const (
	actionDrain      = "drain"
	actionDisable    = "disable"
	actionEnable     = "enable"
	actionMembership = "membership"
	actionStopping   = "stopping"
	actionStaying    = "staying" // clears the mark of actionStopping
)

// maxDrain is the maximum time that a backend may drain, in seconds: a week.
const maxDrain = 7 * 24 * 3600

// maxStopping is the maximum lifetime of a stopping mark, in seconds.
const maxStopping = 3600

func (s *Server) drainMember(r *request) (any, error) {
	_, err := s.onMember(r, serviceRequest{Action: actionDrain, Seconds: r.body.(*httpapi.MemberDrain).Seconds})
	return nil, err
}

func (s *Server) disableMember(r *request) (any, error) {
	reply, err := s.onMember(r, serviceRequest{Action: actionDisable})
	if err != nil {
		return nil, err
	}
	var report httpapi.DisableReport
	for _, node := range reply.Unconfirmed {
		report.Warnings = append(report.Warnings,
			fmt.Sprintf("host %q has not confirmed, and may still send new connections to the backend; repeat the command, or find out why: dnet doctor", s.hostName(node)))
	}
	return report, nil
}

func (s *Server) enableMember(r *request) (any, error) {
	_, err := s.onMember(r, serviceRequest{Action: actionEnable})
	return nil, err
}

func (s *Server) markStopping(r *request) (any, error) {
	reply, err := s.onMember(r, serviceRequest{Action: actionStopping, Seconds: r.body.(*httpapi.MemberStopping).Seconds})
	if err != nil {
		return nil, err
	}
	report := httpapi.StoppingReport{Replaced: reply.Replaced, Until: reply.Until}
	for _, node := range reply.Unconfirmed {
		if s.engine.Shared.Down(node) {
			report.Down = append(report.Down, s.hostName(node))
		} else {
			report.Unconfirmed = append(report.Unconfirmed, s.hostName(node))
		}
	}
	return report, nil
}

func (s *Server) clearStopping(r *request) (any, error) {
	_, err := s.onMember(r, serviceRequest{Action: actionStaying})
	return nil, err
}

// serveStopping marks one of this host's backends as stopping.
func (s *Server) serveStopping(ctx context.Context, ep *engine.Endpoint, seconds float64) (_ *serviceReply, err error) {
	if !(seconds >= 0 && seconds <= maxStopping) {
		return nil, invalid("seconds %g: want 0 to %d", seconds, maxStopping)
	}
	reply := &serviceReply{}
	if seconds > 0 {
		reply.Until = time.Now().Add(time.Duration(seconds * float64(time.Second))).UTC()
	}
	reply.Unconfirmed, err = s.engine.SetStopping(ctx, ep, true, reply.Until)
	reply.Replaced = cnm.DirectoryOf(s.engine.View(), ep.NetworkID).Outranked(ep.ID)
	return reply, err
}

func (s *Server) getMembership(r *request) (any, error) {
	reply, err := s.onMember(r, serviceRequest{Action: actionMembership})
	if err != nil {
		return nil, err
	}
	m := reply.Membership
	m.State, m.Reason = plaintext.Sanitize(m.State), plaintext.Sanitize(m.Reason)
	return m, nil
}

// onMember carries out an action on the backend that the request's path names. A local endpoint comes first; the action
// on another host's is sent to that host.
func (s *Server) onMember(r *request, asked serviceRequest) (*serviceReply, error) {
	ep, err := s.endpointOfPath(r)
	if errors.Is(err, cnm.NotFound) && s.engine.Shared != nil {
		var x service
		if x, err = s.serviceOfPath(r); err == nil && x.there != nil {
			if asked.Action == actionStopping && s.engine.Shared.Down(x.there.Node) { // do not delay the stop of its container
				return nil, cnm.E(quote("host", s.hostName(x.there.Node)), cnm.Unavailable, errors.New("it has the backend, and answers no probes; see dnet doctor"))
			}
			return s.askHost(r.Context(), x, asked)
		}
		ep = x.here
	}
	if err != nil {
		return nil, err
	}
	return s.serveMember(r.Context(), ep, &asked)
}

// serveMember carries out an action on one of this host's backends.
func (s *Server) serveMember(ctx context.Context, ep *engine.Endpoint, asked *serviceRequest) (*serviceReply, error) {
	reply := &serviceReply{}
	switch asked.Action {
	case actionDisable:
		unconfirmed, err := s.engine.SetMember(ctx, "disable", ep, cnm.Membership{Disabled: true})
		return &serviceReply{Unconfirmed: unconfirmed}, err
	case actionStopping:
		return s.serveStopping(ctx, ep, asked.Seconds)
	case actionStaying:
		_, err := s.engine.SetStopping(ctx, ep, false, time.Time{})
		return reply, err
	case actionEnable:
		return reply, s.engine.EnableMember(ctx, ep)
	case actionDrain:
		if !(asked.Seconds >= 0 && asked.Seconds <= maxDrain) {
			return nil, invalid("seconds %g: want 0 to %d", asked.Seconds, maxDrain)
		}
		return reply, s.engine.DrainMember(ctx, ep, time.Duration(asked.Seconds*float64(time.Second)))
	}
	reply.Membership = membershipView(s.engine.Member(ctx, ep))
	return reply, nil
}
