package why

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
)

// whyNotCached returns the reason why the flow cache does not run on a link, or nil if it does.
func whyNotCached(cache kernel.FlowCache, link string) error {
	if slices.Contains(cache.Uplinks, link) || slices.Contains(cache.WireGuard, link) {
		return nil
	}
	if reason, skipped := cache.Skipped[link]; skipped {
		return fmt.Errorf("link %q is left out, because %s", link, reason)
	}
	return cmp.Or(cache.Unavailable, cache.Suspended, fmt.Errorf("link %q is no uplink of this host", link))
}

// describeTunnelCache returns a message suffix that says whether the flow cache encapsulates the frames to another
// host.
func (fp fastPathCheck) describeTunnelCache(e engine.Inside, c bridgeCrossing) string {
	host := fp.tunnelTo(c.from.NetworkID, c.destination).Addr()
	if !host.IsValid() || fp.Holder(c.destination) != nil ||
		(!e.Config.FlowCache && !netstate.EncryptedHosts().Contains(host)) {
		return ""
	}
	route, _ := fp.Machine.Host.Way(host)
	if err := whyNotCached(e.FlowCache(), route.Link); err != nil {
		return "; the flow cache does not serve its tunnel: " + err.Error()
	}
	return "; the flow cache wraps its short packets, and the firewall sees one VXLAN packet a second"
}

// noteFlowCache adds a step that says whether the flow cache translates a connection between a container and an uplink.
func (fp fastPathCheck) noteFlowCache(ctx context.Context, e engine.Inside, uplink string, container netip.Addr) {
	err := whyNotCached(e.FlowCache(), uplink)
	if fp.packet.protocol != netstate.TCP {
		err = errors.New("it translates only TCP")
	}

	if ep := fp.Holder(container); err == nil && ep != nil {
		var fast map[string]netstate.FastPath
		if fast, err = e.FastPaths(ctx); err == nil {
			err = fp.whyEndpointIsSlow("the container", fast, ep, container)
		}
	} else if err == nil && (fp.packet.servicePacket == nil || fp.trace.receiver != nil) {
		err = errors.New("the container's traffic passes another program's bridge")
	}

	what := fmt.Sprintf("while the connection is busy, the flow cache on %q forwards it, "+
		"and the firewall sees one segment a second", uplink)
	if err != nil {
		what = "the flow cache does not serve it, so the firewall sees all packets: " + err.Error()
	}

	fp.trace.steps = slices.Insert(fp.trace.steps, max(len(fp.trace.steps)-1, 0),
		httpapi.Step{Where: diag.PlaceHost, What: what})
}
