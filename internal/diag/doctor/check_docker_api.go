package doctor

import (
	"context"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

// checkDockerAPI reports the containers that the read-only Docker API leaves out, and the containers whose mount of that API's socket is
// stale.
func (x *examination) checkDockerAPI(_ context.Context, e *engine.Engine) (out []complaint) {
	if x.options.Unlisted == nil {
		return nil
	}
	for _, omitted := range x.options.Unlisted() {
		out = append(out, inform("", "the read-only Docker API leaves out %s", omitted))
	}
	for _, name := range staleMounts(e.View()) {
		out = append(out, warn("restart it", "%s mounts the read-only Docker API's socket of an earlier daemon, at which nothing answers", name))
	}
	return out
}

// staleMounts names the containers that have mounted a socket which has been replaced since. A container that is on no
// network of dnet is identified by one of its processes.
func staleMounts(v *cnm.View) (names []string) {
	processes, _ := os.ReadDir("/proc") // other systems have no bind mounts
	seen := make(map[string]bool)
	for _, p := range processes {
		own := "/proc/" + p.Name()
		namespace, err := os.Readlink(own + "/ns/mnt")
		if err != nil || seen[namespace] {
			continue
		}
		seen[namespace] = true
		if mounts, _ := os.ReadFile(own + "/mountinfo"); !strings.Contains(string(mounts), "/"+cnm.DockerAPISocket+"//deleted ") {
			continue
		}
		network, _ := os.Stat(own + "/ns/net") // nil if the process has ended
		name := "the container of process " + p.Name()
		for _, sb := range v.Sandboxes() {
			if its, err := os.Stat(sb.NamespacePath()); err == nil && os.SameFile(its, network) {
				name = "container " + strconv.Quote(sb.Called())
			}
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
