package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/service"
)

// Services, which are endpoints with Balanced set.
type (
	// ServiceStatus is a service as it is now, with its members.
	ServiceStatus = service.Status
	// ServiceMember is a member of a service as it is now.
	ServiceMember = service.Member
	// ServiceOptions are what a service was made with.
	ServiceOptions = cnm.ServiceOptions
	// ServicePort is a port of a service that has a name.
	ServicePort = cnm.ServicePort
)

// Services returns the services of a network on all hosts, sorted by name. It counts the connections to this host's members, which
// takes time in proportion to them.
func (e *Engine) Services(ctx context.Context, networkID string) []ServiceStatus {
	return e.service.Services(ctx, networkID, "")
}

// Service returns one of a network's services by the id of its endpoint; false if there is none.
func (e *Engine) Service(ctx context.Context, networkID, id string) (ServiceStatus, bool) {
	found := e.service.Services(ctx, networkID, id)
	if len(found) == 0 {
		return ServiceStatus{}, false
	}
	return found[0], true
}

// Member returns an endpoint that is in a sandbox as a member of services: Reason is empty unless it is disabled.
func (e *Engine) Member(ctx context.Context, ep *Endpoint) ServiceMember {
	return e.service.Member(ctx, ep)
}

// EnableMember lets an endpoint that is in a sandbox get new connections as a member of services, as it does without being told.
func (e *Engine) EnableMember(ctx context.Context, ep *Endpoint) error {
	return e.setMember(ctx, "enable", ep, cnm.Membership{})
}

// DisableMember keeps new connections of services away from an endpoint. Open ones stay.
func (e *Engine) DisableMember(ctx context.Context, ep *Endpoint) error {
	return e.setMember(ctx, "disable", ep, cnm.Membership{Disabled: true})
}

// DrainMember is DisableMember, and ends the connections that are still open after a time. It does not wait for that: what Service
// returns of the member tells how far it is. The endpoint stays drained until EnableMember.
func (e *Engine) DrainMember(ctx context.Context, ep *Endpoint, limit time.Duration) error {
	if limit < 0 {
		return cnm.E("drain "+subject(core.OfEndpoint(ep)), cnm.Invalid, fmt.Errorf("the time %s is negative", limit))
	}
	return e.setMember(ctx, "drain", ep, cnm.Membership{Disabled: true, DrainUntil: core.Now().Add(limit)})
}

func (e *Engine) setMember(ctx context.Context, verb string, ep *Endpoint, m cnm.Membership) (err error) {
	defer e.begin(verb + " member")(&err)
	err = e.service.Edit(ctx, ep, func(draft *cnm.Endpoint) { draft.Membership = m })
	return named(verb+" "+subject(core.OfEndpoint(ep)), err)
}

// OwnService returns the record of a network's service. If another host keeps that, this one takes it over first.
func (e Inside) OwnService(ctx context.Context, n *Network, id string) (*Endpoint, error) {
	if e.shared != nil && e.shared.Places(n.ID)[id] != nil {
		if err := e.shared.ForgetTaken(ctx); err != nil { // this host may still have an earlier record
			return nil, err
		}
	}
	if ep := e.View().Endpoint(id); ep != nil {
		return ep, nil
	}
	if e.shared == nil || n.Dynamic {
		return nil, cnm.E("", cnm.Forbidden, errors.New("it was created on another host or by a swarm manager; change it there"))
	}
	return e.agent.TakeService(ctx, n, id)
}

// UpdateService has edit change a service, which keeps its VIPs and its open connections.
func (e Inside) UpdateService(ctx context.Context, n *Network, id string, edit func(*Endpoint) error) (err error) {
	defer e.begin("update service")(&err)
	if _, err := e.OwnService(ctx, n, id); err != nil {
		return err
	}
	return e.core.EditEndpoint(ctx, id, func(draft *cnm.Endpoint) error {
		draft.Implied = false // it is the user's now, and outlives its backends
		if err := edit(draft); err != nil {
			return err
		}
		return draft.Check()
	})
}
