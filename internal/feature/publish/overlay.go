package publish

import (
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// The ports of an overlay endpoint are published through whichever endpoint has the sandbox's default route, because the
// host usually has no address on an overlay network. With one_interface that may be the overlay endpoint itself. Its
// ports still count as the sandbox's, so that the policies of the sandbox's other networks apply to them as without the
// option. The ports are unpublished when the overlay endpoint leaves the sandbox.

func onOverlay(v *cnm.View, ep *cnm.Endpoint) bool {
	n := v.Network(ep.NetworkID)
	return n != nil && n.Driver == "overlay"
}

// hasExited reports whether a sandbox's container has exited. It then publishes none of the ports that it has requested.
func hasExited(v *cnm.View, sandboxID string) bool {
	sb := v.Sandbox(sandboxID)
	return sb != nil && sb.Runtime.Exited
}

// overlayPorts returns the port bindings that a sandbox's overlay endpoints request, without duplicates.
func overlayPorts(v *cnm.View, sandboxID string) (out []cnm.PortBinding) {
	for _, ep := range v.Members(sandboxID) {
		if len(ep.PortBindings) > 0 && onOverlay(v, ep) && !v.Network(ep.NetworkID).Internal {
			out = append(out, without(ep.PortBindings, out)...)
		}
	}
	return out
}

// sandboxPorts returns the ports that are published through whichever endpoint has the sandbox's default route: the
// sandbox's own ports, and its overlay endpoints' ports.
func sandboxPorts(v *cnm.View, sandboxID string) []cnm.PortBinding {
	sb := v.Sandbox(sandboxID)
	if sb == nil || sb.Runtime.Exited {
		return nil
	}
	return slices.Concat(sb.PortBindings, without(overlayPorts(v, sandboxID), sb.PortBindings))
}

// portsChanged reports whether an endpoint that stays in its sandbox must publish different ports after a change.
// Either the endpoint's own request has changed, its container has exited or runs again, or an overlay endpoint that
// requests the same ports has joined or left the sandbox. Such duplicates are published only once. They occur because CNI
// runtimes request the same ports for each network.
func portsChanged(v, after *cnm.View, was, is *cnm.Endpoint) bool {
	if !slices.Equal(was.PortBindings, is.PortBindings) {
		return true
	}
	if len(is.PortBindings) == 0 {
		return false
	}
	return hasExited(v, is.SandboxID) != hasExited(after, is.SandboxID) ||
		!slices.Equal(without(is.PortBindings, overlayPorts(v, is.SandboxID)), without(is.PortBindings, overlayPorts(after, is.SandboxID)))
}

// noteOverlayChange reports whether a change alters the ports that a sandbox's overlay endpoints request. If so, it
// adds an entry to the "leaves" map for each sandbox or endpoint that may have to release host ports. The entry's key
// is the owner tag, such as "endpoint/ID", and its value is the sandbox ID.
func noteOverlayChange(v, after *cnm.View, sandboxID string, leaves map[string]string) bool {
	sb := v.Sandbox(sandboxID)
	if sb == nil || slices.Equal(overlayPorts(v, sandboxID), overlayPorts(after, sandboxID)) {
		return false
	}
	if len(without(sandboxPorts(v, sandboxID), sandboxPorts(after, sandboxID))) > 0 {
		leaves[sb.Owner()] = sandboxID
	}
	for _, was := range v.Members(sandboxID) {
		if is := after.Endpoint(was.ID); is != nil && portsChanged(v, after, was, is) {
			leaves[was.Owner()] = sandboxID
		}
	}
	return true
}

// checkOverlays returns an error if an overlay endpoint requests ports that cannot be published. The view v must show
// the records as they will be after the pending change.
func checkOverlays(v *cnm.View, endpoints []*cnm.Endpoint) error {
	for _, ep := range endpoints {
		if err := checkOverlay(v, ep); err != nil {
			return err
		}
	}
	return nil
}

func checkOverlay(v *cnm.View, ep *cnm.Endpoint) error {
	if len(without(ep.PortBindings, v.Sandbox(ep.SandboxID).PortBindings)) == 0 {
		return nil
	}
	n := v.Network(ep.NetworkID)
	if n.Internal {
		return cnm.E("publish ports", cnm.Invalid, fmt.Errorf("network %q is internal, and cannot be reached from outside", n.Name))
	}
	for _, member := range v.Members(ep.SandboxID) {
		if slices.ContainsFunc(member.Published, func(b cnm.PortBinding) bool { return b.Sandbox }) {
			return nil
		}
	}
	return cnm.E("publish ports", cnm.Unsupported, fmt.Errorf("network %q publishes through the container's default route, "+
		"which is not on a bridge network; publish the ports on the network that has it", n.Name))
}
