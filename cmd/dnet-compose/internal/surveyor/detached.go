package surveyor

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// ReadNames reads what "ps" needs to tell which containers have no names. A fact that cannot be read only costs its note.
func ReadNames(ctx context.Context, f *fleet.Fleet, p *project.Project) (networks []httpapi.Network) {
	if f.DaemonID == "" { // the daemon is down
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, fleet.OptionalTimeout)
	defer cancel()

	_ = fanout.Run(
		func() error {
			networks = ReadNetworks(ctx, f)
			return nil
		},
		func() error {
			endpoints, err := f.Daemon.Services(ctx, client.EndpointFilter{}) // the legacy name for endpoints
			if err == nil {
				readDetached(ctx, f, p, endpoints)
			}
			return err
		},
	)

	return networks
}

// ReadNetworks returns the cluster's networks, or nil if the command's daemon does not answer.
func ReadNetworks(ctx context.Context, f *fleet.Fleet) []httpapi.Network {
	if f.DaemonID == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, fleet.OptionalTimeout)
	defer cancel()

	networks, _ := f.Daemon.Networks(ctx, client.NetworkFilter{})

	return networks
}

// readDetached sets each host's Detached, given the cluster's endpoints. That list may be out of date, so a container's own
// host has the last word.
func readDetached(ctx context.Context, f *fleet.Fleet, p *project.Project, endpoints []httpapi.Endpoint) {
	ctx, cancel := context.WithTimeout(ctx, fleet.OptionalTimeout)
	defer cancel()

	type attachment struct{ hostID, network, container string }
	known := map[attachment]bool{}
	for _, e := range endpoints {
		known[attachment{cmp.Or(e.HostID, f.DaemonID), e.Network, e.ContainerName}] = true
	}

	fleet.ForEachHost(f.Hosts, func(_ int, h *fleet.Host) error {
		h.Detached = map[string]bool{}

		for _, c := range h.ContainersOf(p, p.All()...) {
			for name, addresses := range c.NetworkSettings.Networks {
				n, _ := h.FindNetwork(name)
				isAttached := c.State == "running" && n.OverlayName() != "" && addresses.EndpointID != ""

				if isAttached && !known[attachment{h.ID, n.OverlayName(), c.Name()}] && hasLostEndpoint(ctx, h, c, name) {
					h.Detached[c.ID] = true
				}
			}
		}
		return nil
	})
}

// hasLostEndpoint reports whether a host's daemon lacks a container's endpoint on a network, and Docker still has it afterwards.
// A container that has just ended or restarted does not count.
func hasLostEndpoint(ctx context.Context, h *fleet.Host, c survey.Container, network string) bool {
	if h.ID == "" {
		return false
	}

	id := c.NetworkSettings.Networks[network].EndpointID
	if _, err := h.Link.Daemon.Membership(ctx, id); !errors.Is(err, cnm.NotFound) {
		return false
	}

	running, _ := fleet.Get[[]survey.Container](ctx, h, "/containers/json") // empty after an error
	return slices.ContainsFunc(running, func(now survey.Container) bool { return now.NetworkSettings.Networks[network].EndpointID == id })
}
