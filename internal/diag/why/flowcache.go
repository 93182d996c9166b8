package why

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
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
// host. It returns "" if the destination is local, or the cache is not meant to serve the tunnel.
func (fp fastPathCheck) describeTunnelCache(e *engine.Engine, crossing bridgeCrossing) string {
	host := fp.tunnelTo(crossing.from.NetworkID, crossing.destination).Addr()
	toOtherHost := host.IsValid() && fp.Holder(crossing.destination) == nil
	cacheWanted := e.Config.FlowCache || netstate.EncryptedHosts().Contains(host) // encrypted tunnels need no setting
	if !toOtherHost || !cacheWanted {
		return ""
	}

	route, _ := fp.Machine.Host.Way(host)
	if err := whyNotCached(e.FlowCache(), route.Link); err != nil {
		return "; the flow cache does not serve its tunnel: " + err.Error()
	}
	return "; the flow cache wraps its short packets, and the firewall sees one VXLAN packet a second"
}

// noteFlowCache adds a step that says whether the flow cache forwards a connection between a container and the given
// external link of the host.
func (fp fastPathCheck) noteFlowCache(ctx context.Context, e *engine.Engine, link string, containerIP netip.Addr) {
	what := fmt.Sprintf("while the connection is busy, the flow cache on %q forwards it, "+
		"and the firewall sees one segment a second", link)
	if err := fp.whyFlowIsNotCached(ctx, e, link, containerIP); err != nil {
		what = "the flow cache does not serve it, so the firewall sees all packets: " + err.Error()
	}

	fp.trace.noteBeforeLastStep(diag.PlaceHost, what)
}

// whyFlowIsNotCached returns the reason why the flow cache does not forward the connection between a container and an
// external link, or nil if it does.
func (fp fastPathCheck) whyFlowIsNotCached(
	ctx context.Context, e *engine.Engine, link string, containerIP netip.Addr,
) error {
	if fp.packet.protocol != netstate.TCP {
		return errors.New("it translates only TCP")
	}
	if err := whyNotCached(e.FlowCache(), link); err != nil {
		return err
	}

	if ep := fp.Holder(containerIP); ep != nil {
		fastPaths, err := e.FastPaths(ctx)
		if err != nil {
			return err
		}
		return fp.whyEndpointIsSlow("the container", fastPaths, ep, containerIP)
	}

	toRemoteBackend := fp.packet.isForServicePort() && fp.trace.receiver == nil
	if toRemoteBackend { // no local container takes part, so there is no port to check
		return nil
	}
	return errors.New("the container's traffic passes another program's bridge")
}
