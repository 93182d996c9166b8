// Package private contains all the code that reads dockerd's private state. Docker may change that state in any release. So
// each source has a fallback, and no source decides which traffic a policy allows. Do not add a source that lacks these two
// properties.
//
//	Function       Source                           Tested with    Without it
//	Checkpoints    config.v2.json, hostconfig.json  20.10, 28, 29  After a boot, DNS knows the order of a container's
//	                                                               networks only when Docker's API answers, and a
//	                                                               container without "holder" gets a new address.
//	Locked         the lock behind inspect          20.10, 28, 29  A recreated container gets a new address, unless it has
//	                                                               the option "holder".
//	StartHasEnded  BuildKit's cache.db, in /proc    28             If no docker.service reports the end of the start, dnet
//	                                                               connects to a shared socket only after another client.
package private

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/util/atomicfile"
)

const (
	// largestFile is the maximum size of a checkpoint, in bytes.
	largestFile = 24 << 20
	// builderCache is a file that dockerd opens and writes in the last step of its start, and then keeps open.
	builderCache = "/buildkit/cache.db"
	// lastStepTime is how long dockerd may take after writing builderCache until it serves its API socket or, if it got a stop signal,
	// closes the socket.
	lastStepTime = 2 * time.Second
)

// Checkpoint is the state of a container that dockerd has saved on disk. The file shares fields with the API's inspect
// response, and T selects some of them.
type Checkpoint[T any] struct {
	Container T
	// HostConfig is the JSON of the inspect response's field of that name, or nil.
	HostConfig []byte
	// Restarts is true if the restart policy makes dockerd start the container when it starts itself.
	Restarts bool
}

// Checkpoints returns the checkpoints below Docker's data root, by container ID. It leaves out unreadable files.
func Checkpoints[T any](dataRoot string) map[string]Checkpoint[T] {
	directory, out := filepath.Join(dataRoot, "containers"), make(map[string]Checkpoint[T])
	entries, _ := os.ReadDir(directory) // the API will answer in the end
	for _, entry := range entries {
		var (
			c     Checkpoint[T]
			state struct{ HasBeenManuallyStopped bool }
			host  struct{ RestartPolicy struct{ Name string } }
		)
		text, err := atomicfile.ReadLinked(filepath.Join(directory, entry.Name(), "config.v2.json"), largestFile)
		if err != nil || json.Unmarshal(text, &c.Container) != nil || json.Unmarshal(text, &state) != nil {
			continue
		}
		text, err = atomicfile.ReadLinked(filepath.Join(directory, entry.Name(), "hostconfig.json"), largestFile)
		if err == nil && json.Unmarshal(text, &host) == nil {
			c.HostConfig = text
			policy := host.RestartPolicy.Name
			c.Restarts = policy == "always" || (policy != "" && policy != "no" && !state.HasBeenManuallyStopped)
		}
		out[entry.Name()] = c
	}
	return out
}

// Locked returns the containers that dockerd has locked, as it does while it starts or connects one. A container counts as locked if an
// inspect request for it gets no answer within the limit. inspect sends the request, and reports whether Docker has answered.
func Locked[T any](ctx context.Context, containers []T, limit time.Duration, inspect func(context.Context, T) bool) (out []T) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	answered := make([]bool, len(containers))
	var group sync.WaitGroup
	for i, c := range containers {
		group.Go(func() { answered[i] = inspect(ctx, c) })
	}
	group.Wait()
	for i, c := range containers {
		if !answered[i] {
			out = append(out, c)
		}
	}
	return out
}

// StartHasEnded reports whether an open file of dockerd shows that its start is over. link is the descriptor's path below
// /proc, and target is the path that it points to.
func StartHasEnded(link, target string) bool {
	if !strings.HasSuffix(target, builderCache) {
		return false
	}
	info, err := os.Stat(link)
	return err == nil && time.Since(info.ModTime()).Abs() > lastStepTime
}
