package server

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/label"
	"github.com/docker/libnetwork/internal/plugin/lease"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// This file lets an engine take part in a network that it has not made, such as an overlay network, which is on
// many hosts and has one id on all of them: each engine gives it an id of its own.

const (
	// optNetwork is the option by which a network of the engine stands for one that is there already.
	optNetwork = "network"
	// optInternal is the engine's --internal.
	optInternal = "com.docker.network.internal"
	// optAlias, of an endpoint, is a further name of its container: an engine tells a plugin of none.
	optAlias = "alias"
	// LabelNetwork has, of an endpoint on such a network, the id that the engine has given the network.
	LabelNetwork = "dnet.plugin.network"
)

// joined returns the networks that the engine takes part in, by the ids that it has given them.
func (s *Server) joined(ctx context.Context) (map[string]lease.Network, error) {
	if s.Leases == nil {
		return nil, nil
	}
	return s.Leases.Networks(ctx)
}

// joinedNetwork returns the name of the network that the engine wants to take part in; it is empty if it wants one
// of its own.
func joinedNetwork(r *protocol.CreateNetworkRequest) (string, error) {
	options, err := label.Texts(r.Options)
	name, given := options[optNetwork]
	if err != nil || !given {
		return "", err
	}
	if name == "" {
		return "", invalid("option %q: is empty; name a network of dnet network ls", optNetwork)
	}
	for key := range options {
		if !slices.Contains([]string{optNetwork, optInternal, protocol.LabelEnableIPv4, protocol.LabelEnableIPv6}, key) {
			return "", invalid("option %q: network %q already exists with its own options; omit it", key, name)
		}
	}
	for _, data := range slices.Concat(r.IPv4Data, r.IPv6Data) {
		if pool, err := netip.ParsePrefix(data.Pool); data.Pool != "" && (err != nil || pool.Bits() != 0) {
			return "", invalid("subnet %s: the addresses are those of network %q; add --ipam-driver null, and name no subnet", data.Pool, name)
		}
	}
	return name, nil
}

// joinNetwork has an id of the engine stand for a network.
func (s *Server) joinNetwork(ctx context.Context, r *protocol.CreateNetworkRequest, name string) error {
	engineID := r.NetworkID
	options, _ := label.Texts(r.Options) // joinedNetwork has read them
	if s.Leases == nil {
		return cnm.E("", cnm.Unsupported, errors.New("this plugin manages no addresses, and so cannot remember which network it is"))
	}
	v := s.controller.View()
	n := v.NetworkByName(name)
	if n == nil {
		n = v.Network(name)
	}
	switch {
	case n == nil:
		return cnm.E("", cnm.NotFound, fmt.Errorf("network %q: not found; create it with dnet network create", name))
	case !slices.Contains([]string{driverBridge, driverOverlay}, n.Driver):
		return cnm.E("", cnm.Unsupported, fmt.Errorf("network %q: uses driver %q; engines can join only %s and %s networks", name, n.Driver, driverBridge, driverOverlay))
	case !n.Internal && options[optInternal] != "" && options[optInternal] != "false":
		return invalid("network %q is not internal; omit --internal, or create it with dnet network create --internal", name)
	}
	joined, err := s.joined(ctx)
	if err != nil {
		return err
	}
	if before, ok := joined[engineID]; ok && before.ID != n.ID {
		return cnm.E("", cnm.Exists, errors.New("a network with that id already exists and stands for another network; remove it first"))
	}
	return s.Leases.SetNetwork(ctx, engineID, n.ID)
}

// leaveNetwork takes away what the engine has in the network, which stays.
func (s *Server) leaveNetwork(ctx context.Context, engineID string) error {
	for _, ep := range s.controller.View().Endpoints() {
		if ep.Labels[LabelPlugin] == s.Name && ep.Labels[LabelNetwork] == engineID {
			if err := s.removeEndpoint(ctx, ep); err != nil {
				return err
			}
		}
	}
	return s.Leases.SetNetwork(ctx, engineID, "")
}

// served is a network as the engine knows it.
type served struct {
	id string // the engine's
	*engine.Network
	// created is when the engine had it made, or took part.
	created   time.Time
	endpoints []*engine.Endpoint
}

// served returns the networks that were made for the engine, and those that it takes part in.
func (s *Server) served(ctx context.Context) ([]served, error) {
	v := s.controller.View()
	var out []served
	for _, n := range v.Networks() {
		if n.Labels[LabelPlugin] == s.Name {
			out = append(out, served{n.ID, n, n.Created, v.EndpointsOf(n.ID)})
		}
	}
	joined, err := s.joined(ctx)
	for id, own := range joined {
		n := v.Network(own.ID)
		if n == nil {
			n = &engine.Network{ID: own.ID} // the engine still has it
		}
		endpoints := slices.DeleteFunc(slices.Clone(v.EndpointsOf(own.ID)), func(ep *engine.Endpoint) bool {
			return ep.Labels[LabelPlugin] != s.Name || ep.Labels[LabelNetwork] != id
		})
		out = append(out, served{id, n, own.Granted, endpoints})
	}
	return out, err
}
