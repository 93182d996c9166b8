package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// plugin is the name by which the daemon asks for networks and addresses.
const plugin = "dnet-swarm"

// maxBody is far more than any request has, in bytes.
const maxBody = 1 << 16

// handler answers the daemon.
func (h *host) handler() http.Handler {
	mux := http.NewServeMux()
	method(h, mux, protocol.Activate, func(context.Context, protocol.Empty) (any, error) {
		return protocol.Activation{Implements: []string{protocol.IpamDriver, protocol.ClusterManager}}, nil
	})
	method(h, mux, protocol.IpamCapabilities, func(context.Context, protocol.Empty) (any, error) { return protocol.IpamCapabilitiesReply{}, nil })
	method(h, mux, protocol.DefaultAddressSpaces, func(context.Context, protocol.Empty) (any, error) {
		return protocol.DefaultAddressSpacesReply{LocalDefaultAddressSpace: plugin, GlobalDefaultAddressSpace: plugin}, nil
	})
	method(h, mux, protocol.FindNetwork, h.findNetwork)
	method(h, mux, protocol.RequestPool, requestPool)
	method(h, mux, protocol.ReleasePool, func(context.Context, protocol.ReleasePoolRequest) (any, error) { return protocol.Empty{}, nil })
	method(h, mux, protocol.RequestAddress, h.requestAddress)
	method(h, mux, protocol.ReleaseAddress, h.releaseAddress)
	method(h, mux, leaveMethod, h.leaveNow)
	return mux
}

// refusal is an error with the status of the answer, by which the daemon knows its kind.
type refusal struct {
	status int
	error
}

// Unwrap returns the cause.
func (r refusal) Unwrap() error { return r.error }

// method adds one of the protocol.
func method[Request any](h *host, mux *http.ServeMux, name string, do func(context.Context, Request) (any, error)) {
	mux.HandleFunc("POST /"+name, func(w http.ResponseWriter, r *http.Request) {
		var in Request
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&in)
		if errors.Is(err, io.EOF) {
			err = nil // a request without arguments may have no body
		}
		var out any
		if err == nil {
			out, err = do(r.Context(), in)
		}
		w.Header().Set("Content-Type", protocol.ContentType)
		if err != nil {
			h.log.Warn("request from the daemon failed", "method", name, "error", err)
			refused := refusal{status: http.StatusInternalServerError}
			errors.As(err, &refused)
			w.WriteHeader(refused.status)
			out = protocol.Failure{Err: err.Error()}
		}
		_ = json.NewEncoder(w).Encode(out) // the daemon may have gone
	})
}

// findNetwork describes a network of the swarm. Managers tell workers of a network only with an address in it, which is kept for the
// container that will ask.
func (h *host) findNetwork(ctx context.Context, in protocol.FindNetworkRequest) (any, error) {
	given, err := h.attach(ctx, in.Name, netip.Addr{})
	switch status.Code(err) {
	case codes.NotFound:
		return protocol.FindNetworkReply{Reason: "there is no such network"}, nil
	case codes.PermissionDenied:
		return protocol.FindNetworkReply{Reason: "the network is for services only; create it with `docker network create --attachable`"}, nil
	}
	if err != nil {
		return nil, err
	}
	h.attachments.edit(func(a *attachment) bool { return a.task == given.task }, func(a *attachment) { a.spare = true })
	n := given.network
	out := protocol.FindNetworkReply{ID: n.ID, Name: n.Spec.Annotations.Name, Internal: n.Spec.Internal, Options: overlayOptions(n)}
	if n.DriverState == nil || n.DriverState.Name != "overlay" {
		return protocol.FindNetworkReply{Reason: "the network is not an overlay network"}, nil
	}
	if n.IPAM != nil && len(n.IPAM.Configs) > 1 {
		return protocol.FindNetworkReply{Reason: "the network has several subnets; this host supports only networks with one"}, nil
	}
	if n.IPAM != nil {
		for _, config := range n.IPAM.Configs {
			out.Subnets = append(out.Subnets, config.Subnet)
		}
	}
	return out, nil
}

// overlayOptions returns those of a network's options that matter to the daemon's driver.
func overlayOptions(n *api.Network) map[string]string {
	out := make(map[string]string)
	if n.DriverState == nil {
		return out
	}
	for _, option := range []string{"com.docker.network.driver.overlay.vxlanid_list", "com.docker.network.driver.mtu", "encrypted", "dsr"} {
		if value, there := n.DriverState.Options[option]; there {
			out[option] = value
		}
	}
	return out
}

// requestPool grants the subnet that a network of the swarm has.
func requestPool(_ context.Context, in protocol.RequestPoolRequest) (any, error) {
	network := in.Options["network"]
	if network == "" || in.Pool == "" {
		return nil, errors.New("IPAM driver " + plugin + " is for networks of the swarm: use one by its name, and do not create it")
	}
	return protocol.RequestPoolReply{PoolID: network + "/" + in.Pool, Pool: in.Pool}, nil
}

// requestAddress gets an address for a container.
func (h *host) requestAddress(ctx context.Context, in protocol.RequestAddressRequest) (any, error) {
	network, subnet, _ := strings.Cut(in.PoolID, "/")
	pool, err := netip.ParsePrefix(subnet)
	if err != nil {
		return nil, fmt.Errorf("pool %q: does not belong to a swarm network", in.PoolID)
	}
	var wanted netip.Addr
	if in.Address != "" {
		if wanted, err = netip.ParseAddr(in.Address); err != nil {
			return nil, err
		}
	}
	spare := func(a *attachment) bool {
		return a.spare && a.network.ID == network && pool.Contains(a.addresses[0].Addr()) && (!wanted.IsValid() || a.has(wanted))
	}
	if is, there := h.attachments.edit(spare, func(a *attachment) { a.spare = false }); there {
		return protocol.RequestAddressReply{Address: is.addresses[0].String()}, nil
	}
	given, err := h.attach(ctx, network, wanted)
	if err != nil {
		return nil, err
	}
	return protocol.RequestAddressReply{Address: given.addresses[0].String()}, nil
}

// releaseAddress gives a container's address back, soon: no manager need answer now.
func (h *host) releaseAddress(_ context.Context, in protocol.ReleaseAddressRequest) (any, error) {
	network, _, _ := strings.Cut(in.PoolID, "/")
	address, err := netip.ParseAddr(in.Address)
	if err != nil {
		return nil, err
	}
	_, there := h.attachments.edit(func(a *attachment) bool { return a.network.ID == network && a.has(address) }, func(a *attachment) { a.released = true })
	if there {
		select {
		case h.freed <- struct{}{}:
		default: // it is due already
		}
	}
	return protocol.Empty{}, nil
}
