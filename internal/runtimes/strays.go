package runtimes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"syscall"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
	"github.com/docker/libnetwork/internal/util/backoff"
)

const (
	// strayTime is the timeout for listing one runtime's containers.
	strayTime = 5 * time.Second
	// settleTime is how long a runtime may still list a container as running after it has removed its endpoints.
	settleTime = 500 * time.Millisecond
)

// Strays finds the running containers that the engine does not know, and of which [Follow] therefore never hears. It returns
// sorted names. Those in strays have service labels, but no network of the engine. Those in detached are on such a network,
// but have lost their endpoints, as when their host has left its cluster.
//
// If one runtime fails, Strays still returns the other runtime's containers. It uses o.Engine, o.Plugin, o.Podman and
// o.Containers.
func Strays(ctx context.Context, o Options) (strays, detached []string, err error) {
	all := []*runtime{{api: api{dockerapi.OnDemand(o.Podman)}, name: "podman"}}
	if o.Plugin != "" {
		all = append(all, &runtime{api: o.Containers.api, name: "Docker"})
	}

	for _, r := range slices.DeleteFunc(all, absent) {
		suspects, listErr := r.listUnknown(ctx, o)
		if len(suspects) > 0 && backoff.Sleep(ctx, settleTime) == nil { // a container that keeps crashing may just be ending
			var again map[unknownContainer]bool
			again, listErr = r.listUnknown(ctx, o)
			maps.DeleteFunc(suspects, func(c unknownContainer, _ bool) bool { return !again[c] })
		}
		err = errors.Join(err, listErr)

		for c := range suspects {
			if c.endpointID != "" {
				detached = append(detached, c.name)
			} else {
				strays = append(strays, c.name)
			}
		}
	}

	slices.Sort(strays)
	slices.Sort(detached)
	return strays, detached, err
}

// unknownContainer is a running container that the engine does not know.
type unknownContainer struct {
	name string
	// endpointID is the runtime's ID for the container's endpoint on a network of the plugin, if it has one.
	endpointID string
}

// listUnknown returns the set of a runtime's containers that [Strays] reports. It is empty if the runtime does not run.
func (r *runtime) listUnknown(ctx context.Context, o Options) (map[unknownContainer]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, strayTime)
	defer cancel()

	running, err := get[[]listed](ctx, r.api, "/containers/json")
	if errors.Is(err, dockerapi.ErrStopped) || (r.name == "Docker" && errors.Is(err, syscall.ECONNREFUSED)) {
		return nil, nil
	}
	if err != nil {
		return nil, r.describeListError(ctx, err)
	}

	known := knownIDs(o.Engine.View())
	running = slices.DeleteFunc(running, func(c listed) bool { return c.State == "restarting" || c.isAmong(known) })

	var pluginNetworks []struct{ ID string }
	if r.name == "Docker" && len(running) > 0 {
		selected, _ := json.Marshal(filters{"driver": {o.Plugin}}) // it has only strings
		if pluginNetworks, err = get[[]struct{ ID string }](ctx, r.api, "/networks?filters="+url.QueryEscape(string(selected))); err != nil {
			return nil, r.describeListError(ctx, err)
		}
	}

	out := make(map[unknownContainer]bool)
	for _, c := range running {
		found, usesPlugin := unknownContainer{name: c.name()}, false
		for _, n := range c.NetworkSettings.Networks {
			if slices.Contains(pluginNetworks, struct{ ID string }{n.NetworkID}) {
				found.endpointID, usesPlugin = max(found.endpointID, n.EndpointID), true
			}
		}

		wantsService := slices.ContainsFunc(slices.Collect(maps.Keys(c.Labels)), isServiceLabel) && !isOneOff(c.Labels)
		if found.endpointID != "" || (wantsService && !usesPlugin) {
			out[found] = true
		}
	}
	return out, nil
}

// describeListError returns a Timeout error that names the runtime if it hangs, and otherwise adds the operation to err.
func (r *runtime) describeListError(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return cnm.E("", cnm.Timeout, fmt.Errorf("%s has not answered within %s", r.name, strayTime))
	}
	return fmt.Errorf("list the containers of %s: %w", r.name, err)
}

// knownIDs returns the IDs by which runtimes know the engine's containers. For a Docker container that has not been
// inspected yet, only Docker's endpoint IDs are known. The engine keeps them as the endpoints' names.
func knownIDs(v *cnm.View) map[string]bool {
	known := make(map[string]bool)
	for _, sb := range v.Sandboxes() {
		if sb.Closed.Any() { // it has no endpoints, and is reported as closed
			known[sb.Runtime.ID] = true
		}
		for _, ep := range v.Members(sb.ID) {
			known[sb.ContainerID], known[sb.Runtime.ID], known[ep.Name] = true, true, true
		}
	}
	for _, ep := range v.Endpoints() { // Docker may not have joined it yet
		known[ep.Name] = true
	}
	delete(known, "")
	return known
}

func (c listed) isAmong(ids map[string]bool) bool {
	for _, n := range c.NetworkSettings.Networks {
		if ids[n.EndpointID] {
			return true
		}
	}
	return ids[c.ID]
}
