package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
)

// compareEach is how often the containers of the daemon are compared with what the manager has given to this host.
const compareEach = 10 * time.Second

// idleTime is how long an address stays that no container has, and a network without containers.
const idleTime = time.Minute

// compareAlways does it until ctx is done, and at once when an address is free.
func (h *host) compareAlways(ctx context.Context) {
	ticker := time.NewTicker(compareEach)
	defer ticker.Stop()
	missing := make(map[string]bool)
	for {
		select {
		case <-ctx.Done():
			return
		case <-h.freed:
			h.free(ctx)
			continue
		case <-ticker.C:
		}
		h.free(ctx)
		again, err := h.compare(ctx, missing)
		if err != nil {
			h.log.Debug("compare the addresses of containers with those of the swarm", "error", err)
			continue
		}
		missing = again
	}
}

// free gives back the addresses that the daemon has released.
func (h *host) free(ctx context.Context) {
	for _, a := range h.attachments.all() {
		if a.released {
			h.detach(ctx, a.task)
		}
	}
}

// compare gives back what nobody uses: the daemon or this program may have been killed before they could say so. It asks the manager
// again for addresses that containers have and the manager has forgotten, if they were missing before, too; and it returns which are
// missing now.
func (h *host) compare(ctx context.Context, before map[string]bool) (missing map[string]bool, err error) {
	all, err := h.daemon.Networks(ctx, client.NetworkFilter{Scope: "global"})
	if err != nil {
		return nil, err
	}
	missing = make(map[string]bool)
	var errs []error
	for _, n := range all {
		if n.IPAMDriver != plugin {
			continue
		}
		endpoints, err := h.daemon.Endpoints(ctx, client.EndpointFilter{Network: n.ID})
		if err != nil {
			errs = append(errs, err)
			continue
		}
		for _, ep := range endpoints {
			if len(ep.Addresses) == 0 {
				continue
			}
			address := ep.Addresses[0].Addr()
			if h.attachments.use(n.ID, address) {
				continue
			}
			key := n.ID + " " + address.String()
			if missing[key] = true; before[key] {
				h.attachAgain(ctx, ep, address)
			}
		}
		if len(endpoints) == 0 && time.Since(n.Created) > idleTime && !h.attachments.any(n.ID) {
			errs = append(errs, h.daemon.DeleteNetwork(ctx, n.ID, false))
		}
	}
	for _, a := range h.attachments.all() {
		if time.Since(a.since) > idleTime {
			h.detach(ctx, a.task)
		}
	}
	return missing, errors.Join(errs...)
}

func (h *host) attachAgain(ctx context.Context, ep httpapi.Endpoint, address netip.Addr) {
	if _, err := h.attach(ctx, ep.NetworkID, address); err != nil {
		h.log.Error("the swarm may assign a container's address to another container; restart the container",
			"container", ep.Container, "address", address, "network", ep.Network, "error", err)
	}
}

// use notes that a container has an address, and reports whether it is this host's.
func (a *attachments) use(network string, address netip.Addr) bool {
	_, there := a.edit(func(is *attachment) bool { return is.network.ID == network && is.has(address) },
		func(is *attachment) { is.since, is.spare, is.released = time.Now(), false, false })
	return there
}

// any reports whether this host has an address in a network.
func (a *attachments) any(network string) bool {
	_, there := a.edit(func(is *attachment) bool { return is.network.ID == network }, func(*attachment) {})
	return there
}

// leaveMethod has the program leave the swarm, and end.
const leaveMethod = "ClusterManager.Leave"

// leaving is its request.
type leaving struct{ Force bool }

func (h *host) leaveNow(ctx context.Context, in leaving) (any, error) {
	h.telling.Lock()
	err := h.daemon.EndClusterManager(ctx, in.Force)
	h.ended = err == nil
	h.telling.Unlock()
	if err != nil {
		return nil, err
	}
	for _, a := range h.attachments.all() {
		h.detach(ctx, a.task)
	}
	h.leaveOnce.Do(func() { close(h.left) })
	return struct{}{}, nil
}

// leave has the program that takes part leave, or does what can be done without it.
func (s settings) leave(ctx context.Context, force bool) error {
	err := ask(ctx, s.socket, leaveMethod, leaving{Force: force})
	if err == nil || !errors.Is(err, errNotRunning) {
		return err
	}
	daemon, err := client.New(s.daemon)
	if err != nil {
		return err
	}
	defer daemon.Close() //nolint:errcheck // it only drops connections
	if err := daemon.EndClusterManager(ctx, force); err != nil {
		return err
	}
	if err := s.forget(); err != nil {
		return err
	}
	_, err = fmt.Println("this host has left; as dnet-swarm was not running, managers keep its addresses until `docker node rm` there")
	return err
}
