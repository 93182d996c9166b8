package netstate

import (
	"cmp"
	"slices"
	"strings"
)

// Diff returns the ordered changes that turn one state into another. The "from" parameter is either the previous
// desired state or the observed state. The "to" parameter is the new desired state.
//
// The order is fixed:
//
//  1. Restore sysctls, because the firewall may guard what they allow. Remove fast paths, and delete bridge ports that
//     have policies or the source check.
//  2. Remove and then add firewall intents, so that nothing is reachable before it is filtered, and nothing is
//     forwarded to a deleted target.
//  3. Remove routes, neighbours, addresses and limits, first in each container and then on the host. Then delete links:
//     ports before their bridges, and children before their parents.
//  4. Create links, bridges and parents first, and write sysctls, which must be set before a link is up.
//  5. For the host and then each container: update links, add limits and fast paths, bring links up, and add addresses,
//     neighbours, routes (on-link ones first) and finally VXLAN forwarding entries.
//
// IPsec channels are added before the last step and removed after everything else, so that no frame is sent
// unencrypted.
//
// Deleting a link also deletes its addresses, routes, neighbours and limits, so these need no changes of their own. The
// exception is a link with Adopt set, which may survive its deletion. A link is re-created only if its kind, peer,
// parent or attachment to that parent differs. Removing an IPv4 address can make the kernel remove other addresses of
// its subnet, and routes of its link. Diff therefore adds the wanted ones again, which does nothing if they still
// exist.
//
// Objects without an owner are never deleted. They are replaced only where the desired state conflicts with them, such
// as a route to the same destination.
func Diff(from, to []Part) Changes {
	d := &differ{
		from:  newIndex(from),
		to:    newIndex(to),
		gone:  make(map[linkKey]bool),
		fresh: make(map[linkKey]bool),
	}
	d.classify()
	d.restoreSysctls()
	d.removeFastPaths()
	d.deleteRestricted()
	d.changeIntents()
	d.removeAll()
	d.deleteLinks()
	d.createLinks()
	d.restoreIPv6()
	d.writeSysctls()
	d.addChannels()
	d.completeAll()
	d.changeTables()
	d.removeChannels()
	return d.out
}

type differ struct {
	from, to *index
	// gone holds the existing links that will be deleted, even if a new link takes their name.
	gone map[linkKey]bool
	// deletes lists the links that need their own Delete change. It is a subset of the "gone" field, because deleting
	// one end of a veth pair also deletes the other.
	deletes []owned[Link]
	// fresh holds the desired links that do not exist yet. A veth peer among them is created together with its other
	// end.
	fresh map[linkKey]bool
	out   Changes
}

func (d *differ) emit(c Change) { d.out = append(d.out, c) }

// classify determines which links must be deleted and which must be created. It records the former in d.gone and
// d.deletes, and the latter in d.fresh.
func (d *differ) classify() {
	for _, key := range d.to.links.keys {
		if !d.survives(key) {
			d.fresh[key] = true
		}
	}
	d.markChildrenFresh()
	// If one end of a veth pair must be created, the other end must be created too.
	for born, creator := range d.to.creator {
		if d.fresh[born] || d.fresh[creator] {
			d.fresh[born], d.fresh[creator] = true, true
		}
	}
	for _, key := range d.from.links.keys {
		row := d.from.links.rows[key]
		_, wanted := d.to.links.get(key)
		if row.owner == "" || row.object.Kind == Existing || (wanted && !d.fresh[key]) {
			continue
		}
		d.gone[key] = true
	}
	// Deleting one end of a veth pair deletes both, so the peer needs no Delete change. It counts as gone even if
	// d.from does not list it.
	for _, key := range d.from.links.keys {
		if !d.gone[key] {
			continue
		}
		if creator, ok := d.from.creator[key]; ok && d.gone[creator] {
			continue
		}
		row := d.from.links.rows[key]
		d.deletes = append(d.deletes, row)
		if row.object.Peer.Name != "" {
			d.gone[row.object.Peer] = true
		}
	}
}

// markChildrenFresh marks a link for creation if its parent link must be created. Any existing child link is deleted
// together with the old parent. The marking is repeated until nothing changes, because a child can be a parent too.
func (d *differ) markChildrenFresh() {
	for range d.to.links.keys {
		before := len(d.fresh)
		for _, key := range d.to.links.keys {
			if parent := d.to.links.rows[key].object.Parent; parent != "" && d.fresh[linkKey{"", parent}] {
				d.fresh[key] = true
			}
		}
		if len(d.fresh) == before {
			return
		}
	}
}

// survives reports whether the wanted link already exists and can be kept, possibly after an update.
func (d *differ) survives(key linkKey) bool {
	want := d.to.links.rows[key].object
	have, ok := d.from.links.get(key)
	switch {
	case want.Kind == Existing:
		return true
	case !ok:
		return false
	case have.owner == "":
		return want.Adopt && (have.object.Kind == want.Kind || want.Kind == VLAN)
	default:
		return immutableAttrs(have.object) == immutableAttrs(want)
	}
}

// immutableAttrs returns a copy of l with only the attributes that cannot change without re-creating the link.
func immutableAttrs(l Link) Link {
	return Link{Kind: l.Kind, Peer: l.Peer, Parent: l.Parent, Mode: l.Mode, Flag: l.Flag, VLANID: l.VLANID, Tunnel: l.Tunnel, Source: l.Source}
}

// restoreSysctls resets each sysctl that is no longer wanted, by writing the value in its Sysctl.After field, if any.
func (d *differ) restoreSysctls() {
	for _, key := range d.from.sysctls.keys {
		row := d.from.sysctls.rows[key]
		if _, wanted := d.to.sysctls.get(key); wanted || row.object.After == "" {
			continue
		}
		row.object = Sysctl{Key: row.object.Key, Value: row.object.After, Optional: true}
		d.emit(row.change(Write))
	}
}

// removeAll removes the unwanted routes, neighbours, forwarding entries, addresses and limits. It skips objects that
// disappear anyway because their link is deleted.
func (d *differ) removeAll() {
	for _, namespace := range hostLast(d.from.namespaces()) {
		d.removeRoutes(namespace)
		for _, key := range d.from.neighbors.near(namespace) {
			row := d.from.neighbors.rows[key]
			if _, wanted := d.to.neighbors.get(key); d.removable(row.owner, row.namespace, namespace, key.link) && !wanted && !d.to.keeps[row.owner] {
				d.emit(row.change(Remove))
			}
		}
		for _, key := range d.from.forwards.near(namespace) {
			row := d.from.forwards.rows[key]
			if _, wanted := d.to.forwards.get(key); d.removable(row.owner, row.namespace, namespace, key.link) && !wanted && !d.to.keeps[row.owner] {
				d.emit(row.change(Remove))
			}
		}
		for _, key := range d.from.addrs.near(namespace) {
			row := d.from.addrs.rows[key]
			if _, wanted := d.to.addrs.get(key); d.removable(row.owner, row.namespace, namespace, key.link) && !wanted {
				d.emit(row.change(Remove))
			}
		}
		for _, key := range d.from.limits.near(namespace) {
			row := d.from.limits.rows[key]
			if _, wanted := d.to.limits.get(key); d.removable(row.owner, row.namespace, namespace, key.link) && !wanted {
				d.emit(row.change(Remove))
			}
		}
	}
}

// removeRoutes removes unwanted routes in a namespace. It skips a route that a new one replaces, so that the
// destination is never without a route.
func (d *differ) removeRoutes(namespace string) {
	var rows []owned[Route]
	for _, key := range d.from.routes.near(namespace) {
		row := d.from.routes.rows[key]
		link := linkKey{row.namespace, row.object.Link}
		_, wanted := d.to.routes.get(key)
		// A route with Route.Only set is paired with an "unreachable" route to the same destination. The kernel keeps
		// the unreachable route when the link is deleted. Such a pair therefore needs an explicit Remove change even if
		// its link is being deleted.
		stays := row.object.Only && row.owner != "" && row.namespace == namespace
		if !wanted && (stays || d.removable(row.owner, row.namespace, namespace, link)) {
			rows = append(rows, row)
		}
	}
	slices.SortStableFunc(rows, func(a, b owned[Route]) int { return -byGateway(a, b) })
	for _, row := range rows {
		d.emit(row.change(Remove))
	}
}

// removable reports whether an unwanted address, route or similar object needs its own Remove change now. All of these
// conditions must hold:
//
//   - The object is ours.
//   - The object's namespace (itsNamespace) is the one being processed (namespace).
//   - The object's link may survive: it is not being deleted, or it has Adopt set and may belong to another program.
func (d *differ) removable(owner, itsNamespace, namespace string, link linkKey) bool {
	return owner != "" && itsNamespace == namespace && (!d.gone[link] || d.from.links.rows[link].object.Adopt)
}

func (d *differ) deleteLinks() {
	slices.SortStableFunc(d.deletes, func(a, b owned[Link]) int { return -basesFirst(a, b) })
	for _, row := range d.deletes {
		d.emit(row.change(Delete))
	}
}

// createLinks creates the new links. A veth peer is created together with its other end.
func (d *differ) createLinks() {
	var rows []owned[Link]
	for _, key := range d.to.links.keys {
		if _, born := d.to.creator[key]; d.fresh[key] && !born {
			rows = append(rows, d.to.links.rows[key])
		}
	}
	slices.SortStableFunc(rows, basesFirst)
	for _, row := range rows {
		d.emit(row.change(Create))
	}
}

func (d *differ) addChannels() {
	for _, key := range d.to.channels.keys {
		row := d.to.channels.rows[key]
		if have, ok := d.from.channels.get(key); !ok || !have.object.same(row.object) {
			d.emit(row.change(Add))
		}
	}
}

func (d *differ) removeChannels() {
	for _, key := range d.from.channels.keys {
		row := d.from.channels.rows[key]
		if _, wanted := d.to.channels.get(key); !wanted && !d.to.keeps[row.owner] {
			d.emit(row.change(Remove))
		}
	}
}

// writeSysctls emits a Write change for each desired sysctl that is new, has a different value, or belongs to a newly
// created link.
func (d *differ) writeSysctls() {
	for _, key := range d.to.sysctls.keys {
		row := d.to.sysctls.rows[key]
		have, ok := d.from.sysctls.get(key)
		if !ok || have.object.Value != row.object.Value || d.namesFreshLink(key) {
			change := row.change(Write)
			if ok && have.object.Value != row.object.Value {
				change.Cause = "to " + have.object.Value
			}
			d.emit(change)
		}
	}
}

// namesFreshLink reports whether a component of the sysctl key is the name of a new link, as in
// net/ipv4/conf/eth0/forwarding. Link names never contain a slash.
func (d *differ) namesFreshLink(key sysctlKey) bool {
	for component := range strings.SplitSeq(key.key, "/") {
		if d.fresh[linkKey{key.namespace, component}] {
			return true
		}
	}
	return false
}

// completeAll emits the changes that configure the links. It groups them by namespace, so that each namespace needs
// only one netlink batch. The host comes first, because the container's end of a veth pair has no carrier until the
// host's end is up.
func (d *differ) completeAll() {
	for _, namespace := range d.to.namespaces() {
		d.updateLinks(namespace)
		d.addLimits(namespace)
		d.addFastPaths(namespace)
		d.raiseLinks(namespace)
		d.addAddrs(namespace)
		for _, key := range d.to.neighbors.near(namespace) {
			row := d.to.neighbors.rows[key]
			have, ok := d.from.neighbors.get(key)
			differs := !ok || have.object != row.object
			if row.namespace == namespace && (differs || d.lost(key.link) || d.macChanged(key.link)) {
				d.emit(row.change(Add))
			}
		}
		d.addRoutes(namespace)
		// Add forwarding entries last, so that no frame is sent before its route is in place.
		for _, key := range d.to.forwards.near(namespace) {
			row := d.to.forwards.rows[key]
			have, ok := d.from.forwards.get(key)
			differs := !ok || have.object != row.object
			if row.namespace == namespace && (differs || d.lost(key.link) || d.rejoins(key.link)) {
				d.emit(row.change(Add))
			}
		}
	}
}

// lost reports whether the link is deleted or re-created, and so loses its addresses and routes.
func (d *differ) lost(link linkKey) bool { return d.gone[link] || d.fresh[link] }

// macChanged reports whether the link's MAC address changes, which makes the kernel flush its neighbours.
func (d *differ) macChanged(link linkKey) bool {
	have, ok := d.from.links.get(link)
	want, wanted := d.to.links.get(link)
	return ok && wanted && !want.object.MAC.IsZero() && want.object.MAC != have.object.MAC
}

func (d *differ) addLimits(namespace string) {
	for _, key := range d.to.limits.near(namespace) {
		row := d.to.limits.rows[key]
		have, ok := d.from.limits.get(key)
		differs := !ok || have.object != row.object
		if row.namespace == namespace && (differs || d.lost(key.link) || d.lost(linkKey{namespace, row.object.Through})) {
			d.emit(row.change(Add))
		}
	}
}

func (d *differ) raiseLinks(namespace string) {
	var rows []owned[Link]
	for _, key := range d.to.links.near(namespace) {
		row := d.to.links.rows[key]
		if row.namespace != namespace || row.object.Handover {
			continue
		}
		if have, ok := d.from.links.get(key); d.fresh[key] || !ok || have.object.Down {
			rows = append(rows, row)
		}
	}
	slices.SortStableFunc(rows, basesFirst)
	for _, row := range rows {
		d.emit(row.change(Raise))
	}
}

func (d *differ) addAddrs(namespace string) {
	for _, key := range d.to.addrs.near(namespace) {
		row := d.to.addrs.rows[key]
		if row.namespace != namespace {
			continue
		}
		if _, ok := d.from.addrs.get(key); !ok || d.lost(key.link) || d.subnetRemoved(key) {
			d.emit(row.change(Add))
		}
	}
}

// subnetRemoved reports whether the diff removes any address that has the same link and IPv4 subnet as the given
// address. This matters because removing a subnet's primary address makes the kernel remove the secondary addresses
// too.
func (d *differ) subnetRemoved(key addrKey) bool {
	if !key.prefix.Addr().Is4() {
		return false
	}
	return d.anyAddrRemoved(key.link, func(other addrKey) bool {
		return other.prefix.Masked() == key.prefix.Masked()
	})
}

func (d *differ) anyAddrRemoved(link linkKey, match func(addrKey) bool) bool {
	return slices.ContainsFunc(d.from.addrs.keys, func(key addrKey) bool {
		_, wanted := d.to.addrs.get(key)
		return key.link == link && !wanted && d.from.addrs.rows[key].owner != "" && match(key)
	})
}

func (d *differ) addRoutes(namespace string) {
	var rows []owned[Route]
	for _, key := range d.to.routes.near(namespace) {
		row := d.to.routes.rows[key]
		if row.namespace != namespace {
			continue
		}
		have, ok := d.from.routes.get(key)
		if !ok || have.object != row.object || d.routeLost(row) {
			rows = append(rows, row)
		}
	}
	slices.SortStableFunc(rows, byGateway)
	for _, row := range rows {
		d.emit(row.change(Add))
	}
}

// routeLost reports whether the kernel may drop the route as a side effect of the other changes. That happens when the
// route's link is deleted. It can also happen to an IPv4 route when an IPv4 address is removed from the link, since
// that address may be the link's last.
func (d *differ) routeLost(row owned[Route]) bool {
	link := linkKey{row.namespace, row.object.Link}
	if d.lost(link) {
		return true
	}
	return row.object.Destination.Addr().Is4() && d.anyAddrRemoved(link, func(key addrKey) bool {
		return key.prefix.Addr().Is4()
	})
}

// hostLast moves the host's namespace, whose name is "", from the front of a sorted list of namespace names to the end.
func hostLast(namespaces []string) []string {
	if len(namespaces) > 0 && namespaces[0] == "" {
		return append(namespaces[1:], "")
	}
	return namespaces
}

// basesFirst orders links so that bridges and parents come before the links that depend on them.
func basesFirst(a, b owned[Link]) int { return cmp.Compare(height(a.object), height(b.object)) }

// height returns a sort key by which links come before the links that depend on them: bridges before their ports, and
// VLAN links before their macvlan and ipvlan children.
func height(l Link) int {
	switch l.Kind {
	case Bridge, Dummy, WireGuard:
		return 0
	case VLAN:
		return 2
	case Macvlan, IPvlan:
		return 3
	}
	return 1
}

func byGateway(a, b owned[Route]) int {
	return cmp.Compare(rank(a.object.Gateway.IsValid()), rank(b.object.Gateway.IsValid()))
}

func rank(later bool) int {
	if later {
		return 1
	}
	return 0
}
