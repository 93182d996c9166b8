package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/service"
	"github.com/docker/libnetwork/internal/feature/service/nodeport"
)

// ServiceStatus is the current state of a service and its backends.
type ServiceStatus = service.Status

// ServiceMember is the current state of one backend of a service.
type ServiceMember = service.Member

// Types for load-balanced services. A service is stored as an Endpoint whose Balanced field is set.
type (
	// Named holds the ID, names and addresses that ServiceStatus and ServiceMember embed.
	Named = cnm.Named
	// ServiceOptions holds a service's settings, such as its health check.
	ServiceOptions = cnm.ServiceOptions
	// ServicePort is a named port of a service.
	ServicePort = cnm.ServicePort
)

// Services returns a network's services, including those of other hosts, sorted by name. It counts the connections to
// local backends, so its cost grows with the number of connections.
func (e *Engine) Services(ctx context.Context, networkID string) []ServiceStatus {
	return e.service.Services(ctx, networkID, "")
}

// Service returns the service with the given endpoint ID in a network, and whether it exists.
func (e *Engine) Service(ctx context.Context, networkID, id string) (ServiceStatus, bool) {
	found := e.service.Services(ctx, networkID, id)
	if len(found) == 0 {
		return ServiceStatus{}, false
	}
	return found[0], true
}

// FindService returns the service with the given name or endpoint ID in a network, and whether it exists.
func (e *Engine) FindService(ctx context.Context, networkID, name string) (ServiceStatus, bool) {
	for _, s := range e.Services(ctx, networkID) {
		if s.ID == name || slices.Contains(s.Names, name) {
			return s, true
		}
	}
	return ServiceStatus{}, false
}

// Member returns an endpoint's state as a service backend. The endpoint must be attached to a sandbox. The Reason field
// of the result is set only if the backend is disabled.
func (e *Engine) Member(ctx context.Context, ep *Endpoint) ServiceMember {
	return e.service.Member(ctx, ep)
}

// EnableMember lets a backend receive new service connections again, which is the default. The endpoint must be in a
// sandbox.
func (e *Engine) EnableMember(ctx context.Context, ep *Endpoint) error {
	return e.setMember(ctx, "enable", ep, cnm.Membership{})
}

// DisableMember stops sending new service connections to a backend. Open connections are kept.
func (e *Engine) DisableMember(ctx context.Context, ep *Endpoint) error {
	return e.setMember(ctx, "disable", ep, cnm.Membership{Disabled: true})
}

// DrainMember stops sending new service connections to a backend, and resets the connections that are still open once
// limit has elapsed. It does not wait; call Service to follow the progress. The backend stays drained until
// EnableMember.
func (e *Engine) DrainMember(ctx context.Context, ep *Endpoint, limit time.Duration) error {
	if limit < 0 {
		return cnm.E("drain "+subject(core.OfEndpoint(ep)), cnm.Invalid, fmt.Errorf("the time %s is negative", limit))
	}
	return e.setMember(ctx, "drain", ep, cnm.Membership{Disabled: true, DrainUntil: core.Now().Add(limit)})
}

// MarkStopping marks a backend that is about to get its stop signal. The backend then gets new connections only if no other
// backend is ready. Like DisableMember, it waits for the other hosts. EnableMember undoes it.
func (e *Engine) MarkStopping(ctx context.Context, ep *Endpoint) error {
	_, err := e.SetStopping(ctx, ep, true, time.Time{})
	return err
}

// SetStopping sets or clears the mark that MarkStopping sets. Unlike EnableMember, it leaves a disabled backend disabled.
// The mark expires at the given time, unless that is zero. It returns the IDs of the hosts that have not confirmed a new
// mark.
func (e *Engine) SetStopping(ctx context.Context, ep *Endpoint, stopping bool, until time.Time) (unconfirmed []string, err error) {
	defer e.begin("stop member")(&err)
	err = e.service.Edit(ctx, ep, func(draft *cnm.Endpoint) { draft.Stopping, draft.StoppingUntil = stopping, until })
	if err != nil || !stopping {
		return nil, named("stop "+subject(core.OfEndpoint(ep)), err)
	}
	unconfirmed = e.Agent.ConfirmDisabled(ctx, ep.ID)
	e.warnUnconfirmed(ep, unconfirmed)
	return unconfirmed, nil
}

func (e *Engine) setMember(ctx context.Context, verb string, ep *Endpoint, m cnm.Membership) error {
	unconfirmed, err := e.SetMember(ctx, verb, ep, m)
	e.warnUnconfirmed(ep, unconfirmed)
	return err
}

func (e *Engine) warnUnconfirmed(ep *Endpoint, hosts []string) {
	for _, node := range hosts {
		e.log.Warn("a host has not confirmed that it sends no new connections to a backend", "host", e.Shared.NameOf(node), "endpoint", ep.Name)
	}
}

// SetMember changes a backend's membership state; verb names the operation in errors. The caller may stop a backend as soon
// as it is disabled, so after disabling one, SetMember waits for the other hosts. It returns the IDs of the hosts that have
// not confirmed the change.
func (e *Engine) SetMember(ctx context.Context, verb string, ep *Endpoint, m cnm.Membership) (unconfirmed []string, err error) {
	defer e.begin(verb + " member")(&err)
	if err := e.service.Edit(ctx, ep, func(draft *cnm.Endpoint) { draft.Membership = m }); err != nil {
		return nil, named(verb+" "+subject(core.OfEndpoint(ep)), err)
	}
	return e.Agent.ConfirmDisabled(ctx, ep.ID), nil
}

// awaitBalancers waits until this host's VIPs and published ports have been updated to match its records of a network's
// backends.
func (e *Engine) awaitBalancers(ctx context.Context, networkID string) error {
	err := e.service.AwaitClients(ctx, networkID)
	if e.core.Queue.Busy(nodeport.Kind, "") {
		e.nodeport.Await(ctx)
	}
	return errors.Join(err, ctx.Err(), e.core.Queue.Err(nodeport.Kind, ""))
}

// OwnService returns the record of a service so that this host can modify it. Only the host that stores a service's
// record can modify it, so if that is another host, the record is moved to this host first.
func (e *Engine) OwnService(ctx context.Context, n *Network, id string) (*Endpoint, error) {
	if e.Shared != nil && e.Shared.RemoteEndpoints(n.ID)[id] != nil {
		if err := e.Shared.ForgetTaken(ctx); err != nil { // drop any stale local record of the service
			return nil, err
		}
	}
	if ep := e.View().Endpoint(id); ep != nil {
		return ep, nil
	}
	if e.Shared == nil || n.Dynamic {
		return nil, cnm.E("", cnm.Forbidden, errors.New("it was created on another host or by a swarm manager; change it there"))
	}
	return e.Agent.TakeService(ctx, n, id)
}

// UpdateService calls edit to modify a service. The service keeps its VIPs and its open connections.
func (e *Engine) UpdateService(ctx context.Context, n *Network, id string, edit func(*Endpoint) error) (err error) {
	defer e.begin("update service")(&err)
	if _, err := e.OwnService(ctx, n, id); err != nil {
		return err
	}
	return e.core.EditEndpoint(ctx, id, func(draft *cnm.Endpoint) error {
		draft.Implied = false // once edited, an automatically created service is no longer deleted with its last backend
		if err := edit(draft); err != nil {
			return err
		}
		return draft.Check()
	})
}

// ReleaseKeptPorts gives up the published ports that a service keeps for its next backend, so that waiting services get
// them at once. The service keeps its VIPs and settings.
func (e *Engine) ReleaseKeptPorts(ctx context.Context, n *Network, id string) (err error) {
	defer e.begin("update service")(&err)
	service, err := e.OwnService(ctx, n, id)
	if err != nil {
		return err
	}
	return e.nodeport.ReleaseKept(ctx, service)
}
