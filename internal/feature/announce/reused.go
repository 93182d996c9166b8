package announce

import (
	"context"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// maxReleased is the maximum number of addresses by which a network's IP-to-MAC history may grow beyond its initial
// size. Without a limit the history would grow forever, because an IPv6 subnet never runs out of new addresses.
const maxReleased = 1 << 14

// history holds the last MAC address of each IP address in a network. It includes released addresses, which this host's
// containers may still have cached.
type history struct {
	macs map[netip.Addr]netstate.MAC
	// older holds the IDs of the local endpoints that joined before this IP-to-MAC history was created, for example
	// before a daemon restart. Their neighbour caches may hold addresses that the history lacks.
	older map[string]bool
	// limit is the maximum number of addresses in the IP-to-MAC history; a history that outgrows it is discarded. The
	// limit is zero until the seed method has run.
	limit int
}

// record stores the MAC address of an IP address, and reports whether a container may have cached a different MAC
// address.
func (h *history) record(address netip.Addr, mac netstate.MAC) (changed bool) {
	last, known := h.macs[address]
	h.macs[address] = mac
	return (known && last != mac) || (!known && len(h.older) > 0)
}

// seed fills the IP-to-MAC history with the network's addresses that are in use, and sets the history's size limit.
// Addresses that are already in the history keep their MAC address.
func (h *history) seed(v *cnm.View, networkID string) {
	add := func(addresses []netip.Addr, mac netstate.MAC) {
		for _, address := range addresses {
			if _, known := h.macs[address]; !known {
				h.macs[address] = mac
			}
		}
	}
	for _, ep := range v.EndpointsOf(networkID) {
		if h.older[ep.ID] {
			add(cnm.Addresses(ep), ep.MAC)
		}
	}
	if forwarding := v.Forwarding(networkID); forwarding != nil {
		for remote := range forwarding.Endpoints.Values() {
			add(remote.Addresses, remote.MAC)
		}
	}
	h.limit = len(h.macs) + maxReleased
}

// announcements holds the MAC addresses to announce, by bridge and IP address.
type announcements map[string]map[netip.Addr]netstate.MAC

func (a announcements) add(bridge string, address netip.Addr, mac netstate.MAC) {
	if a[bridge] == nil {
		a[bridge] = make(map[netip.Addr]netstate.MAC)
	}
	a[bridge][address] = mac
}

// announceReused sends a gratuitous ARP or neighbour advertisement on the bridge for each IP address that has moved to
// a different MAC address. It does so on behalf of two kinds of container:
//
//   - Containers on other hosts, because a bridge passes no ARP or neighbour discovery over its VXLAN link.
//   - Containers whose namespace a runtime manages, because we send nothing from such a namespace.
func (f *Feature) announceReused(ctx context.Context, v *cnm.View, c *cnm.Change) {
	for bridge, macs := range f.reused(v, c) {
		if err := f.container.AnnounceOnBridge(ctx, bridge, macs); err != nil && ctx.Err() == nil {
			f.log.Warn("cannot announce reused addresses; containers may not reach them for a minute", "bridge", bridge, "error", err)
		}
	}
}

// reused updates each network's IP-to-MAC history from a change, and returns the addresses that must be announced.
func (f *Feature) reused(v *cnm.View, c *cnm.Change) announcements {
	f.mu.Lock()
	defer f.mu.Unlock()
	due, touched := make(announcements), make(map[string]*history)
	historyOf := func(networkID string) *history {
		if f.histories[networkID] == nil {
			f.histories[networkID] = &history{macs: make(map[netip.Addr]netstate.MAC), older: joinedBefore(v, c, networkID)}
		}
		touched[networkID] = f.histories[networkID]
		return touched[networkID]
	}
	for _, p := range c.Endpoints {
		if cnm.Leaves(p) && f.histories[p.Was.NetworkID] != nil {
			delete(f.histories[p.Was.NetworkID].older, p.Was.ID)
		}
		if cnm.Joins(p) && f.settingsOf(v.Network(p.Is.NetworkID)).Count > 0 {
			historyOf(p.Is.NetworkID).recordLocal(v, c, p.Is, due)
		}
	}
	for _, p := range c.Forwarding {
		if n := v.Network(p.Is.NetworkID); n != nil && f.settingsOf(n).Count > 0 {
			h := historyOf(n.ID)
			h.recordRemote(v, c, n, due)
			if p.Was == nil { // first update: c.Applied omits entries that the kernel already had
				h.seed(v, n.ID)
			}
		}
	}
	for id, h := range touched {
		if h.limit == 0 {
			h.seed(v, id)
		}
		if len(h.macs) > h.limit {
			delete(f.histories, id)
		}
	}
	for _, p := range c.Networks {
		if p.Is == nil {
			delete(f.histories, p.Was.ID)
		}
	}
	return due
}

// joinedBefore returns the IDs of a network's local endpoints that were in a sandbox before a change.
func joinedBefore(v *cnm.View, c *cnm.Change, networkID string) map[string]bool {
	ids := make(map[string]bool)
	for _, ep := range v.EndpointsOf(networkID) {
		if ep.SandboxID != "" {
			ids[ep.ID] = true
		}
	}
	for _, p := range c.Endpoints {
		if cnm.Joins(p) {
			delete(ids, p.Is.ID)
		}
	}
	return ids
}

// recordLocal adds a local endpoint's addresses to the IP-to-MAC history when the endpoint joins a sandbox. If an IP
// address may have had a different MAC address before, it must be announced. We cannot announce from a namespace that a
// runtime such as Docker manages. For such a sandbox, recordLocal adds the address to "due", to be announced on the
// bridge.
func (h *history) recordLocal(v *cnm.View, c *cnm.Change, ep *cnm.Endpoint, due announcements) {
	var bridge string
	if sb := v.Sandbox(ep.SandboxID); sb != nil && sb.Namespace.Kind == cnm.Handover && !ep.MAC.IsZero() {
		for _, change := range c.Applied {
			if link, is := change.Object.(netstate.Link); is && link.Master != "" && change.Owner == ep.Owner() {
				bridge = link.Master
			}
		}
	}
	for _, address := range cnm.Addresses(ep) {
		if h.record(address, ep.MAC) && bridge != "" {
			due.add(bridge, address, ep.MAC)
		}
	}
}

// recordRemote updates the IP-to-MAC history from the neighbour entries that a change has written for containers on
// other hosts. It adds the addresses that must be announced on the bridge to "due".
func (h *history) recordRemote(v *cnm.View, c *cnm.Change, n *cnm.Network, due announcements) {
	owner := n.Owner()
	for _, change := range c.Applied {
		entry, is := change.Object.(netstate.Neighbor)
		if !is || change.Verb != netstate.Add || change.Owner != owner || !h.record(entry.IP, entry.MAC) {
			continue
		}
		if ep := localHolder(v, n.ID, entry.IP); ep != nil { // a local container has the address, so the other host's record is stale
			h.macs[entry.IP] = ep.MAC
		} else {
			due.add(entry.Link, entry.IP, entry.MAC)
		}
	}
}

// localHolder returns the local, attached endpoint that has the given address in a network, or nil.
func localHolder(v *cnm.View, networkID string, address netip.Addr) *cnm.Endpoint {
	for _, ep := range v.EndpointsOf(networkID) {
		if ep.SandboxID != "" && (ep.IPv4.Addr() == address || ep.IPv6.Addr() == address) {
			return ep
		}
	}
	return nil
}
