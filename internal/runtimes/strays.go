package runtimes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// strayTime is the timeout for listing one runtime's containers.
const strayTime = 5 * time.Second

// Strays returns the sorted names of the running containers that have service labels, but no network of the engine. [Follow]
// never hears of them. After an error, it still returns those of the other runtime. It uses o.Engine, o.Plugin and the sockets.
func Strays(ctx context.Context, o Options) (names []string, err error) {
	for _, r := range []*runtime{{api: api(o.Docker), name: "Docker"}, {api: api(o.Podman), name: "podman"}} {
		if absent(r) || (r.name == "Docker" && (o.Plugin == "" || !dockerRuns(o.Docker))) {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, strayTime)
		running, listErr := get[[]listed](limited, r.api, "/containers/json")
		cancel()
		if listErr != nil {
			err = errors.Join(err, fmt.Errorf("list the containers of %s: %w", r.name, listErr))
		}
		known := knownIDs(o.Engine.View())
		for _, c := range running {
			if slices.ContainsFunc(slices.Collect(maps.Keys(c.Labels)), isServiceLabel) && !isOneOff(c.Labels) && !c.isAmong(known) {
				names = append(names, c.name())
			}
		}
	}
	slices.Sort(names)
	return names, err
}

// dockerRuns reports whether Docker's PID file is beside its socket, as it is by default. The socket alone may be systemd's,
// and a request would then start a Docker that was stopped on purpose.
func dockerRuns(socket string) bool {
	_, err := os.Stat(filepath.Join(filepath.Dir(socket), "docker.pid"))
	return err == nil
}

// knownIDs returns the IDs by which runtimes know the engine's containers. Until a container of Docker has been inspected,
// only its endpoints' IDs are known, which are their names here.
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
