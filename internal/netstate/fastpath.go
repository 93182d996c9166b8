package netstate

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// FastPath enables the eBPF fast path on a host link. The fast path hands frames from one bridge port directly to
// another, bypassing the bridge and the firewall (the "full path"). A frame takes it only if the bridge and both ports
// have a FastPath, and its source address belongs to the sending port. It must also be either a TCP segment other
// than the initial SYN, or a UDP datagram of a flow that the full path has delivered within the last second. So the
// firewall still decides on every connection. Between a port and the bridge's own interface, the gateway, the fast path
// bypasses only the bridge and its hooks.
//
// Only [FastPaths] creates a FastPath, from the links and firewall rules of a network or endpoint. It creates none
// unless all of those rules are known to be safe to bypass.
type FastPath struct {
	Link string `json:"link"`
	// Bridge is the bridge that Link is a port of; empty for the bridge itself.
	Bridge string `json:"bridge,omitempty"`
	// MAC and Addresses depend on the kind of link. For a container's port, they are the container's MAC address and
	// its sorted IP addresses. For a bridge, Addresses holds 0.0.0.0 or :: for each IP family that may take the fast
	// path between ports, and MAC is the gateway's, if there is one.
	// For a VXLAN link both are empty, and its FDB entries ([Forward]) supply the MAC addresses.
	MAC       MAC          `json:"mac,omitzero"`
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// TCPOnly keeps UDP off the fast path, so that it goes through the bridge and the firewall.
	TCPOnly bool `json:"tcpOnly,omitempty"`
	// Direct lets frames skip the link's transmit queue. It is ignored for a link that has a qdisc. For a port it is also
	// ignored before Linux 6.7, where the container's counters would miss those frames.
	Direct bool `json:"direct,omitempty"`
	// Damaged, set only in observed parts, means that some of the link's fast path state is missing or stale.
	Damaged bool `json:"damaged,omitempty"`
	// Blocked is set in observed state if another program's qdisc keeps us from attaching the eBPF programs. The link's
	// traffic then goes through the bridge and the firewall.
	Blocked bool `json:"blocked,omitempty"`
	// Aging is set in observed state if the bridge has no static FDB entry for MAC. A learned entry is not enough:
	// frames on the fast path do not refresh it, and once it expires the bridge floods the container's other frames to
	// all ports.
	Aging bool `json:"aging,omitempty"`
}

func (FastPath) object() {}

// FastPathPriority is the packet priority that tags the initial SYN of a TCP connection whose other segments will take the
// fast path. Conntrack sees none of them, so it would keep the entry until its timeout.
const FastPathPriority = 0x7ffb << 16

// String returns "fast path dev LINK [master BRIDGE] [MAC] [ADDRESS...] [tcp only]".
func (f FastPath) String() string {
	words := []string{"fast path dev", f.Link}
	if f.Bridge != "" {
		words = append(words, "master", f.Bridge)
	}
	if !f.MAC.IsZero() {
		words = append(words, f.MAC.String())
	}
	for _, address := range f.Addresses {
		words = append(words, fmt.Sprint(address))
	}
	if f.TCPOnly {
		words = append(words, "tcp only")
	}
	return strings.Join(words, " ")
}

// Clearance says which traffic of a network or endpoint may take the fast path, given its firewall rules.
type Clearance int

// Values of Clearance, from the most to the least permissive: all traffic, only TCP, or none.
const (
	ClearAll Clearance = iota
	ClearTCP
	ClearNothing
)

// Clearance returns which traffic may bypass this firewall rule by taking the eBPF fast path. Only rules on an
// allow-list may be bypassed. These are the rules that do not affect an established connection on its way across a
// bridge. Any other rule, including one with a new kind or field, disables the fast path for its network or endpoint.
func (i Intent) Clearance() Clearance {
	known := Intent{
		Kind: i.Kind, Link: i.Link, From: i.From, IPv6: i.IPv6, Policy: i.Policy, Prefix: i.Prefix, Source: i.Source, MAC: i.MAC,
		Protocol: i.Protocol, Host: i.Host, Port: i.Port, PortEnd: i.PortEnd, Target: i.Target, TargetPort: i.TargetPort,
		TunnelID: i.TunnelID, Encrypted: i.Encrypted, Channeled: i.Channeled, PolicyNumber: i.PolicyNumber, Place: i.Place, Account: i.Account,
		Sources: i.Sources,
	}
	if i != known {
		return ClearNothing
	}
	switch i.Kind {
	case Inbound, Confine, Allow, Loopback, Hairpin, Masquerade, Publish, Open, FilterClients, AllowClients, FilterProxy, AllowProxy, Covered: // these affect only the host's and routed traffic
		return ClearAll
	case Guard, Bound, Sender, ServeDHCP: // the fast path checks sources itself
		return ClearAll
	case Tunneled, Admit, Meter, Relay: // these affect only outer packets, and frames sent back into their tunnel
		return ClearAll
	case LocalGateway: // the fast path does not connect a tunnel with the gateway
		return ClearAll
	case Share, Permit, PermitPorts, Enforce, Audit, Reach, Settled, Exclude, CheckNames: // these have no effect until a port has a Restrict or Egress rule
		return ClearAll
	case Trace, Count: // these affect only a connection's first packet, which never takes the fast path
		return ClearAll
	case Restrict: // an ingress policy needs only the first segment of a TCP connection, but every UDP datagram
		return ClearTCP
	case Isolate, Separate: // their bridge lacks the Allow rule, and so has no fast path between ports
		return ClearAll
	}
	return ClearNothing
}

// Clearances returns, by Part.Owner, the most restrictive Clearance among that owner's firewall rules. Owners with
// ClearAll are left out.
func Clearances(parts []Part) map[string]Clearance {
	out := make(map[string]Clearance)
	for _, p := range parts {
		for _, i := range p.Intents {
			if c := i.Clearance(); c > out[p.Owner] {
				out[p.Owner] = c
			}
		}
	}
	return out
}

// FastPaths returns the desired fast path state for the eligible host links in parts. The clearance callback says which
// traffic of a network or endpoint may take the fast path. The callback must consider all of that owner's firewall
// rules, not only those in parts.
func FastPaths(parts []Part, clearance func(owner string) Clearance) (out []Part) {
	for _, p := range parts {
		if p.Namespace != "" || len(p.Links) == 0 {
			continue
		}
		c := clearance(p.Owner)
		var found []FastPath
		for _, l := range p.Links {
			switch {
			case l.Kind == Bridge && c == ClearAll:
				found = append(found, p.bridgeFastPaths(l)...)
			case l.Kind == Veth && l.Master != "" && c != ClearNothing:
				found = append(found, p.portFastPaths(l, c)...)
			}
		}
		if len(found) > 0 {
			out = append(out, Part{Owner: p.Owner, FastPaths: found})
		}
	}
	return out
}

// bridgeFastPaths returns the fast path entries for a bridge and its VXLAN link.
func (p Part) bridgeFastPaths(bridge Link) []FastPath {
	if !slices.Contains(p.Intents, Intent{Kind: Guard, Link: bridge.Name}) {
		return nil
	}
	own := FastPath{Link: bridge.Name, Addresses: p.fastFamilies(bridge.Name)}
	if !bridge.MAC.IsZero() && slices.ContainsFunc(p.Addrs, func(a Addr) bool { return a.Link == bridge.Name }) {
		own.MAC, own.Direct = bridge.MAC, true
	} else if len(own.Addresses) == 0 {
		return nil
	}
	out := []FastPath{own}
	for _, l := range p.Links {
		if l.Kind == VXLAN && l.Master == bridge.Name {
			out = append(out, FastPath{Link: l.Name, Bridge: bridge.Name})
		}
	}
	return out
}

// fastFamilies returns 0.0.0.0 or :: for each IP family that may take the fast path between a bridge's ports. It returns
// none unless the bridge's containers may talk to each other.
//
// With br_netfilter, one container can reach another through DNAT. The replies must then pass conntrack, which the fast
// path bypasses. The fast path is therefore enabled for an IP family only if the bridge has one of these rules:
//   - Hairpin, which sends the replies to DNATed connections through the host;
//   - Confine, which stops the host from forwarding the bridge's traffic at all.
func (p Part) fastFamilies(bridge string) (out []netip.Addr) {
	if !slices.Contains(p.Intents, Intent{Kind: Allow, From: bridge, Link: bridge}) {
		return nil
	}
	for _, family := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		if slices.ContainsFunc(p.Intents, func(i Intent) bool {
			return (i.Kind == Hairpin || i.Kind == Confine) && i.Link == bridge && i.Is6() == family.Is6()
		}) {
			out = append(out, family)
		}
	}
	return out
}

// portFastPaths returns the fast path entry for a bridge port, or nil if the port is not eligible. The port must have
// anti-spoofing rules. If the port's sending rate is limited, the entry passes frames through the port's transmit
// queue.
func (p Part) portFastPaths(l Link, c Clearance) []FastPath {
	if !slices.Contains(p.Intents, Intent{Kind: Bound, Link: l.Name}) || slices.ContainsFunc(p.Limits, func(l Limit) bool { return l.Through != "" }) {
		return nil
	}
	own := FastPath{Link: l.Name, Bridge: l.Master, TCPOnly: c != ClearAll, Direct: len(p.Limits) == 0}
	for _, i := range p.Intents {
		if i.Kind != Sender || i.Link != l.Name || i.Source.IsLinkLocalUnicast() {
			continue
		}
		if i.MAC.IsZero() || (len(own.Addresses) > 0 && own.MAC != i.MAC) {
			return nil
		}
		own.MAC, own.Addresses = i.MAC, append(own.Addresses, i.Source)
	}
	if len(own.Addresses) == 0 {
		return nil
	}
	slices.SortFunc(own.Addresses, netip.Addr.Compare)
	own.Addresses = slices.Compact(own.Addresses)
	return []FastPath{own}
}

// keepsFastPath reports whether the link already has the wanted FastPath, ignoring the fields that an Update can change.
func (d *differ) keepsFastPath(link string) bool {
	from, there := d.from.fastPaths.get(link)
	to, wanted := d.to.fastPaths.get(link)
	have, want := from.object, to.object
	if !there || !wanted || d.lost(linkKey{"", link}) || d.lost(linkKey{"", want.Bridge}) {
		return false
	}
	sameAddresses := have.MAC == want.MAC && slices.Equal(have.Addresses, want.Addresses)
	return have.Blocked || (!have.Damaged && have.Bridge == want.Bridge && sameAddresses)
}

// removeFastPaths removes outdated fast path entries. It runs before the firewall changes, so that no frame bypasses a
// new rule. It also removes the entries of links that are being deleted, because deleting a link leaves its entry
// behind.
func (d *differ) removeFastPaths() {
	for _, link := range d.from.fastPaths.keys {
		if row := d.from.fastPaths.rows[link]; !row.object.Blocked && !d.keepsFastPath(link) {
			d.emit(row.change(Remove))
		}
	}
}

// addFastPaths adds or updates fast path entries. It runs before links are brought up, because the kernel pauses a
// running link to attach a qdisc.
func (d *differ) addFastPaths(namespace string) {
	if namespace != "" {
		return
	}
	for _, link := range d.to.fastPaths.keys {
		row := d.to.fastPaths.rows[link]
		change := row.change(Add)
		have := d.from.fastPaths.rows[link].object
		if d.keepsFastPath(link) {
			losesDirect := have.Direct && !row.object.Direct
			current := !have.Aging && !losesDirect && have.TCPOnly == row.object.TCPOnly && have.MAC == row.object.MAC
			if have.Blocked || current {
				continue
			}
			change.Verb = Update
		}
		d.emit(change)
	}
}
