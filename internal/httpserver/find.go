package httpserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// This file finds records by name, ID or ID prefix.

// shortestPrefix is the minimum length of a search key that is matched as an ID prefix. A shorter key is more likely
// the name of a deleted object, and must not match another object's ID by accident.
const shortestPrefix = 6

// find returns the record that matches key. It tries key as an ID, then as a name, and then as an ID prefix. It returns
// NotFound if no record matches, and Invalid if several do.
func find[R any](what, key string, all []R, id func(R) string, names func(R) []string) (found R, err error) {
	if key == "" {
		return found, invalid("%s: no name or id is given", what)
	}
	var byName, byPrefix []R
	for _, r := range all {
		switch {
		case id(r) == key:
			return r, nil
		case slices.Contains(names(r), key):
			byName = append(byName, r)
		case len(key) >= shortestPrefix && strings.HasPrefix(id(r), key):
			byPrefix = append(byPrefix, r)
		}
	}
	matches := byName
	if len(matches) == 0 {
		matches = byPrefix
	}
	switch len(matches) {
	case 0:
		return found, cnm.E(quote(what, key), cnm.NotFound, notFound(key, all, id, names))
	case 1:
		return matches[0], nil
	}
	var ids []string
	for _, r := range matches {
		all := names(r)
		ids = append(ids, fmt.Sprintf("%s (%s)", id(r), all[len(all)-1]))
	}
	return found, cnm.E(quote(what, key), cnm.Invalid, fmt.Errorf("is ambiguous; name one of %s", strings.Join(ids, ", ")))
}

// notFound returns an error that suggests similar existing names. If key has a dot, the suggestions have the form
// NAME.NETWORK.
func notFound[R any](key string, all []R, id func(R) string, names func(R) []string) error {
	var known []string
	for _, r := range all {
		if len(key) < shortestPrefix && strings.HasPrefix(id(r), key) {
			return fmt.Errorf("not found; an id prefix must have %d characters or more", shortestPrefix)
		}
		all := names(r)
		if !strings.Contains(key, ".") {
			all = all[:1]
		}
		known = append(known, all[len(all)-1])
	}
	return errors.New("not found; " + spelling.Advice(key, known))
}

// findInCluster calls lookup. If lookup returns NotFound, findInCluster waits until this host has caught up with the
// cluster store, and calls lookup again.
func findInCluster[R any](ctx context.Context, s *Server, extent store.Extent, lookup func() (R, error)) (R, error) {
	found, err := lookup()
	if !errors.Is(err, cnm.NotFound) || s.engine.Shared == nil { // Shared is the cluster store; nil on a single host
		return found, err
	}
	s.engine.Shared.Refresh(ctx, extent)
	return lookup()
}

// network finds a network of this host or of its cluster.
func (s *Server) network(ctx context.Context, key string) (*engine.Network, error) {
	n, err := findInCluster(ctx, s, store.Networks, func() (*engine.Network, error) { return s.knownNetwork(key) })
	if errors.Is(err, cnm.NotFound) && s.engine.Shared != nil {
		// The cluster may have the network although this host has refused to copy it, for example because a route
		// overlaps its subnet. Report that reason, if there is one, instead of "not found".
		err = cmp.Or(s.engine.Shared.Refusal(key), err)
	}
	return n, err
}

// knownNetwork finds a network without asking the cluster store.
func (s *Server) knownNetwork(key string) (*engine.Network, error) {
	return find("network", key, s.engine.View().Networks(), func(n *engine.Network) string { return n.ID }, func(n *engine.Network) []string { return []string{n.Name} })
}

// sandbox finds a sandbox by its ID, its container's ID, or else its container's name in Docker or podman.
func (s *Server) sandbox(key string) (*engine.Sandbox, error) {
	v, id := s.engine.View(), func(sb *engine.Sandbox) string { return sb.ID }
	all := v.Sandboxes()
	found, err := find("sandbox", key, all, id, func(sb *engine.Sandbox) []string { return []string{sb.ContainerID} })
	if !errors.Is(err, cnm.NotFound) {
		return found, err
	}
	return find("sandbox", key, all, id, func(sb *engine.Sandbox) []string {
		return []string{cmp.Or(cnm.RuntimeName(sb, v.Members(sb.ID)), sb.ContainerID)}
	})
}

// endpoint finds a local endpoint in a network. If networkID is empty it searches all networks, and key may be
// qualified with one, as in web.frontend.
func (s *Server) endpoint(networkID, key string) (*engine.Endpoint, error) {
	found, err := s.findService(networkID, key, s.servicesHere)
	return found.here, err
}

// findService returns the endpoint that matches key, which is an ID, an ID prefix, NAME or NAME.NETWORK. The "among"
// callback lists the endpoints to search in a given network.
func (s *Server) findService(networkID, key string, among func(networkID string) []service) (service, error) {
	if ep := s.engine.View().Endpoint(key); ep != nil && (networkID == "" || networkID == ep.NetworkID) {
		return service{id: ep.ID, name: ep.Name, networkID: ep.NetworkID, here: ep}, nil
	}
	found, err := find("endpoint", key, among(networkID), func(x service) string { return x.id }, func(x service) []string {
		return []string{x.name, x.name + "." + s.networkName(x.networkID)}
	})
	if dot := strings.LastIndexByte(key, '.'); dot > 0 && networkID == "" && errors.Is(err, cnm.NotFound) {
		if n, noNetwork := s.knownNetwork(key[dot+1:]); noNetwork == nil {
			return s.findService(n.ID, key[:dot], among)
		}
	}
	return found, err
}

// endpoints returns the local endpoints of a network, or of all networks if networkID is empty, sorted by name.
func (s *Server) endpoints(networkID string) []*engine.Endpoint {
	if networkID != "" {
		return s.engine.View().EndpointsOf(networkID)
	}
	return slices.SortedFunc(slices.Values(s.engine.View().Endpoints()), func(a, b *engine.Endpoint) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
}

// networkName returns a network's name, or "" if it has been deleted.
func (s *Server) networkName(id string) string {
	if n := s.engine.View().Network(id); n != nil {
		return n.Name
	}
	return ""
}
