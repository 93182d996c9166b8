package kernel

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// makeParented creates a macvlan, ipvlan or VLAN link on a host link, and records it in a.known. The link is created
// directly in its namespace: the request on the host's socket names the parent by index, and the namespace by
// descriptor.
func (a *applier) makeParented(link netstate.Link, attributes rtnl.Attributes) error {
	host, err := a.h.space("")
	if err != nil {
		return err
	}
	defer host.release()
	// Look for an existing link before checking the parent. A link that another program created is usable even if it has
	// no parent.
	if _, ok := a.known[a.key(link.Name)]; !ok {
		if err := a.lookUp([]string{link.Name}); err != nil {
			return err
		}
	}
	if _, ok := a.known[a.key(link.Name)]; ok {
		return unix.EEXIST
	}
	parents, err := host.links(a.ctx, []string{link.Parent})
	if err != nil {
		return err
	}
	parent, ok := parents[link.Parent]
	if !ok {
		return aboutParent(cnm.NotFound, link.Parent, noParent)
	}
	load := netstate.Load{Kind: link.Kind, Mode: link.Mode, MTU: link.MTU}
	if err := a.checkParent(host, parent, load); err != nil {
		return err
	}
	parented := rtnl.Parented{Kind: link.Kind, Parent: parent.Index, Mode: link.Mode, Flag: link.Flag, VLANID: link.VLANID}
	made, err := a.createOnParent(host, link.Name, attributes, parented)
	if err != nil {
		return explainParented(link, err)
	}
	made.Alias = attributes.Alias
	a.known[a.key(link.Name)] = made
	return nil
}

// createOnParent creates a link on a parent, in the target namespace. Kernels before 6.14 refuse a name that exists on the host,
// so the link is created under a temporary name and then renamed.
func (a *applier) createOnParent(host *openNamespace, name string, attributes rtnl.Attributes, p rtnl.Parented) (made rtnl.Link, err error) {
	if a.space.name == "" {
		errs, err := host.conn.ExecuteAll(a.ctx, rtnl.NewParented(name, attributes, p, -1), rtnl.GetLink(name, &made))
		if err != nil {
			return made, err
		}
		return made, firstError(errs)
	}
	interim := interimName(attributes.Alias, name)
	if err := a.unmakeInterim(interim); err != nil {
		return made, err
	}
	if err := host.conn.Execute(a.ctx, rtnl.NewParented(interim, attributes, p, a.space.namespace.FD())); err != nil {
		return made, err
	}
	var born rtnl.Link
	if err := a.space.conn.Execute(a.ctx, rtnl.GetLink(interim, &born)); err != nil {
		return made, err
	}
	errs, err := a.space.conn.ExecuteAll(a.ctx, rtnl.RenameLink(born.Index, name), rtnl.GetLink(name, &made))
	if err == nil {
		err = firstError(errs)
	}
	if err != nil {
		return made, errors.Join(err, a.space.conn.Execute(a.ctx, rtnl.DeleteLink(born.Index)))
	}
	return made, nil
}

// interimName returns a temporary link name. It depends only on the link's alias and final name, so that a retry finds
// the link that a killed process left behind.
func interimName(mark, name string) string {
	sum := sha256.Sum256([]byte(mark + "\x00" + name))
	return "lnw-" + hex.EncodeToString(sum[:5])
}

// unmakeInterim deletes our link with the given temporary name, if there is one. Such a link is left behind when a
// process is killed between creating and renaming the link.
func (a *applier) unmakeInterim(interim string) error {
	left, err := a.space.links(a.ctx, []string{interim})
	if err != nil {
		return err
	}
	link, ok := left[interim]
	if _, ours := a.h.owner(link); !ok || !ours {
		return nil
	}
	err = a.space.conn.Execute(a.ctx, rtnl.DeleteLink(link.Index))
	if err != nil && gone(err) {
		return nil
	}
	return err
}

func firstError(errs []error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

const noParent = "there is no such link on the host; list links with ip link"

// aboutParent returns an error about the parent link that the user chose.
func aboutParent(kind cnm.Kind, name, format string, values ...any) error {
	return cnm.E("", kind, choiceError{fmt.Errorf("parent %q: "+format, append([]any{name}, values...)...)})
}

// explainParented converts the kernel's error from creating a macvlan, ipvlan or VLAN link into an error that names the
// likely cause.
func explainParented(link netstate.Link, err error) error {
	switch {
	case errors.Is(err, unix.EOPNOTSUPP) && link.Mode == netstate.ModeL3S:
		return Absent(FeatureIPvlanL3S)
	case errors.Is(err, unix.EOPNOTSUPP):
		return Absent(Feature(link.Kind))
	case errors.Is(err, unix.EBUSY):
		return cnm.E("", cnm.Forbidden, fmt.Errorf("parent %q: is in use in a way that conflicts with %s: "+
			"by links of another kind, or as a port of a bridge: %w", link.Parent, link.Kind, err))
	case errors.Is(err, unix.EINVAL) && link.Kind == netstate.Macvlan:
		return cnm.E("", cnm.Forbidden, fmt.Errorf("parent %q: already has a macvlan link, and if either link is in mode %q, "+
			"there can be no other; use another parent or mode: %w", link.Parent, netstate.ModePassthru, err))
	case errors.Is(err, unix.EEXIST) && link.Kind == netstate.VLAN:
		return cnm.E("", cnm.Exists, fmt.Errorf("parent %q: has VLAN %d under another name; use that as the parent", link.Parent, link.VLANID))
	}
	return errno.Wrap("", err)
}

// checkParent returns an error if the parent link cannot support a child link. The load parameter gives the child's kind
// and MTU.
func (a *applier) checkParent(host *openNamespace, parent rtnl.Link, load netstate.Load) error {
	refuse := func(kind cnm.Kind, format string, values ...any) error {
		return aboutParent(kind, parent.Name, format, values...)
	}
	switch {
	case parent.Loop:
		return refuse(cnm.Invalid, "the loopback cannot be a parent; choose another link")
	case !parent.Ethernet && load.Kind != netstate.VLAN:
		return refuse(cnm.Invalid, "is not an Ethernet link, which %s needs; choose another", load.Kind)
	case load.MTU > parent.MTU:
		return refuse(cnm.Invalid, "its MTU is %d, so a link on it cannot have %d; lower the MTU", parent.MTU, load.MTU)
	case parent.Master == 0 || load.Kind == netstate.VLAN:
		return nil
	}
	var master rtnl.Link
	if err := host.conn.Execute(a.ctx, rtnl.GetLinkByIndex(parent.Master, &master)); err != nil {
		return err
	}
	if slices.Contains([]string{"bridge", "bond", "team", "openvswitch"}, master.Kind) {
		return refuse(cnm.Forbidden, "is a port of the %s %q, which takes all its traffic; use that as the parent", master.Kind, master.Name)
	}
	return nil
}

// raiseLink brings a link up. For a VLAN it first brings up the parent, without which the VLAN cannot be up.
func (a *applier) raiseLink(c netstate.Change, link netstate.Link) error {
	if link.Carries != (netstate.Load{}) {
		found, ok := a.known[a.key(link.Name)]
		if !ok {
			return aboutParent(cnm.NotFound, link.Name, noParent)
		}
		if err := a.checkParent(a.space, found, link.Carries); err != nil {
			return err
		}
	}
	up := rtnl.Attributes{Up: true}
	if link.Kind == netstate.VLAN && a.space.name == "" {
		a.add(step{change: c, request: rtnl.SetLink(link.Parent, up), tolerate: gone}, false)
	}
	s := step{change: c, request: rtnl.SetLink(link.Name, up)}
	if link.Kind == netstate.Macvlan {
		s.explain = func(err error) error {
			if !errors.Is(err, unix.EADDRINUSE) {
				return err
			}
			return cnm.E("", cnm.Exists, fmt.Errorf("MAC address %q: in use by the parent %q or another link on it; choose another, or omit it", link.MAC, link.Parent))
		}
	}
	a.add(s, false)
	return nil
}

// hasParent reports whether a link has a parent.
func hasParent(link rtnl.Link) bool {
	return slices.Contains([]string{string(netstate.Macvlan), string(netstate.IPvlan), string(netstate.VLAN)}, link.Kind)
}

// parentOf returns the name of a link's parent, or "" if the parent is not in the host's namespace.
func (p *peerFinder) parentOf(namespace string, link rtnl.Link) string {
	if namespace == "" && link.HasPeerNamespace {
		return ""
	}
	if host, ok := p.hostID[namespace]; namespace != "" && (!ok || !link.HasPeerNamespace || link.PeerNamespaceID != host) {
		return ""
	}
	for _, candidate := range p.links[""] {
		if candidate.Index == link.Peer {
			return candidate.Name
		}
	}
	return ""
}
