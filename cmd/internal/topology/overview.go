package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// Overview is a Topology with its health and policies, and without the gateway networks. Two are equal while nothing changes.
type Overview struct {
	Topology
	// LastView says that the cluster store does not answer: the hosts' states are current, but their containers may not be.
	LastView bool `json:"last_view"`
	// Problems has the worst first.
	Problems []Problem        `json:"problems"`
	Policies []httpapi.Policy `json:"policies"`
}

// States of hosts.
const (
	StateUp = "up"
	// StateDown is for a host that answers no probes.
	StateDown = "down"
	// StateSilent is for one whose daemon is not heard. Its containers may still work.
	StateSilent = "silent"
	// StateUnknown is for one that is not probed, and whose heartbeats cannot be read.
	StateUnknown = "unknown"
)

const (
	// heardTime is longer than the 10 seconds between heartbeats, and silentTime than the 30 of the oldest release.
	heardTime  = 15 * time.Second
	silentTime = 45 * time.Second
)

// ReadOverview asks the daemon. A list of hosts that cannot be read is a Problem, not an error.
func ReadOverview(ctx context.Context, c *client.Client) (Overview, error) {
	var b builder
	if err := b.read(ctx, c); err != nil {
		return Overview{}, err
	}
	lacks := func(err error) bool { return errors.Is(err, cnm.Unsupported) || errors.Is(err, cnm.NotFound) }
	policies, err := c.Policies(ctx, "")
	if err != nil && !lacks(err) {
		return Overview{}, err
	}
	egress, err := c.EgressPolicies(ctx, "")
	if err != nil && !lacks(err) {
		return Overview{}, err
	}
	health, err := c.Health(ctx)
	if err != nil && !lacks(err) {
		return Overview{}, err
	}
	var unlisted error
	if b.hosts, err = c.Hosts(ctx); !errors.Is(err, cnm.Unsupported) {
		unlisted = err
	}
	out := b.overview(health, unlisted)
	out.Policies = list(slices.Concat(policies, egress))
	return out, nil
}

// overview builds everything but the policies. Unlisted is why the hosts could not be read.
func (b *builder) overview(health httpapi.Health, unlisted error) Overview {
	b.hideGateways()
	b.distinguishHosts()
	out := Overview{Topology: b.build()}
	out.LastView = unlisted != nil || slices.ContainsFunc(b.hosts, func(h httpapi.Host) bool { return h.Status == httpapi.HostNoQuorum })
	listed := make(map[string]httpapi.Host)
	for _, h := range b.hosts {
		listed[h.ID] = h
	}
	down := make(map[string]bool)
	for i := range out.Hosts {
		host := &out.Hosts[i]
		h := listed[host.ID]
		host.State, host.Etcd, host.Relay = StateUp, h.Store, h.Relay
		if i > 0 {
			host.State = stateOf(h, out.LastView)
		}
		// The daemon of a host whose tunnel is blocked is still heard.
		if host.State == StateSilent || host.State == StateDown && time.Since(h.Seen) > heardTime {
			host.Silent = h.Seen.Truncate(time.Second)
		}
		down[host.Name] = host.State == StateDown
	}
	// The daemon keeps the last backends of a service in use when their hosts are down.
	for _, s := range out.Services {
		for i := range s.Members {
			if m := &s.Members[i]; down[m.Host] {
				m.State, m.Reason = httpapi.MemberFailing, hostDown
			}
		}
	}
	out.Problems = out.problems(health, unlisted)
	return out
}

// hostDown is the Reason of a Member whose host is down.
const hostDown = "its host is down"

// stateOf judges another host. Probes need no store; heartbeats do.
func stateOf(h httpapi.Host, lastView bool) string {
	switch {
	case h.Status == httpapi.HostDown:
		return StateDown
	case h.ID == "", lastView && h.Status != httpapi.HostUp:
		return StateUnknown
	case !lastView && time.Since(h.Seen) > silentTime:
		return StateSilent
	}
	return StateUp
}

// hideGateways removes the gateway endpoints, and shows their published ports at another endpoint of the container. A gateway
// network stays only for containers that have no other.
func (b *builder) hideGateways() {
	gateway := func(network string) bool { return (&cnm.Network{Name: network}).IsGateway() }
	first := make(map[string]*httpapi.Endpoint)
	for i := range b.endpoints {
		if e := &b.endpoints[i]; e.SandboxID != "" && !gateway(e.Network) && first[e.SandboxID] == nil {
			first[e.SandboxID] = e
		}
	}
	needed := make(map[string]bool)
	for _, e := range b.endpoints {
		if !gateway(e.Network) {
			continue
		}
		if other := first[e.SandboxID]; other != nil {
			other.Ports = slices.Concat(other.Ports, e.Ports)
		} else {
			needed[e.Network] = true
		}
	}
	b.endpoints = slices.DeleteFunc(b.endpoints, func(e httpapi.Endpoint) bool { return gateway(e.Network) && first[e.SandboxID] != nil })
	b.networks = slices.DeleteFunc(b.networks, func(n httpapi.Network) bool { return gateway(n.Name) && !needed[n.Name] })
}

// distinguishHosts adds their IDs to hosts with the same name, so that one that is up does not hide one that is down.
func (b *builder) distinguishHosts() {
	uses := make(map[string]int)
	for _, h := range b.hosts {
		uses[h.Name]++
	}
	names := make(map[string]string)
	for i := range b.hosts {
		if h := &b.hosts[i]; h.Name != "" && uses[h.Name] > 1 {
			h.Name = fmt.Sprintf("%s (%s)", h.Name, short(h.ID))
			names[h.ID] = h.Name
		}
	}
	for i := range b.endpoints {
		e := &b.endpoints[i]
		e.Host = cmp.Or(names[e.HostID], e.Host)
	}
}
