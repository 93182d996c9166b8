package httpserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/util/undo"
)

func (s *Server) listNetworks(r *request) (any, error) {
	out := []httpapi.Network{}
	for _, n := range s.engine.View().Networks() {
		driver, scope := r.query.Get("driver"), r.query.Get("scope")
		matchDriver, matchScope := driver == "" || driver == n.Driver, scope == "" || scope == string(n.Scope)
		if r.matchName(n.Name, n.ID) && r.matchLabels(n.Labels) && matchDriver && matchScope {
			out = append(out, s.networkView(n, false))
		}
	}
	return out, nil
}

func (s *Server) getNetwork(r *request) (any, error) {
	n, err := s.findNetwork(r.Context(), r.PathValue("network"))
	if err != nil {
		return nil, err
	}
	return s.networkView(n, true), nil
}

func (s *Server) createNetwork(r *request) (any, error) {
	in := r.body.(*httpapi.NetworkCreate)
	draft, err := s.draftOfNetwork(in)
	if err != nil {
		return nil, err
	}
	n, err := s.engine.CreateNetwork(cnm.PreferringSubnets(r.Context(), in.PreferredSubnets), draft)
	if err != nil {
		return nil, err
	}
	return n.ID, nil
}

// deleteNetwork deletes a network. Deleting the default network, or one that belongs to a container engine, requires
// the force parameter.
func (s *Server) deleteNetwork(r *request) (any, error) {
	force, err := r.flag("force")
	if err != nil {
		return nil, err
	}
	n, err := s.network(r.Context(), r.PathValue("network"))
	if err != nil {
		return nil, err
	}
	if !force && !cnm.HasUsers(s.engine.View(), n.ID) {
		if err := s.checkUnneeded(n); err != nil {
			return nil, cnm.E("delete "+quote("network", n.Name), cnm.Forbidden, err)
		}
	}
	return nil, s.engine.DeleteNetwork(r.Context(), n)
}

// checkUnneeded returns an error if deleting a network requires --force: it is the default network, or belongs to a
// container engine.
func (s *Server) checkUnneeded(n *engine.Network) error {
	if n.Name == s.DefaultNetwork {
		return errors.New("is the default network, which containers get if no other is named; to delete it anyway, use --force")
	}
	if plugin := n.Labels[httpapi.LabelPlugin]; plugin != "" {
		return fmt.Errorf("belongs to the container engine that uses plugin %q; delete it there, or here with --force", plugin)
	}
	return nil
}

// pruneNetworks deletes the networks that have no endpoints. A network that gains an endpoint during the call is kept.
func (s *Server) pruneNetworks(r *request) (any, error) {
	report := httpapi.PruneReport{Deleted: []httpapi.Network{}}
	var errs []error
	for _, n := range s.engine.View().Networks() {
		if s.checkUnneeded(n) != nil || !r.matchLabels(n.Labels) || cnm.HasUsers(s.engine.View(), n.ID) {
			continue
		}
		view := s.networkView(n, false) // build the view first, because the deletion removes the network's links
		switch err := s.engine.DeleteNetwork(r.Context(), n); {
		case err == nil:
			report.Deleted = append(report.Deleted, view)
		case errors.Is(err, cnm.NotFound) || errors.Is(err, cnm.Forbidden):
		default:
			errs = append(errs, err)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, cnm.E("prune networks", cnm.KindOf(err), err)
	}
	return report, nil
}

// connect creates an endpoint and joins it to a container's sandbox. On failure it deletes the endpoint, and also the
// sandbox if this request created it.
func (s *Server) connect(r *request) (_ any, err error) {
	in := r.body.(*httpapi.NetworkConnect)
	n, err := s.findNetwork(r.Context(), r.PathValue("network"))
	if err != nil {
		return nil, err
	}
	if err := hasLabels(n, in.NetworkLabels); err != nil {
		return nil, err
	}
	draft, err := endpointDraft(n, &in.EndpointCreate)
	if err != nil {
		return nil, err
	}
	draft.Aliases = in.Aliases
	container := in.Container
	if in.Sandbox != nil {
		container = in.Sandbox.ContainerID
	}
	// Serialize requests for the same container. If a client is killed, its retry may arrive before the first request
	// has been rolled back.
	release, err := s.connecting.Acquire(r.Context(), quote("container", container))
	if err != nil {
		return nil, err
	}
	defer release()
	var u undo.Stack
	defer u.OnError(r.Context(), &err)
	sb, err := s.sandboxToConnect(r, &u)
	if err != nil {
		return nil, err
	}
	draft.Name = cmp.Or(draft.Name, sb.ContainerID)
	draft.MyAliases = withHostname(&draft, sb.Hostname)
	// A sandbox that is new is stored in the same transaction as the endpoint that joins it.
	isNew := in.Sandbox != nil && s.engine.View().Sandbox(sb.ID) == nil
	if s.Describe != nil {
		if err := s.Describe(r.Context(), n, sb, isNew, &draft); err != nil {
			return nil, err
		}
	}
	ep, err := s.engine.DraftEndpoint(draft)
	if err != nil {
		return nil, err
	}
	err = s.engine.Join(r.Context(), engine.Attachment{
		Endpoint: ep, NewEndpoint: true, Sandbox: sb, NewSandbox: isNew, Priorities: map[string]int{ep.ID: in.Priority},
	})
	if err != nil {
		return nil, err
	}
	u.Push("delete the endpoint", func(ctx context.Context) error { return s.engine.DeleteEndpoint(ctx, ep, true) })
	made, err := s.endpoint("", ep.ID)
	if err != nil {
		return nil, err
	}
	if abandoned(r.Context()) {
		// The client has disconnected, and the container runtime may already have run its cleanup. Nothing would delete
		// the endpoint later, so roll back.
		return nil, cnm.E("connect", cnm.Timeout, errors.New("the client has disconnected"))
	}
	return s.endpointView(made), nil
}

func hasLabels(n *engine.Network, wanted map[string]string) error {
	for key, value := range wanted {
		if got, found := n.Labels[key]; !found || got != value {
			return cnm.E(quote("network", n.Name), cnm.NotFound, fmt.Errorf("exists, but without the label %s=%s", key, value))
		}
	}
	return nil
}

// sandboxToConnect returns the sandbox for a connect request. The request either names an existing container, or
// describes a new sandbox, which sandboxToConnect creates.
func (s *Server) sandboxToConnect(r *request, u *undo.Stack) (*engine.Sandbox, error) {
	in := r.body.(*httpapi.NetworkConnect)
	if in.Sandbox == nil {
		return s.container(in.Container)
	}
	if in.Container != "" {
		return nil, invalid("container %q: cannot be combined with a sandbox to create; give only one", in.Container)
	}
	sb, err := s.makeSandbox(r.Context(), in.Sandbox, true)
	if err != nil {
		return nil, err
	}
	u.Push("delete the sandbox", func(ctx context.Context) error {
		if v := s.engine.View(); v.Sandbox(sb.ID) == nil || len(v.Members(sb.ID)) > 0 {
			return nil // the sandbox was never stored, or another request has joined it to a network
		}
		return s.engine.DeleteSandbox(ctx, sb)
	})
	return sb, nil
}

// disconnect detaches and deletes a container's endpoints in a network.
func (s *Server) disconnect(r *request) (any, error) {
	in := r.body.(*httpapi.NetworkDisconnect)
	n, err := s.network(r.Context(), r.PathValue("network"))
	if err != nil {
		return nil, err
	}
	sb, err := s.container(in.Container)
	if err != nil {
		return nil, err
	}
	found := false
	for _, ep := range s.engine.View().Members(sb.ID) {
		if ep.NetworkID != n.ID {
			continue
		}
		found = true
		if err := ignoreNotFound(s.engine.DeleteEndpoint(r.Context(), ep, true)); err != nil {
			return nil, err
		}
	}
	if !found {
		return nil, cnm.E("disconnect", cnm.NotFound, errors.New(quote("container", sb.ContainerID)+" is not in "+quote("network", n.Name)))
	}
	return nil, nil
}
