package deploy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

const (
	// pauseTime is the longest delay between withdrawing a backend and stopping it. It lets requests in flight finish,
	// and gives time to Traefik, which applies at most one configuration change every 2 s.
	pauseTime = 3 * time.Second
	// idleTime is how long a withdrawn backend must have no connection for the pause to end early.
	idleTime = 250 * time.Millisecond
	// resendTime is the shortest pause for a backend that has connections when it is withdrawn. It may be getting more,
	// and one whose SYN was lost shows only when the client sends that again, after a second.
	resendTime = time.Second + idleTime
	// countInterval is the time between two counts of its connections.
	countInterval = 50 * time.Millisecond
)

// pause waits while a withdrawn container is in use, and at most for pauseTime. daemon is that of its host.
// wasInUse is true if the container had connections before the withdrawal.
func (w *withdrawer) pause(ctx context.Context, h *host, daemon *client.Client, container details, wasInUse bool) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, pauseTime) // the gate looks at the caller's context itself
	defer cancel()

	if w.mayGetUnseenClients(ctx, h, daemon, container) {
		<-ctx.Done()
		return
	}

	lastUse := time.Now() // the daemon may have been slow, and the connections have not been counted yet
	for time.Since(lastUse) < idleTime || (wasInUse && time.Since(began) < resendTime) {
		if backoff.Sleep(ctx, countInterval) != nil {
			return
		}
		if mayHaveConnections(ctx, daemon, container) {
			lastUse = time.Now()
			wasInUse = true
		}
	}
}

// mayHaveConnections reports whether a container has open connections on dnet's networks, or the daemon does not say.
func mayHaveConnections(ctx context.Context, daemon *client.Client, container details) bool {
	ctx, cancel := context.WithTimeout(ctx, pauseTime)
	defer cancel()

	for _, endpoint := range container.NetworkSettings.Networks {
		member, err := daemon.Membership(ctx, endpoint.EndpointID)
		if member.Connections > 0 || (err != nil && !errors.Is(err, cnm.NotFound)) {
			return true
		}
	}

	return false
}

// mayGetUnseenClients reports whether a withdrawn container without connections may still get requests. That is so if
// clients choose backends themselves, from the read-only Docker API or from DNS, if a host has not confirmed a
// withdrawal, or if the container serves UDP.
func (w *withdrawer) mayGetUnseenClients(ctx context.Context, h *host, daemon *client.Client, container details) bool {
	mayServeDockerAPI := h.DockerAPI != "" || h.link.daemon == nil
	ports := slices.AppendSeq([]string{container.Config.Labels[placement.LabelPublish]}, maps.Keys(container.Config.ExposedPorts))
	servesUDP := slices.ContainsFunc(ports, func(port string) bool { return strings.Contains(port, "/udp") })
	if mayServeDockerAPI || servesUDP || w.hasLaggards() {
		return true
	}

	services, err := daemon.BalancedServices(ctx, allNetworks)

	return err != nil || slices.ContainsFunc(services, func(s httpapi.BalancedService) bool {
		return s.EndpointMode == httpapi.ModeDNSRR && hasMember(s, container)
	})
}

func (w *withdrawer) hasLaggards() bool {
	for range w.laggards.Range {
		return true
	}

	return false
}

// hasMember reports whether a container is a backend of a service.
func hasMember(s httpapi.BalancedService, container details) bool {
	for _, addresses := range container.NetworkSettings.Networks {
		if slices.ContainsFunc(s.Members, addresses.BelongTo) {
			return true
		}
	}

	return false
}
