package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel"
)

func (*examination) checkFlowCache(_ context.Context, e *engine.Engine) []complaint {
	return flowCacheComplaints(e.FlowCache(), e.Config.FlowCache)
}

// flowCacheComplaints reports the links on which the flow cache runs, or why it does not run. It warns only if the "flowcache" setting is
// on but has no effect.
func flowCacheComplaints(cache kernel.FlowCache, setting bool) (out []complaint) {
	const unset = "or remove flowcache from the configuration file"
	switch {
	case cache.Unavailable != nil && setting:
		return []complaint{warn("remove that cause, "+unset, "the setting flowcache has no effect: %v", cache.Unavailable)}
	case cache.Unavailable != nil:
		return []complaint{{level: httpapi.LevelOK, message: fmt.Sprintf("there is no flow cache: %v", cache.Unavailable)}}
	case cache.Suspended != nil:
		out = append(out, warn("remove that cause, "+unset, "the setting flowcache has no effect: %v", cache.Suspended))
	case setting && len(cache.Uplinks) == 0:
		out = append(out, warn("give the host an Ethernet uplink without an ingress qdisc, "+unset, "the setting flowcache has no effect: no uplink can have the cache"))
	}
	used := "on no link"
	if links := slices.Concat(cache.Uplinks, cache.WireGuard); len(links) > 0 {
		used = "on " + strings.Join(links, ", ")
	}
	for _, name := range slices.Sorted(maps.Keys(cache.Skipped)) {
		used += fmt.Sprintf("; not on %s: %s", name, cache.Skipped[name])
	}
	if !setting {
		used += "; uplinks need the setting flowcache"
	}
	return append(out, complaint{level: httpapi.LevelOK, message: "the flow cache is " + used})
}
