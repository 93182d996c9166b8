package kernel

import (
	"slices"

	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// A firewall chain protects the host against spoofed packets from bridge ports, but every packet of the host must pass it.
// So we omit that chain while our link watch shows that every port has the source check (netstate.Link.Checked), which drops
// the same packets.

// guardBefore installs the chain that guards the host, if the changes are about to create a port without the source check.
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

// notePorts tells the firewall whether all bridge ports have the source check. It logs any error.
func (h *host) notePorts(ports nft.Ports) {
	if guard := h.firewall.openGuard(); guard != nil {
		if err := guard.SetPorts(ports); err != nil {
			h.log.Warn("cannot adapt the firewall to the host's bridge ports; run dnet repair", "error", err)
		}
	}
}

// isUnchecked reports whether a link has changed in a way that lets packets bypass the source check. Our own links are fully
// configured before they come up.
func (h *host) isUnchecked(was, is rtnl.Link) bool {
	if _, ours := h.owner(is); !ours {
		return is.Bridged
	}
	return is.Up && !is.Port.Checked && (is.Bridged || was.Bridged)
}
