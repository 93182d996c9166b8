package rollout

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
)

// This file handles a name that could not keep its address, because the address is still that of a container on a lost host, or
// because a host has not confirmed its release. Clients such as nginx would go on using the old one.

// followAddresses adds actions that restart the clients of such names, and then keep the new addresses.
func (e *Executor) followAddresses(ctx context.Context) {
	if len(e.changedServices) == 0 || len(e.overrides.Overlays) == 0 {
		return
	}
	networks, _ := e.Fleet.Daemon.Networks(ctx, client.NetworkFilter{}) // without an answer, nothing is known to have changed

	var clients []project.Replica
	var updates []plan.Action
	for _, key := range lists.SortedKeys(e.overrides.Overlays) {
		update := plan.UpdateNames{Network: e.overrides.Overlays[key]}

		for _, entry := range (survey.Cluster{Networks: networks}).ListKeptNames(e.Project, update.Network) {
			i := slices.IndexFunc(e.changedServices, func(name string) bool { return strings.EqualFold(name, entry.Names[0]) })
			if i < 0 || !e.hasLostAddress(ctx, entry, e.changedServices[i], key) {
				continue
			}

			stale := e.listStaleClients(ctx, e.changedServices[i], key)
			if len(stale) > 0 {
				names := lists.SortUnique(lists.Map(stale, func(r project.Replica) string { return r.Service }))
				e.Notef("service %q could not keep its address %s; restarting %s, which may have resolved its name only once\n",
					e.changedServices[i], entry.Addresses[0], lists.Join(names))
			}
			clients = append(clients, stale...)
			entry.Addresses = nil
			update.Keep = append(update.Keep, entry)
		}

		if len(update.Keep) > 0 && e.successions != nil { // otherwise the next command that can write to the cluster does it
			updates = append(updates, update)
		}
	}

	e.remaining = slices.Concat(e.planRestarts(clients), updates, e.remaining)
}

// hasLostAddress reports whether a service's name leads to none of its kept addresses.
func (e *Executor) hasLostAddress(ctx context.Context, entry httpapi.KeptName, service, key string) bool {
	current := survey.ListAddresses(e.Fleet.ListFacts(), e.Project, service, key)
	if entry.Service != "" {
		balanced, _ := e.Fleet.Daemon.BalancedService(ctx, entry.Service+"."+e.overrides.Overlays[key])
		current = balanced.Addresses
	}

	return len(current) > 0 && len(entry.Addresses) > 0 && !slices.ContainsFunc(entry.Addresses, current.Has)
}

// listStaleClients returns the replicas on a network that have run for longer than a service's containers. Any of them may be a
// client, except for jobs and for the service's own dependencies.
func (e *Executor) listStaleClients(ctx context.Context, service, key string) (clients []project.Replica) {
	var uptime time.Duration
	for _, h := range e.Fleet.Hosts {
		uptime = max(uptime, e.readUptime(ctx, h, service))
	}

	for _, name := range e.Project.All() {
		s := e.Project.Services[name]
		if owner, isGuest := strings.CutPrefix(s.NetworkMode, "service:"); isGuest {
			s = e.Project.Services[owner]
		}
		if name == service || !project.IsOnNetwork(s, key) || e.Project.IsJob(name) || e.Project.DependsOn(service, name) {
			continue
		}

		for _, h := range e.Fleet.Hosts {
			if its := e.readUptime(ctx, h, name); its > 0 && its >= uptime {
				clients = append(clients, project.Replica{Host: h.Name, Service: name})
			}
		}
	}

	return clients
}

// readUptime returns for how long the oldest of a service's running containers on a host has run, or zero if there is none.
func (e *Executor) readUptime(ctx context.Context, h *fleet.Host, service string) (longest time.Duration) {
	for _, c := range survey.SelectRunning(h.ContainersOf(e.Project, service)) {
		details, _ := h.Inspect(ctx, c.ID) // a container that has just gone has the shortest uptime
		longest = max(longest, details.Uptime, time.Nanosecond)
	}

	return longest
}

// planRestarts returns the actions that restart some replicas, one host at a time.
func (e *Executor) planRestarts(replicas []project.Replica) (actions []plan.Action) {
	for _, h := range e.Fleet.Hosts {
		local := lists.Filter(replicas, func(r project.Replica) bool { return r.Host == h.Name })
		services := lists.SortUnique(lists.Map(local, func(r project.Replica) string { return r.Service }))

		if len(services) > 0 {
			step := project.Step{Host: h.Name, Services: services}
			actions = append(actions, plan.Start{Step: step, Verb: "restart"}, plan.AwaitHealth{Services: services})
		}
	}

	return actions
}
