package deploy

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// createNetwork creates a dnet network, waits until all hosts know it, and prints its subnets.
func (e *executor) createNetwork(ctx context.Context, action placement.CreateNetwork) error {
	e.announce(action)

	if _, err := e.fleet.daemon.CreateNetwork(ctx, action.NetworkCreate); err != nil {
		return err
	}
	e.fleet.waitForCluster(ctx)

	networks, err := e.fleet.daemon.Networks(ctx, client.NetworkFilter{})
	for _, n := range networks {
		for _, subnet := range n.Subnets {
			if n.Name == action.Name {
				e.notef("cluster: network %s has the subnet %s\n", n.Name, subnet.Pool)
			}
		}
	}

	return err
}

func (e *executor) applyPolicies(ctx context.Context, action placement.ApplyPolicies) error {
	e.announce(action)

	const dryRun = false
	if _, err := e.fleet.daemon.Apply(ctx, action.Apply, dryRun); err != nil {
		return err
	}
	e.fleet.waitForCluster(ctx)

	return nil
}

// createGateway creates docker_gwbridge. If Docker chooses one of the project's subnets for it, the network is created
// again with the spare subnet.
func createGateway(ctx context.Context, h *host, action placement.CreateGateway) error {
	if err := h.createGatewayNetwork(ctx, placement.IPAM{}); err != nil {
		return err
	}

	created, err := get[placement.Network](ctx, h, "/networks/"+cnm.GatewayNetwork)
	if err != nil {
		return err
	}
	collides := slices.ContainsFunc(created.IPAM.Config, func(pool placement.Pool) bool {
		subnet, _ := netip.ParsePrefix(pool.Subnet) // an invalid one overlaps none
		return slices.ContainsFunc(action.Avoid, subnet.Overlaps)
	})
	if !collides {
		return nil
	}

	// Remove it even after an interruption, because the next command would accept the existing network.
	if err := h.removeNetwork(context.WithoutCancel(ctx), created); err != nil {
		return err
	}
	if !action.Spare.IsValid() { // the plan has found no free subnet
		return errors.New("its subnet would be one of the project's; give the project's network another")
	}

	return h.createGatewayNetwork(ctx, placement.IPAM{Config: []placement.Pool{{Subnet: action.Spare.String()}}})
}

// createGatewayNetwork creates docker_gwbridge with the options that Docker gives it.
func (h *host) createGatewayNetwork(ctx context.Context, ipam placement.IPAM) error {
	type networkCreate struct {
		Name    string
		Options map[string]string
		IPAM    placement.IPAM
	}

	body, err := json.Marshal(networkCreate{
		Name: cnm.GatewayNetwork,
		IPAM: ipam,
		Options: map[string]string{
			"com.docker.network.bridge.name":                 cnm.GatewayNetwork,
			"com.docker.network.bridge.enable_icc":           "false",
			"com.docker.network.bridge.enable_ip_masquerade": "true",
		},
	})
	if err != nil {
		return err
	}

	return h.do(ctx, http.MethodPost, "/networks/create", bytes.NewReader(body))
}

// removeBridgeNetworks stops the project's services on a host and removes its Docker bridge networks, which dnet
// networks are about to replace. The containers stay, so that their successors get their anonymous volumes.
func (e *executor) removeBridgeNetworks(ctx context.Context, h *host, action placement.RemoveBridgeNetworks) error {
	e.markChanged(h)
	e.leftBridge = true

	if len(action.Services) > 0 { // Compose would take an empty list for all services
		if err := e.compose.run(ctx, h, "stop", e.options.timeoutFlag(), action.Services); err != nil {
			return err
		}
	}

	for _, n := range action.Networks {
		if err := h.removeNetwork(ctx, n); err != nil {
			return err
		}
	}

	return h.refresh(ctx)
}
