package runtimes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// strayTime is the timeout for listing one runtime's containers.
const strayTime = 5 * time.Second

// Strays returns the sorted names of the running containers that have service labels, but no network of the engine. [Follow]
// never hears of them. If one runtime fails, it still returns the other runtime's containers.
// It uses o.Engine, o.Plugin, o.Podman and o.Containers.
func Strays(ctx context.Context, o Options) (names []string, err error) {
	running, err := listEverywhere(ctx, o)
	known := knownIDs(o.Engine.View())
	for _, c := range running {
		if slices.ContainsFunc(slices.Collect(maps.Keys(c.Labels)), isServiceLabel) && !isOneOff(c.Labels) && !c.isAmong(known) {
			names = append(names, c.name())
		}
	}
	slices.Sort(names)
	return names, err
}

// listEverywhere asks each runtime that runs for its running containers.
func listEverywhere(ctx context.Context, o Options) (out []listed, err error) {
	all := []*runtime{{api: api{dockerapi.OnDemand(o.Podman)}, name: "podman"}}
	if o.Plugin != "" {
		all = append(all, &runtime{api: o.Containers.api, name: "Docker"})
	}
	for _, r := range all {
		if absent(r) {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, strayTime)
		its, listErr := get[[]listed](limited, r.api, "/containers/json")
		cancel()
		off := errors.Is(listErr, dockerapi.ErrStopped) || (r.name == "Docker" && errors.Is(listErr, syscall.ECONNREFUSED))
		if listErr != nil && !off {
			err = errors.Join(err, fmt.Errorf("list the containers of %s: %w", r.name, listErr))
		}
		out = append(out, its...)
	}
	return out, err
}

// knownIDs returns the IDs by which runtimes know the engine's containers. For a Docker container that has not been
// inspected yet, only Docker's endpoint IDs are known. The engine keeps them as the endpoints' names.
func knownIDs(v *cnm.View) map[string]bool {
	known := make(map[string]bool)
	for _, sb := range v.Sandboxes() {
		for _, ep := range v.Members(sb.ID) {
			known[sb.ContainerID], known[sb.Runtime.ID], known[ep.Name] = true, true, true
		}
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
