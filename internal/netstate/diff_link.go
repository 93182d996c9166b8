package netstate

import (
	"cmp"
	"strings"
)

func (d *differ) updateLinks(namespace string) {
	for _, key := range d.to.links.near(namespace) {
		if row := d.to.links.rows[key]; row.namespace == namespace && !d.regainsIPv6(key) {
			d.updateLink(key, row)
		}
	}
}

// regainsIPv6 reports whether an existing link's MTU rises from below the IPv6 minimum to at least that minimum. A link
// has no IPv6 sysctls while its MTU is below the minimum.
func (d *differ) regainsIPv6(key linkKey) bool {
	have, ok := d.from.links.get(key)
	return ok && !d.fresh[key] && mtu(have.object) < LeastIPv6MTU && mtu(d.to.links.rows[key].object) >= LeastIPv6MTU
}

// restoreIPv6 updates the links whose MTU is rising to the IPv6 minimum or above. It must run before their IPv6 sysctls
// are written, because those sysctls do not exist while the MTU is below the minimum.
func (d *differ) restoreIPv6() {
	for _, key := range d.to.links.keys {
		if d.regainsIPv6(key) {
			d.updateLink(key, d.to.links.rows[key])
		}
	}
}

func (d *differ) updateLink(key linkKey, row owned[Link]) {
	change, want := row.change(Update), row.object
	have, observed := d.from.links.get(key)
	needed := false
	switch {
	case d.fresh[key]:
		_, needed = d.to.creator[key]
	case !observed: // the link's current attributes are unknown, so set all that are specified
		needed = want.MTU != 0 || !want.MAC.IsZero() || want.Master != ""
	case have.owner != "" || want.Kind == Existing:
		change.Cause = d.changedAttributes(have, row)
		needed = change.Cause != ""
	}
	if needed {
		d.emit(change)
	}
}

// changedAttributes names the attributes of a link that differ.
func (d *differ) changedAttributes(from, to owned[Link]) string {
	have, want := from.object, to.object
	var names []string
	note := func(name string, differs bool) {
		if differs {
			names = append(names, name)
		}
	}
	note("address", !want.MAC.IsZero() && want.MAC != have.MAC)
	// For a link that another program created, compare only the MAC address and an explicitly requested MTU.
	//
	// The Adopt condition holds only when two desired states are compared. A link read from the kernel has an owner
	// only if we created it, so its Adopt field is false.
	if want.Kind == Existing || want.Kind == Adopted || (want.Adopt && have.Adopt) {
		note("mtu", want.MTU != 0 && want.MTU != have.MTU)
		return strings.Join(names, " ")
	}
	note("mtu", mtuDiffers(want, have))
	note("addrgenmode", want.NoIPv6 != have.NoIPv6 && mtu(want) >= LeastIPv6MTU)
	note("alias", to.owner != from.owner)
	// Compare the master device only for links that we attach to bridges. The operator may have put any other link into
	// a VRF, and that must not count as a difference.
	if want.Master != "" || want.Kind == Veth {
		note("master", want.Master != have.Master || d.lost(linkKey{to.namespace, want.Master}))
		note("isolated", want.Isolated != have.Isolated)
		note("hairpin", want.Hairpin != have.Hairpin)
		note("group_fwd_mask", want.Checked != have.Checked)
	}
	note(have.Drift, have.Drift != "")
	return strings.Join(names, " ")
}

// rejoins reports whether an existing link is being attached to its bridge again. The bridge has then lost the link's
// FDB entries.
func (d *differ) rejoins(link linkKey) bool {
	want, wanted := d.to.links.get(link)
	have, ok := d.from.links.get(link)
	return ok && wanted && want.object.Master != "" && want.object.Master != have.object.Master
}

func mtu(l Link) int { return cmp.Or(l.MTU, DefaultMTU) }

// mtuDiffers reports whether a link's MTU must change. A link with a parent, such as a macvlan, inherits the parent's
// MTU. Such a link is compared only if want.MTU is set.
func mtuDiffers(want, have Link) bool {
	return mtu(want) != mtu(have) && (want.MTU != 0 || want.Parent == "")
}
