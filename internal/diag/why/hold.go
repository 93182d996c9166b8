package why

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// checkHolds ends the trace if the connection waits for a container that is being replaced. It reports whether the trace continues.
func (w *walk) checkHolds(v *cnm.View) bool {
	if w.packet.protocol != netstate.TCP {
		return true
	}

	for networkID := range w.Networks {
		for _, h := range cnm.HoldsIn(v, networkID) {
			if w.waitsFor(v, networkID, h) {
				w.trace.drop(fmt.Sprintf("container %q", h.Container),
					"it is being replaced, and a hold makes new connections wait: their SYNs are dropped until its successor is ready",
					fmt.Sprintf("wait for the command that updates project %s; if that has ended, the hold expires in %s",
						h.Project, time.Until(h.Until).Round(time.Second)))
				return false
			}
		}
	}
	return true
}

// waitsFor reports whether a hold keeps the packet from a VIP, from a container's address, or from a published port.
func (w *walk) waitsFor(v *cnm.View, networkID string, h cnm.Hold) bool {
	d, destination := cnm.DirectoryOf(v, networkID), w.packet.destination

	hasSuccessor := false
	for one := range d.At(destination) {
		if one.Service {
			return slices.Contains(h.Services, one.Names[0]) && d.WaitingFor(*one) != nil
		}
		hasSuccessor = hasSuccessor || (!d.Holds().Replaces(one.ID) && (one.Host != "" || !cnm.AwaitsSuccessor(v, networkID, h)))
	}
	if slices.Contains(h.Addresses, destination) {
		return !hasSuccessor && slices.Contains(h.Ports, w.packet.port)
	}

	isDialed := func(p netip.AddrPort) bool {
		return p.Port() == w.packet.port && (p.Addr().IsUnspecified() || p.Addr() == destination)
	}
	return slices.Contains(h.Hosts, w.hostID) && w.Machine.Host.Local(destination) && slices.ContainsFunc(h.Published, isDialed) &&
		cnm.AwaitsSuccessor(v, networkID, h)
}
