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
	"time"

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
	n, err := h.describe(ctx, in.Name)
	switch status.Code(err) {
	case codes.NotFound:
		return protocol.FindNetworkReply{Reason: "there is no such network"}, nil
	case codes.PermissionDenied:
		return protocol.FindNetworkReply{Reason: "the network is for services only; create it with `docker network create --attachable`"}, nil
	}
	if err != nil {
		return nil, err
	}
	out := protocol.FindNetworkReply{ID: n.ID, Name: n.Spec.Annotations.Name, Internal: n.Spec.Internal, Options: overlayOptions(n)}
	if n.DriverState == nil || n.DriverState.Name != "overlay" {
		return protocol.FindNetworkReply{Reason: "the network is not an overlay network"}, nil
	}
	for _, config := range ipv4Subnets(n) {
		out.Subnets = append(out.Subnets, config.Subnet)
	}
	if len(out.Subnets) == 0 {
		return protocol.FindNetworkReply{Reason: "the network has no IPv4 subnet, and Swarm hosts exchange only IPv4 addresses; create it with one"}, nil
	}
	return out, nil
}

// spareTime is how long an address waits for a container. Until it is released, `docker network rm` fails.
const spareTime = 5 * time.Second

// describe returns the manager's record of a network, by name or ID. A network with a spare address cannot have been deleted.
func (h *host) describe(ctx context.Context, name string) (*api.Network, error) {
	isSpare := func(a *attachment) bool {
		return a.spare && (a.network.ID == name || a.network.Spec.Annotations.Name == name)
	}
	if spare, there := h.attachments.edit(isSpare, func(*attachment) {}); there {
		return spare.network, nil
	}
	given, err := h.attach(ctx, name, netip.Addr{})
	if err != nil {
		return nil, err
	}
	h.attachments.edit(func(a *attachment) bool { return a.task == given.task }, func(a *attachment) { a.spare = true })
	time.AfterFunc(spareTime, func() { h.releaseIf(func(a *attachment) bool { return a.task == given.task && a.spare }) })
	return given.network, nil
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

// requestAddress gets an address for a container. Unless one is named, the manager chooses among all subnets of the network.
func (h *host) requestAddress(ctx context.Context, in protocol.RequestAddressRequest) (any, error) {
	network, subnet, _ := strings.Cut(in.PoolID, "/")
	_, err := netip.ParsePrefix(subnet)
	if err != nil {
		return nil, fmt.Errorf("pool %q: does not belong to a swarm network", in.PoolID)
	}
	var wanted netip.Addr
	if in.Address != "" {
		if wanted, err = netip.ParseAddr(in.Address); err != nil {
			return nil, err
		}
	}
	given, err := h.assign(ctx, network, wanted)
	if status.Code(err) == codes.NotFound {
		err = refusal{http.StatusForbidden, errors.New("the network was deleted from the swarm; remove its containers from this host, then use its name again")}
	}
	if err != nil {
		return nil, err
	}
	return protocol.RequestAddressReply{Address: given.addresses[0].String()}, nil
}

// assign returns an attachment with an IPv4 address on a network: a spare one, or else a new one.
func (h *host) assign(ctx context.Context, network string, wanted netip.Addr) (given *attachment, err error) {
	isSpare := func(a *attachment) bool {
		return a.spare && a.network.ID == network && (!wanted.IsValid() || a.has(wanted))
	}
	if spare, there := h.attachments.edit(isSpare, func(a *attachment) { a.spare = false }); there {
		given = &spare
	} else if given, err = h.attach(ctx, network, wanted); err != nil {
		return nil, err
	}
	if wanted.IsValid() || !hasIPv6Subnet(given.network) {
		return given, nil
	}
	h.release(given.task)
	return h.attachIPv4(ctx, given.network)
}

// releaseAddress gives a container's address back, soon: no manager need answer now.
func (h *host) releaseAddress(_ context.Context, in protocol.ReleaseAddressRequest) (any, error) {
	network, _, _ := strings.Cut(in.PoolID, "/")
	address, err := netip.ParseAddr(in.Address)
	if err != nil {
		return nil, err
	}
	h.releaseIf(func(a *attachment) bool { return a.network.ID == network && a.has(address) })
	return protocol.Empty{}, nil
}

// release queues the attachment of a task for release to the manager.
func (h *host) release(task string) {
	h.releaseIf(func(a *attachment) bool { return a.task == task })
}

// releaseIf queues the first attachment that matches for release to the manager.
func (h *host) releaseIf(matches func(*attachment) bool) {
	if _, there := h.attachments.edit(matches, func(a *attachment) { a.spare, a.released = false, true }); there {
		select {
		case h.freed <- struct{}{}:
		default: // it is due already
		}
	}
}
