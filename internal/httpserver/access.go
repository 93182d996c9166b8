package httpserver

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// accessRoutes returns the routes for host access and WireGuard peers.
func accessRoutes() []route {
	return []route{
		{method: "POST", path: "/networks/{network}/update", summary: "change a network on all hosts", in: body[httpapi.NetworkUpdate], status: 200, handle: (*Server).updateNetwork},
		{method: "GET", path: "/peers", summary: "list this host's WireGuard peers", out: []httpapi.Peer{}, status: 200, handle: (*Server).listPeers},
		{method: "POST", path: "/peers", summary: "let a WireGuard client reach networks through this host", in: body[httpapi.PeerCreate], out: httpapi.Peer{}, status: 201, handle: (*Server).createPeer},
		{method: "DELETE", path: "/peers/{peer}", summary: "delete a peer and end its connections", status: 200, handle: (*Server).deletePeer},
	}
}

func (s *Server) updateNetwork(r *request) (any, error) {
	in := r.body.(*httpapi.NetworkUpdate)
	n, err := s.findNetwork(r.Context(), r.PathValue("network"))
	if err == nil && in.TrustedHostInterfaces != nil {
		err = s.engine.SetTrustedInterfaces(r.Context(), n, *in.TrustedHostInterfaces)
	}
	if err != nil || in.HostAccess == nil {
		return nil, err
	}
	return nil, s.engine.SetHostAccess(r.Context(), n, *in.HostAccess)
}

func (s *Server) listPeers(r *request) (any, error) { return s.peers(r.Context()) }

func (s *Server) peers(ctx context.Context) ([]httpapi.Peer, error) {
	all, err := s.engine.Access.Peers(ctx)
	out := make([]httpapi.Peer, len(all))
	for i, p := range all {
		out[i] = httpapi.Peer{
			Name: p.Name, Created: p.Created, Networks: []string{}, Labels: p.Labels, PublicKey: p.Key.String(), HostKey: p.HostKey.String(), Port: p.Port,
			HostAddress: cmp.Or(s.engine.Self().Address, s.engine.Address(ctx)),
			Addresses:   p.Addresses, AllowedIPs: p.Routes, DNS: p.DNS, MTU: p.MTU, LatestHandshake: p.Handshake,
		}
		for _, n := range p.Networks {
			out[i].Networks = append(out[i].Networks, n.Name)
		}
	}
	return out, err
}

func (s *Server) createPeer(r *request) (any, error) {
	in := r.body.(*httpapi.PeerCreate)
	op := "add " + quote("peer", in.Name)
	draft := cluster.Client{Name: in.Name, Labels: in.Labels, Port: in.Port}
	if err := draft.Key.UnmarshalText([]byte(in.PublicKey)); err != nil {
		return nil, cnm.E(op, cnm.Invalid, err)
	}
	for _, name := range in.Networks {
		n, err := s.findNetwork(r.Context(), name)
		if err != nil {
			return nil, err
		}
		draft.NetworkIDs = append(draft.NetworkIDs, n.ID)
	}
	if err := s.engine.Access.AddPeer(r.Context(), draft); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	all, err := s.peers(r.Context())
	if i := slices.IndexFunc(all, func(p httpapi.Peer) bool { return p.Name == in.Name }); i >= 0 {
		return all[i], nil
	}
	return nil, cmp.Or(err, cnm.E(op, cnm.Conflict, errors.New("it was removed at the same time")))
}

func (s *Server) deletePeer(r *request) (any, error) {
	name := r.PathValue("peer")
	return nil, cnm.Wrap("remove "+quote("peer", name), s.engine.Access.RemovePeer(r.Context(), name))
}

// checkContainer returns a Forbidden error for a sandbox that provides host access or serves a WireGuard peer. The
// daemon manages such a sandbox's networks, and would undo any change.
func (s *Server) checkContainer(sandboxID string) error {
	sb := s.engine.View().Sandbox(sandboxID)
	switch {
	case sb == nil || sb.Access.Kind == "":
		return nil
	case sb.Access.Kind == cnm.AccessHost:
		return cnm.E(quote("sandbox", sb.ContainerID), cnm.Forbidden, errors.New("provides host access; use: dnet network update --host-access=true|false NETWORK"))
	}
	return cnm.E(quote("sandbox", sb.ContainerID), cnm.Forbidden, errors.New("belongs to a WireGuard peer; use: "+shellcmd.Line("dnet peer rm", sb.ContainerID)))
}

// container finds a container's sandbox by ID or name. It returns a Forbidden error for a sandbox that provides host
// access or serves a WireGuard peer.
func (s *Server) container(key string) (*engine.Sandbox, error) {
	sb, err := s.sandbox(key)
	if err != nil {
		return nil, err
	}
	return sb, s.checkContainer(sb.ID)
}

// deleteOwn deletes an endpoint of this host. It refuses if the daemon manages the endpoint's sandbox itself, either to
// give the host access to a network or to serve a WireGuard peer.
func (s *Server) deleteOwn(ctx context.Context, ep *engine.Endpoint, force bool) error {
	if err := s.checkContainer(ep.SandboxID); err != nil {
		return err
	}
	return s.engine.DeleteEndpoint(ctx, ep, force)
}
