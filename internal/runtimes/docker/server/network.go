package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

func (s *Server) capabilities(context.Context, *protocol.Empty) (*protocol.NetworkCapabilitiesReply, error) {
	return &protocol.NetworkCapabilitiesReply{
		Scope: protocol.ScopeLocal, ConnectivityScope: protocol.ScopeLocal, GwAllocChecker: true,
	}, nil
}

// checkGateways tells Docker whether to allocate gateway addresses for a new network. A macvlan or ipvlan network
// needs none. But if it has a parent link, Docker must reserve the first address as the gateway, as its own drivers do up
// to version 28. Otherwise Docker would give the address of the LAN's router to a container.
func (s *Server) checkGateways(_ context.Context, r *protocol.GatewayCheckRequest) (*protocol.GatewayCheckReply, error) {
	if joinsNetwork(r.Options) {
		return &protocol.GatewayCheckReply{}, nil
	}
	n, err := parseNetworkOptions(r.Options)
	if err != nil {
		return nil, cnm.Wrap("check gateways", err)
	}
	skip := n.Driver != driverBridge && n.Options["parent"] == ""
	return &protocol.GatewayCheckReply{SkipIPv4: skip, SkipIPv6: skip}, nil
}

func errLocal() error {
	return cnm.E("", cnm.Unsupported, errors.New("the networks of this plugin are of local scope; no manager allocates them"))
}

func (s *Server) allocateNetwork(_ context.Context, r *protocol.AllocateNetworkRequest) (*protocol.AllocateNetworkReply, error) {
	return nil, cnm.Wrap(fmt.Sprintf("allocate network %q", r.NetworkID), errLocal())
}

func (s *Server) freeNetwork(_ context.Context, r *protocol.FreeNetworkRequest) (*protocol.Empty, error) {
	return nil, cnm.Wrap(fmt.Sprintf("free network %q", r.NetworkID), errLocal())
}

// discover ignores node discovery events, which local-scope networks do not need.
func (s *Server) discover(context.Context, *protocol.DiscoveryNotification) (*protocol.Empty, error) {
	return &protocol.Empty{}, nil
}

// network returns the network that has the given Docker network ID. Docker must have created or joined the network
// through this plugin; otherwise the error is Forbidden.
func (s *Server) network(ctx context.Context, id string) (*engine.Network, error) {
	joined, err := s.joined(ctx)
	if err != nil {
		return nil, err
	}
	if own, ok := joined[id]; ok {
		n := s.controller.View().Network(own.ID)
		if n == nil {
			return nil, cnm.E(fmt.Sprintf("network %q", id), cnm.NotFound, fmt.Errorf("network %q, which it stands for, was deleted", own.ID))
		}
		return n, nil
	}
	n := s.controller.View().Network(id)
	if n == nil {
		return nil, cnm.ErrNoSuchNetwork(id)
	}
	if n.Labels[LabelPlugin] != s.Name {
		return nil, cnm.E(fmt.Sprintf("network %q", id), cnm.Forbidden, fmt.Errorf("was not created by plugin %q", s.Name))
	}
	return n, nil
}

func (s *Server) createNetwork(ctx context.Context, r *protocol.CreateNetworkRequest) (*protocol.Empty, error) {
	release, err := s.locks.Acquire(ctx, "network "+r.NetworkID)
	if err != nil {
		return nil, err
	}
	defer release()
	op := fmt.Sprintf("create network %q", r.NetworkID)
	if r.NetworkID == "" {
		return nil, cnm.Wrap(op, invalid("the id is empty"))
	}
	if joinsNetwork(r.Options) {
		return &protocol.Empty{}, cnm.Wrap(op, s.joinNetwork(ctx, r))
	}
	sum, err := digest(r)
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	draft, err := networkDraft(r)
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	if n := s.controller.View().Network(r.NetworkID); n != nil {
		if err := s.sameRequest(n.Labels, sum); err != nil {
			return nil, cnm.Wrap(op, err)
		}
		return &protocol.Empty{}, nil
	}
	draft.ID, draft.Labels = r.NetworkID, map[string]string{LabelPlugin: s.Name, LabelRequest: sum}
	draft.Name = "docker-" + engine.ShortID(r.NetworkID)
	_, err = s.controller.CreateNetwork(ctx, draft)
	var taken cnm.NetworkNameError
	if errors.As(err, &taken) {
		draft.Name = "docker-" + r.NetworkID
		_, err = s.controller.CreateNetwork(ctx, draft)
	}
	if err != nil {
		return nil, err
	}
	return &protocol.Empty{}, nil
}

// sameRequest checks whether a create request is a retry, given the existing network's labels and the request's digest.
// It returns nil if this plugin created the network for an identical request, and an Exists error otherwise.
func (s *Server) sameRequest(labels map[string]string, sum string) error {
	switch {
	case labels[LabelPlugin] != s.Name:
		return cnm.E("", cnm.Exists, fmt.Errorf("a network with that id already exists and was not created by plugin %q", s.Name))
	case labels[LabelRequest] != sum:
		return cnm.E("", cnm.Exists, errors.New("a network with that id already exists with other settings; remove it first"))
	}
	return nil
}

// deleteNetwork deletes a network. Docker makes this request only for a network that it believes to be empty, so any
// remaining endpoints were left by a dead Docker daemon and are deleted too.
func (s *Server) deleteNetwork(ctx context.Context, r *protocol.DeleteNetworkRequest) (*protocol.Empty, error) {
	release, err := s.locks.Acquire(ctx, "network "+r.NetworkID)
	if err != nil {
		return nil, err
	}
	defer release()
	ctx = context.WithoutCancel(ctx)
	joined, err := s.joined(ctx)
	if _, is := joined[r.NetworkID]; err == nil && is {
		return &protocol.Empty{}, s.leaveNetwork(ctx, r.NetworkID)
	}
	n, err := s.network(ctx, r.NetworkID)
	if errors.Is(err, cnm.NotFound) {
		return &protocol.Empty{}, nil
	}
	if err == nil {
		err = s.removeNetwork(ctx, n)
	}
	if err != nil {
		return nil, cnm.Wrap(fmt.Sprintf("delete network %q", r.NetworkID), err)
	}
	return &protocol.Empty{}, nil
}

func (s *Server) removeNetwork(ctx context.Context, n *engine.Network) error {
	for _, ep := range s.controller.View().EndpointsOf(n.ID) {
		if err := s.removeEndpoint(ctx, ep); err != nil {
			return err
		}
	}
	return ignoreNotFound(s.controller.DeleteNetwork(ctx, n))
}

func ignoreNotFound(err error) error {
	if errors.Is(err, cnm.NotFound) {
		return nil
	}
	return err
}
