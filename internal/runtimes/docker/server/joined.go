package server

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin/protocol"
	"github.com/docker/libnetwork/internal/runtimes/docker/lease"
	"github.com/docker/libnetwork/internal/util/label"
)

// This file lets an engine take part in a network that it has not made, such as an overlay network, which is on
// many hosts and has one id on all of them: each engine gives it an id of its own.

const (
	// optNetwork is the option by which a network of the engine stands for one of the daemon.
	optNetwork = "network"
	// optSubnet lists the subnets of that network, separated by commas. Docker's null IPAM driver refuses --subnet.
	optSubnet = "subnet"
	// optAlias, of an endpoint, is a further name of its container: an engine tells a plugin of none.
	optAlias = "alias"
	// LabelNetwork has, of an endpoint on such a network, the id that the engine has given the network.
	LabelNetwork = "dnet.plugin.network"
	// LabelInterface has the name that the user wants for an endpoint's interface.
	LabelInterface = "dnet.plugin.ifname"
)

// joined returns the networks that the engine takes part in, by the ids that it has given them.
func (s *Server) joined(ctx context.Context) (map[string]lease.Network, error) {
	if s.Leases == nil {
		return nil, nil
	}
	return s.Leases.Networks(ctx)
}

// joinsNetwork reports whether the options name a network of the daemon, instead of describing a local one.
func joinsNetwork(given map[string]any) bool {
	options, _ := label.Texts(given) // the caller reads them again, and reports the error
	_, named := options[optNetwork]
	return named
}

// joinNetwork makes an ID of the engine stand for a network of the daemon.
func (s *Server) joinNetwork(ctx context.Context, r *protocol.CreateNetworkRequest) error {
	want, err := parseWanted(r)
	if err != nil {
		return err
	}
	if s.Leases == nil {
		return cnm.E("", cnm.Unsupported, errors.New("this plugin manages no addresses, and so cannot remember which network it is"))
	}
	n, err := s.findOrCreate(ctx, want)
	if err != nil {
		return err
	}
	if err := want.check(n); err != nil {
		return err
	}
	joined, err := s.joined(ctx)
	if err != nil {
		return err
	}
	if before, ok := joined[r.NetworkID]; ok && before.ID != n.ID {
		return cnm.E("", cnm.Exists, errors.New("a network with that id already exists and stands for another network; remove it first"))
	}
	ignored := want.ignored(n)
	if ignored != "" { // the protocol has no warnings
		s.Log.Warn("an option of Docker's network has no effect", "network", n.Name, "option", ignored)
	}
	return s.Leases.SetNetwork(ctx, r.NetworkID, n.ID, ignored)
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
	return s.Leases.SetNetwork(ctx, engineID, "", "")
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
