package runtimes

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/netns"
)

// Docker's API reports a container's host ports only once the container runs, and after a boot only once all containers run.
// Policies need the ports earlier, so fixed host ports, as in "-p 8080:80", are taken from Docker's join request. See
// docs/internals/decisions/0113-early-ports.md.

// CoverPorts applies policies to the fixed host ports that a container requests. The plugin calls it during a join. It returns
// an error if those ports would be unprotected. It uses o.Engine and o.Log.
func CoverPorts(ctx context.Context, o Options, sandboxID string, requested []cnm.PortBinding) error {
	v := o.Engine.View()
	sb := v.Sandbox(sandboxID)
	if !needsEarlyPorts(v, sb) {
		return nil
	}
	ports := fixedHostPorts(requested)
	for _, ep := range v.Members(sb.ID) { // the plugin covers these when it hands them over to Docker
		ports = slices.DeleteFunc(ports, overlapping(ep.Published))
	}
	ports, err := o.withoutTaken(ctx, inRanges(ports))
	if err != nil || len(ports) == 0 {
		return err
	}
	err = o.Engine.EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
		sb.Runtime.Published = ports
		if sb.Runtime.ID != "" { // Docker answers the first inspection only after the start, and so after this join
			sb.Runtime.PortsVersion = time.Now()
		}
	})
	if err != nil {
		return err
	}
	// Docker may have bound the ports already, on a network of its own.
	if err := kernel.AbortHandshakes(ctx, cmp.Or(o.Engine.HostNamespace(), netns.ProcessPath()), ports); err != nil {
		o.Log.Warn("clients that connected before a container's ports were filtered may reach it", "sandbox", sandboxID, "error", err)
	}
	return nil
}

// needsEarlyPorts reports whether a container's host ports must be taken from the join request. That is the case if none of
// them is known yet, if Docker has reported the container or is expected to, and if a policy may select it. sb may be nil.
func needsEarlyPorts(v *cnm.View, sb *cnm.Sandbox) bool {
	if sb == nil || len(sb.Runtime.Published) > 0 {
		return false
	}
	members := v.Members(sb.ID)
	pending := func(ep *cnm.Endpoint) bool { return ep.Labels[cnm.LabelRuntimeLabels] == cnm.LabelsPending }
	return (sb.Runtime.ID != "" || slices.ContainsFunc(members, pending)) && len(cnm.ContainerRules(v, sb)) > 0
}

// fixedHostPorts returns a binding for each fixed host port of a request, and each host address at which Docker may bind it.
func fixedHostPorts(requested []cnm.PortBinding) (out []cnm.PortBinding) {
	for _, b := range requested {
		if !cnm.HasFixedHostPort(b) {
			continue
		}
		addresses := []netip.Addr{b.HostIP}
		if !b.HostIP.IsValid() || b.HostIP == netip.IPv4Unspecified() { // for 0.0.0.0, Docker may bind IPv6 too
			addresses = []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}
		}
		for _, address := range addresses {
			out = append(out, cnm.PortBinding{Protocol: b.Protocol, Port: b.Port, HostIP: address, HostPort: b.HostPort})
		}
	}
	return out
}

// withoutTaken removes the host ports that a running container already has, since Docker will fail to bind them. It also
// clears the ports and the uplink of each dead container. Docker reuses a dead container's address, whose policies would
// then apply to the new container.
func (o Options) withoutTaken(ctx context.Context, ports []cnm.PortBinding) ([]cnm.PortBinding, error) {
	for _, other := range o.Engine.View().Sandboxes() {
		if len(ports) == 0 || len(other.Runtime.Published) == 0 {
			continue
		}
		if !vanished(other) {
			ports = slices.DeleteFunc(ports, overlapping(other.Runtime.Published))
			continue
		}
		err := o.Engine.EditContainer(ctx, other, func(other *cnm.Sandbox, _ []*cnm.Endpoint) {
			other.Runtime.Published, other.Runtime.Uplink = nil, cnm.Uplink{Gateway: other.Runtime.Uplink.Gateway}
		})
		if err != nil && !errors.Is(err, cnm.NotFound) {
			return nil, err
		}
	}
	return ports, nil
}
