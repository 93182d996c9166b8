package httpserver

import (
	"errors"
	"maps"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

// selection is an endpoint filter from a query. An empty ID matches any network or sandbox.
type selection struct{ networkID, sandboxID string }

// selects resolves the network and container filters in the request's query to IDs. The "none" result is true if the
// named network or container does not exist, in which case no endpoint matches.
func (s *Server) selects(r *request) (wanted selection, none bool, err error) {
	if key := r.query.Get("network"); key != "" {
		n, err := s.knownNetwork(key)
		if err != nil {
			return wanted, errors.Is(err, cnm.NotFound), ignoreNotFound(err)
		}
		wanted.networkID = n.ID
	}
	if key := r.query.Get("container"); key != "" {
		sb, err := s.sandbox(key)
		if err != nil {
			return wanted, errors.Is(err, cnm.NotFound), ignoreNotFound(err)
		}
		wanted.sandboxID = sb.ID
	}
	return wanted, false, nil
}

func ignoreNotFound(err error) error {
	if errors.Is(err, cnm.NotFound) {
		return nil
	}
	return err
}

func (w selection) has(ep *engine.Endpoint) bool {
	return (w.networkID == "" || w.networkID == ep.NetworkID) && (w.sandboxID == "" || w.sandboxID == ep.SandboxID)
}

// listEndpoints lists the endpoints of the network in the path, or of all networks.
func (s *Server) listEndpoints(r *request) (any, error) {
	networkID, err := s.networkOfPath(r)
	if err != nil {
		return nil, err
	}
	out := []httpapi.Endpoint{}
	selected, none, err := s.selects(r)
	if err != nil || none {
		return out, err
	}
	for _, ep := range s.endpoints(networkID) {
		if selected.has(ep) && r.matchName(ep.Name, ep.ID) && r.matchLabels(ep.Labels) {
			out = append(out, s.endpointView(ep))
		}
	}
	return out, nil
}

// networkOfPath returns the ID of the network named in the request path, or "" if the route has no network parameter.
func (s *Server) networkOfPath(r *request) (string, error) {
	key := r.PathValue("network")
	if key == "" {
		return "", nil
	}
	n, err := s.network(r.Context(), key)
	if err != nil {
		return "", err
	}
	return n.ID, nil
}

// endpointOfPath finds the endpoint named in the path, within the path's network if it has one.
func (s *Server) endpointOfPath(r *request) (*engine.Endpoint, error) {
	networkID, err := s.networkOfPath(r)
	if err != nil {
		return nil, err
	}
	return s.endpoint(networkID, r.PathValue("endpoint"))
}

func (s *Server) getEndpoint(r *request) (any, error) {
	ep, err := s.endpointOfPath(r)
	if err != nil {
		return nil, err
	}
	return s.endpointView(ep), nil
}

func (s *Server) createEndpoint(r *request) (any, error) {
	return s.create(r, r.PathValue("network"), r.body.(*httpapi.EndpointCreate))
}

func (s *Server) create(r *request, network string, in *httpapi.EndpointCreate) (any, error) {
	n, err := s.findNetwork(r.Context(), network)
	if err != nil {
		return nil, err
	}
	draft, err := endpointDraft(n, in)
	if err != nil {
		return nil, err
	}
	ep, err := s.engine.CreateEndpoint(r.Context(), draft)
	if err != nil {
		return nil, err
	}
	return ep.ID, nil
}

func (s *Server) deleteEndpoint(r *request) (any, error) {
	force, err := r.flag("force")
	if err != nil {
		return nil, err
	}
	ep, err := s.endpointOfPath(r)
	if err != nil {
		return nil, err
	}
	return nil, s.deleteOwn(r.Context(), ep, force)
}

func (s *Server) join(r *request) (any, error) {
	ep, err := s.endpointOfPath(r)
	if err != nil {
		return nil, err
	}
	return s.joinService(r, service{here: ep})
}

// attachService joins an endpoint to a local sandbox. If the endpoint is on another host, it is moved here first.
func (s *Server) attachService(r *request) (any, error) {
	x, err := s.serviceOfPath(r)
	if err != nil {
		return nil, err
	}
	return s.joinService(r, x)
}

func (s *Server) joinService(r *request, x service) (any, error) {
	in := r.body.(*httpapi.EndpointJoin)
	sb, err := s.container(in.SandboxID)
	if err != nil {
		return nil, err
	}
	aliases, err := parseAliases(in.Aliases)
	if err != nil {
		return nil, err
	}
	if x.here == nil {
		return s.engine.Key(sb), s.takeOver(r.Context(), x, sb, in, aliases)
	}
	err = s.engine.Join(r.Context(), engine.Attachment{
		Endpoint: x.here, Sandbox: sb, Priorities: map[string]int{x.here.ID: in.Priority},
		Edit: func(ep *engine.Endpoint) {
			if ep.Aliases == nil {
				ep.Aliases = make(map[string]string, len(aliases))
			}
			maps.Copy(ep.Aliases, aliases)
		},
	})
	if err != nil {
		return nil, err
	}
	return s.engine.Key(sb), nil
}

func (s *Server) leave(r *request) (any, error) {
	ep, err := s.endpointOfPath(r)
	if err != nil {
		return nil, err
	}
	sb, err := s.container(r.PathValue("sandbox"))
	if err != nil {
		return nil, err
	}
	return nil, s.engine.Leave(r.Context(), ep, sb)
}

// detachService removes an endpoint from its sandbox. If the endpoint is on another host, it asks that host to do so.
func (s *Server) detachService(r *request) (any, error) {
	x, err := s.serviceOfPath(r)
	if err != nil {
		return nil, err
	}
	if x.here != nil {
		return s.leave(r)
	}
	_, err = s.askHost(r.Context(), x, serviceRequest{Action: actionLeave, Sandbox: r.PathValue("sandbox")})
	return nil, err
}

func (s *Server) createService(r *request) (any, error) {
	in := r.body.(*httpapi.ServiceCreate)
	network, err := s.defaultNetwork(in.Network)
	if err != nil {
		return nil, err
	}
	return s.create(r, network, &in.EndpointCreate)
}

// deleteService deletes an endpoint on any host. It rejects a request whose body and path name different endpoints.
func (s *Server) deleteService(r *request) (any, error) {
	in := r.body.(*httpapi.ServiceDelete)
	x, err := s.serviceOfPath(r)
	if err != nil {
		return nil, err
	}
	if in.Name != "" && in.Name != x.name {
		return nil, invalid("service: the body says %q and the path %q", in.Name, x.name)
	}
	balanced := (x.here != nil && x.here.Balanced) || (x.here == nil && x.there.Service)
	if n := s.engine.View().Network(x.networkID); n != nil && !n.Dynamic && balanced {
		return nil, s.deleteAnywhere(r.Context(), n, x.id, x.name)
	}
	if x.here == nil {
		_, err := s.askHost(r.Context(), x, serviceRequest{Action: actionDelete, Force: in.Force})
		return nil, err
	}
	return nil, s.deleteOwn(r.Context(), x.here, in.Force)
}

// backends returns the sandbox that an endpoint has joined, as a list of one element. The list is empty if the endpoint
// is in no sandbox.
func (s *Server) backends(r *request) (any, error) {
	x, err := s.serviceOfPath(r)
	if err != nil {
		return nil, err
	}
	out := []httpapi.Sandbox{}
	if x.here == nil {
		reply, err := s.askHost(r.Context(), x, serviceRequest{Action: actionBackends})
		if err != nil {
			return nil, err
		}
		return append(out, reply.Sandboxes...), nil
	}
	if sb := s.engine.View().Sandbox(x.here.SandboxID); sb != nil {
		out = append(out, s.sandboxView(sb))
	}
	return out, nil
}
