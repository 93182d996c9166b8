package kernel

import (
	"slices"

	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// A chain that every packet passes guards the host against bridge ports. It is left out only while a watch shows that
// all ports have the source check (netstate.Link.Checked), which drops the same packets.

// guardBefore installs that chain ahead of changes that make a port without the source check.
func (h *host) guardBefore(changes netstate.Changes) error {
	makesUnchecked := func(c netstate.Change) bool {
		link, is := c.Object.(netstate.Link)
		return is && c.Verb != netstate.Delete && c.Namespace == "" && link.Master != "" && !link.Checked
	}
	if guard := h.firewall.openGuard(); guard != nil && slices.ContainsFunc(changes, makesUnchecked) {
		return guard.SetPorts(nft.PortsUnchecked)
	}
	return nil
}

// notePorts tells the firewall what the watch knows of the bridge ports, and logs a failure.
func (h *host) notePorts(ports nft.Ports) {
	if guard := h.firewall.openGuard(); guard != nil {
		if err := guard.SetPorts(ports); err != nil {
			h.log.Warn("cannot adapt the firewall to the host's bridge ports; run dnet repair", "error", err)
		}
	}
}

// isUnchecked reports whether a link has become a way past the source check. Ours are configured before they come up.
func (h *host) isUnchecked(was, is rtnl.Link) bool {
	if _, ours := h.owner(is); !ours {
		return is.Bridged
	}
	return is.Up && !is.Port.Checked && (is.Bridged || was.Bridged)
}
