package kernel

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// markPrefix starts the alias of every link that this library owns. The engine's instance name follows the prefix.
const markPrefix = "libnetwork "

// owner reports whether a link is ours, and returns the [netstate.Part.Owner] (such as "network/<id>") stored in its
// alias. The owner is empty if the alias was never written or was overwritten.
func (h *host) owner(link rtnl.Link) (owner string, ours bool) {
	if owner, ok := strings.CutPrefix(link.Alias, h.mark); ok {
		owner, _, _ = strings.Cut(owner, adoptedFrom)
		return owner, true
	}
	return "", !strings.HasPrefix(link.Alias, markPrefix) && link.Group == h.group
}

// mayTake reports whether the given owner, a network or endpoint, may reuse or delete an existing link. The link must
// be ours, and its alias must name either the same owner or no owner.
func (h *host) mayTake(link rtnl.Link, owner string) bool {
	found, ours := h.owner(link)
	return ours && (found == owner || found == "")
}

// applyLink creates, updates or brings up a link.
func (a *applier) applyLink(c netstate.Change, link netstate.Link) error {
	switch c.Verb {
	case netstate.Create:
		return a.createLink(c, link)
	case netstate.Update:
		return a.updateLink(c, link)
	default:
		return a.raiseLink(c, link)
	}
}

func (a *applier) updateLink(c netstate.Change, link netstate.Link) error {
	attributes := a.h.attributes(c.Owner, link)
	existing, known := a.known[a.key(link.Name)]
	if _, ours := a.h.owner(existing); link.Adopt && known && !ours {
		return nil // another program's link is left as it is
	}
	if err := a.setMaster(&attributes, link); err != nil {
		return err
	}
	a.dropSameMAC(&attributes, link)
	if small := !known || (existing.MTU > 0 && existing.MTU < netstate.LeastIPv6MTU); small && attributes.MTU >= netstate.LeastIPv6MTU {
		// Raise the MTU first: that may re-enable IPv6, whose settings do not exist until then.
		a.add(step{change: c, request: rtnl.SetLink(link.Name, rtnl.Attributes{MTU: attributes.MTU})}, false)
	}
	a.add(step{change: c, request: rtnl.SetLink(link.Name, attributes)}, false)
	if link.Master != "" {
		a.add(step{change: c, request: rtnl.SetBridgePort(link.Name, portOf(link))}, false)
	}
	a.undoDrift(c, existing, link)
	if known && attributes.Alias != "" {
		existing.Alias = attributes.Alias
		a.known[a.key(link.Name)] = existing
	}
	return nil
}

func portOf(link netstate.Link) rtnl.BridgePort {
	return rtnl.BridgePort{Isolated: link.Isolated, Hairpin: link.Hairpin, Checked: link.Checked, Static: link.Kind == netstate.VXLAN && link.Master != ""}
}

// dropSameMAC clears out.MAC if the link already has that MAC address. Setting the address again would flush the link's
// neighbour entries.
func (a *applier) dropSameMAC(out *rtnl.Attributes, link netstate.Link) {
	if bytes.Equal(a.known[a.key(link.Name)].MAC, out.MAC) {
		out.MAC = nil
	}
}

// attributes returns the netlink attributes for a link, except its master.
func (h *host) attributes(owner string, link netstate.Link) rtnl.Attributes {
	out := rtnl.Attributes{MAC: link.MAC.HardwareAddr(), MTU: link.MTU, Group: h.group}
	if link.Kind == netstate.Existing {
		return out
	}
	out.Alias = h.mark + owner
	if link.Kind == netstate.Adopted {
		out.Alias += adoptedFrom + link.Source
	}
	if h.ipv6 && (out.MTU == 0 || out.MTU >= netstate.LeastIPv6MTU) {
		out.NoIPv6 = &link.NoIPv6
	}
	if out.MTU == 0 && link.Parent == "" && link.Kind != netstate.Adopted {
		out.MTU = netstate.DefaultMTU
	}
	return out
}

// setMaster sets out.Master to the index of the link's bridge. The bridge must already be in the a.known cache.
func (a *applier) setMaster(out *rtnl.Attributes, link netstate.Link) error {
	if link.Kind == netstate.Existing || (link.Kind != netstate.Veth && link.Master == "") {
		return nil
	}
	master, ok := a.known[a.key(link.Master)]
	if link.Master != "" && !ok {
		return cnm.E("", cnm.NotFound, fmt.Errorf("bridge %q: does not exist", link.Master))
	}
	out.Master = &master.Index
	return nil
}

// createLink creates a link, using two netlink requests. The first creates the link, and is sent together with the
// lookup of the master's index. The second sets the link's alias (our ownership mark) and master.
//
// The second request is queued for a later datagram. If both shared a datagram and the name were taken, the creation
// would fail, but our alias would still be set on another program's link.
func (a *applier) createLink(c netstate.Change, link netstate.Link) error {
	if !a.marksOnly {
		if err := a.flush(); err != nil {
			return err
		}
	}
	attributes := a.h.attributes(c.Owner, link)
	err := a.makeLink(link, attributes)
	if errors.Is(err, unix.EEXIST) && a.h.reaper.finish() {
		err = a.makeLink(link, attributes) // a link of that name was still being deleted
	}
	taken := errors.Is(err, unix.EEXIST)
	switch {
	case taken:
		adopted, err := a.checkExisting(c.Owner, link)
		if adopted || err != nil {
			return err
		}
	case err != nil:
		return err
	}
	a.dropSameMAC(&attributes, link)
	if err := a.setMaster(&attributes, link); err != nil {
		if taken {
			return err
		}
		return errors.Join(err, a.unmake(link))
	}
	a.add(step{change: c, request: rtnl.SetLink(link.Name, attributes)}, true)
	// A new bridge port starts with all port flags off, so set them only if one is wanted or the link already existed.
	if portOf(link) != (rtnl.BridgePort{}) || (taken && link.Master != "") {
		a.add(step{change: c, request: rtnl.SetBridgePort(link.Name, portOf(link))}, true)
	}
	return nil
}

// makeLink creates a link, and records it, its peer and its master in a.known.
func (a *applier) makeLink(link netstate.Link, attributes rtnl.Attributes) error {
	switch {
	case link.Kind == netstate.WireGuard && a.space.name != "":
		return a.moveWireGuard(link, attributes)
	case link.Kind == netstate.WireGuard && !a.h.ipv6:
		return cnm.E("", cnm.Unsupported, choiceError{errors.New("encryption between hosts needs IPv6, which this kernel does not have, or was started " +
			"without (ipv6.disable=1); create the network without encryption, with the option encrypted=false")})
	case link.Parent != "":
		return a.makeParented(link, attributes)
	case link.Kind == netstate.Tap:
		return a.makeTap(link, attributes)
	case link.Kind == netstate.Adopted:
		return a.adopt(link, attributes)
	}
	request, release, err := a.newLink(link, attributes)
	if err != nil {
		return err
	}
	defer release()
	var made, master rtnl.Link
	requests := []rtnl.Request{request, rtnl.GetLink(link.Name, &made)}
	if _, known := a.known[a.key(link.Master)]; link.Master != "" && !known {
		requests = append(requests, rtnl.GetLink(link.Master, &master))
	}
	errs, err := a.space.conn.ExecuteAll(a.ctx, requests...)
	if err != nil {
		return err
	}
	if master.Index != 0 {
		a.known[a.key(link.Master)] = master
	}
	switch {
	case errors.Is(errs[0], unix.EOPNOTSUPP) && link.Kind == netstate.WireGuard:
		if made, err = a.startWireGuard(a.space, link.Name); err != nil {
			return err
		}
	case errors.Is(errs[0], unix.EOPNOTSUPP):
		return Absent(Feature(link.Kind))
	case errs[0] != nil || errs[1] != nil:
		return cmp.Or(errs[0], errs[1])
	}
	// Cache the link, and its veth peer if any, with our alias (the ownership mark) already set. The request that sets
	// the alias in the kernel is still queued, but later changes must already see the links as ours.
	made.Alias = attributes.Alias
	a.known[a.key(link.Name)] = made
	if link.Peer.Name != "" {
		a.known[link.Peer] = rtnl.Link{Index: made.Peer, Name: link.Peer.Name, Kind: made.Kind, Alias: attributes.Alias}
	}
	return nil
}

// newLink returns the request that creates a link. The caller must call release after sending it.
func (a *applier) newLink(link netstate.Link, attributes rtnl.Attributes) (request rtnl.Request, release func(), err error) {
	switch link.Kind {
	case netstate.Bridge:
		// Create the bridge with a slightly wrong MTU; createLink then sets the right one. Only such an explicit change
		// stops a bridge from following the smallest MTU of its ports (br_mtu_auto_adjust in net/bridge/br_if.c).
		attributes.MTU ^= 1
		return rtnl.NewBridge(link.Name, attributes), func() {}, nil
	case netstate.Veth:
		if link.Peer.Name == "" {
			return request, nil, cnm.E("", cnm.Invalid, errors.New("this end of a veth pair is created with its peer, not on its own"))
		}
		peer, err := a.h.space(link.Peer.Namespace)
		if err != nil {
			return request, nil, err
		}
		return rtnl.NewVeth(link.Name, attributes, link.Peer.Name, peer.namespace.FD()), peer.release, nil
	case netstate.VXLAN:
		return rtnl.NewVXLAN(link.Name, attributes, link.Tunnel), func() {}, nil
	case netstate.WireGuard:
		return rtnl.NewPlain(link.Name, attributes, a.h.wireGuardKind), func() {}, nil
	case netstate.Dummy, netstate.IFB:
		return rtnl.NewPlain(link.Name, attributes, link.Kind), func() {}, nil
	}
	return request, nil, cnm.E("", cnm.Unsupported, fmt.Errorf("link %q: cannot create a link of kind %q", link.Name, link.Kind))
}

// unmake deletes a link that makeLink created but whose setup failed.
func (a *applier) unmake(link netstate.Link) error {
	made := a.known[a.key(link.Name)]
	delete(a.known, a.key(link.Name))
	delete(a.known, link.Peer)
	err := a.space.conn.Execute(a.ctx, rtnl.DeleteLink(made.Index))
	if err != nil && gone(err) {
		return nil
	}
	return err
}

// checkExisting is called when a link cannot be created because its name is taken. It returns nil if the existing link
// can be used instead, and otherwise an error. The "adopted" result is true if the existing link belongs to another
// program and must be left unchanged.
func (a *applier) checkExisting(owner string, link netstate.Link) (adopted bool, err error) {
	if err := a.lookUp([]string{link.Name}); err != nil {
		return false, err
	}
	existing, ok := a.known[a.key(link.Name)]
	_, ours := a.h.owner(existing)
	switch {
	case !ok:
		// The name of the peer is in use.
		return false, cnm.E("", cnm.Exists, fmt.Errorf("link %q: exists in namespace %q; choose another name", link.Peer.Name, link.Peer.Namespace))
	case kindOf(existing) == link.Kind && a.h.mayTake(existing, owner):
		return false, nil
	case link.Kind == netstate.WireGuard && existing.Kind == programKind && existing.Alias == "":
		// This userspace WireGuard link has no alias (our ownership mark), because an earlier process was killed before
		// setting one. The link is still ours, because its name is derived from this host's WireGuard key.
		return false, a.space.conn.Execute(a.ctx, rtnl.SetLinkGroup(existing.Index, a.h.group))
	case link.Adopt && (link.Kind == netstate.VLAN || existing.Kind == string(link.Kind)) && !ours:
		return true, nil
	}
	return false, cnm.E("", cnm.Exists, fmt.Errorf("link %q: exists and is not managed by libnetwork; remove it or choose another name", link.Name))
}

// deleteLinks applies a series of link deletions. It deletes only links that are ours. A link that was adopted from
// another program is moved back to the host instead.
func (a *applier) deleteLinks(run netstate.Changes) error {
	var names []string
	run = slices.Clone(run)
	for i, c := range run {
		link := c.Object.(netstate.Link)
		if link.Kind == netstate.Adopted {
			if err := a.returnToHost(c, link); err != nil {
				return changeError(c, err)
			}
			continue
		}
		run[len(names)] = run[i]
		names = append(names, link.Name)
	}
	if run = run[:len(names)]; len(run) == 0 {
		return nil
	}
	links, err := a.space.links(a.ctx, names)
	if err != nil {
		return changeError(run[0], err)
	}
	var ours []int
	var first netstate.Change
	for i, c := range run {
		link, ok := links[names[i]]
		if !ok || !a.h.mayTake(link, c.Owner) || slices.Contains(ours, link.Index) {
			continue
		}
		if len(ours) == 0 {
			first = c
		}
		ours = append(ours, link.Index)
	}
	if len(ours) == 0 {
		return nil
	}
	// Deleting a veth also deletes its peer, so the cache is stale.
	clear(a.known)
	if a.space.name == "" {
		for _, index := range ours {
			a.h.removals.add(wholeLink(index))
		}
	}
	d, err := a.h.reaper.start(a.ctx, a.space, ours)
	if err == nil && slices.ContainsFunc(run, func(c netstate.Change) bool { return !c.NoWait }) {
		err = d.wait(a.ctx)
	}
	if err != nil {
		return changeError(first, err)
	}
	return nil
}
