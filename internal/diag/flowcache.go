package diag

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
)

func (*examination) checkFlowCache(_ context.Context, e engine.Inside) []complaint {
	return flowCacheComplaints(e.FlowCache(), e.Config.FlowCache)
}

// flowCacheComplaints says where the flow cache is in use, or why not. It warns only if the setting asks for more.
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

// notCaching returns the reason why the flow cache does not run on a link, or nil if it does.
func notCaching(cache kernel.FlowCache, link string) error {
	if slices.Contains(cache.Uplinks, link) || slices.Contains(cache.WireGuard, link) {
		return nil
	}
	if reason, skipped := cache.Skipped[link]; skipped {
		return fmt.Errorf("link %q is left out, because %s", link, reason)
	}
	return cmp.Or(cache.Unavailable, cache.Suspended, fmt.Errorf("link %q is no uplink of this host", link))
}

// tunnelCache returns what the flow cache adds to the fast path of a frame to another host.
func (w *walk) tunnelCache(e engine.Inside, c overBridge) string {
	host := w.tunnelTo(c.from.NetworkID, c.destination).Addr()
	if !host.IsValid() || w.holder(c.destination) != nil || (!e.Config.FlowCache && !netstate.EncryptedHosts().Contains(host)) {
		return ""
	}
	way, _ := w.machine.Host.Way(host)
	if err := notCaching(e.FlowCache(), way.Link); err != nil {
		return "; the flow cache does not serve its tunnel: " + err.Error()
	}
	return "; the flow cache wraps its short packets, and the firewall sees one VXLAN packet a second"
}

// whichCache adds a step that says whether the flow cache translates a connection between a container and an uplink.
func (w *walk) whichCache(ctx context.Context, e engine.Inside, uplink string, container netip.Addr) {
	err := notCaching(e.FlowCache(), uplink)
	if w.protocol != netstate.TCP {
		err = errors.New("it translates only TCP")
	}
	if ep := w.holder(container); err == nil && ep != nil {
		var fast map[string]netstate.FastPath
		if fast, err = e.FastPaths(ctx); err == nil {
			err = w.endpointMember("the container", fast, ep, container)
		}
	} else if err == nil && (w.mesh == nil || w.reached != nil) {
		err = errors.New("the container's traffic passes another program's bridge")
	}
	what := fmt.Sprintf("while the connection is busy, the flow cache on %q forwards it, and the firewall sees one segment a second", uplink)
	if err != nil {
		what = "the flow cache does not serve it, so the firewall sees all packets: " + err.Error()
	}
	w.steps = slices.Insert(w.steps, max(len(w.steps)-1, 0), httpapi.Step{Where: placeHost, What: what})
}
