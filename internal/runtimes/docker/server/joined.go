package server

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/plugin/protocol"
	"github.com/docker/libnetwork/internal/runtimes/docker/lease"
	"github.com/docker/libnetwork/internal/util/label"
)

// This file lets Docker use a network that Docker did not create, such as an overlay network. Such a network has the
// same dnet ID on all hosts, but each Docker daemon refers to it by a separate Docker network ID.

const (
	// optNetwork is the option that names a dnet network. The Docker network then becomes an alias for that network.
	optNetwork = "network"
	// optSubnet is the option that lists the dnet network's subnets, separated by commas. It is needed because Docker's
	// null IPAM driver refuses --subnet.
	optSubnet = "subnet"
	// optFamilies is the option that lists the dnet network's address families, for a Docker network that has both turned off.
	// Docker then has no pools, where its null IPAM driver would report 0.0.0.0/0 and ::/0.
	optFamilies = "families"
	// optAlias is an endpoint option that adds a DNS name for its container, since Docker passes no names to plugins.
	optAlias = "alias"
	// LabelNetwork is the endpoint label that holds Docker's ID for the endpoint's network. It is used on dnet networks
	// that Docker has joined but did not create.
	LabelNetwork = "dnet.plugin.network"
	// LabelInterface is the endpoint label that holds the interface name that the user requested.
	LabelInterface = "dnet.plugin.ifname"
)

// joined returns the dnet networks that Docker has joined but did not create, keyed by Docker's network ID.
func (s *Server) joined(ctx context.Context) (map[string]lease.Network, error) {
	if s.Leases == nil {
		return nil, nil
	}
	return s.Leases.Networks(ctx)
}

// joinsNetwork reports whether Docker's network options name a dnet network to join. Otherwise they describe a new
// local network.
func joinsNetwork(given map[string]any) bool {
	options, _ := label.Texts(given) // the caller parses the options again, and reports any error
	_, named := options[optNetwork]
	return named
}

// joinNetwork handles a CreateNetwork request that names a dnet network. It records Docker's network ID as an alias for
// that network.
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
	if ignored != "" { // only log it, because the plugin protocol cannot return warnings to Docker
		s.Log.Warn("an option of Docker's network has no effect", "network", n.Name, "option", ignored)
	}
	return s.Leases.SetNetwork(ctx, r.NetworkID, n.ID, ignored)
}

// leaveNetwork ends Docker's use of a dnet network that Docker did not create. It removes Docker's endpoints from the
// network and forgets engineID, Docker's ID for the network. The network itself stays.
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

// served describes a network that Docker uses through this plugin. It includes Docker's ID for the network, and the
// endpoints that Docker created in it.
type served struct {
	id string // Docker's ID
	*engine.Network
	// created is when Docker created or joined the network.
	created   time.Time
	endpoints []*engine.Endpoint
}

// served returns the networks that Docker has created or joined.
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
			n = &engine.Network{ID: own.ID} // a placeholder: the dnet network was deleted, but Docker still refers to it
		}
		endpoints := slices.DeleteFunc(slices.Clone(v.EndpointsOf(own.ID)), func(ep *engine.Endpoint) bool {
			return ep.Labels[LabelPlugin] != s.Name || ep.Labels[LabelNetwork] != id
		})
		out = append(out, served{id, n, own.Granted, endpoints})
	}
	return out, err
}
