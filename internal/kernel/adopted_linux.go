package kernel

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// adoptedFrom is a separator in the alias of an adopted link, which is a link that another program created and that we
// moved into a container. The alias holds the ID of the link's owner (such as an endpoint), then this separator, then
// the link's original name on the host. Neither the ID nor the name contains spaces.
const adoptedFrom = " from "

// adopt moves a host link into the target namespace and renames it. It sets our alias on the link before the move, so
// that the link can be found again if this process is killed in between.
func (a *applier) adopt(link netstate.Link, attributes rtnl.Attributes) error {
	if err := a.lookUp([]string{link.Name}); err != nil { // fills a.known from the target namespace
		return err
	}
	if existing, ok := a.known[a.key(link.Name)]; ok {
		if existing.Alias == attributes.Alias {
			return nil // already moved
		}
		return cnm.E("", cnm.Exists, fmt.Errorf("link %q: the container has another one of that name", link.Name))
	}

	host, err := a.h.space("") // the host's namespace
	if err != nil {
		return err
	}
	defer host.release()
	found, err := host.links(a.ctx, []string{link.Source})
	if err != nil {
		return err
	}

	source, ok := found[link.Source]
	if !ok {
		return cnm.E("", cnm.NotFound, fmt.Errorf("link %q: not found on the host; the network's driver should have created it", link.Source))
	}
	if err := a.checkAdoptable(host, source, link.Name, attributes.Alias); err != nil {
		return err
	}

	err = host.conn.Execute(a.ctx, rtnl.SetLink(link.Source, rtnl.Attributes{Alias: attributes.Alias}))
	if err == nil {
		err = host.conn.Execute(a.ctx, rtnl.MoveLink(source.Index, link.Name, a.space.namespace.FD()))
	}
	var moved rtnl.Link
	if err == nil {
		err = a.space.conn.Execute(a.ctx, rtnl.GetLink(link.Name, &moved))
	}
	if err != nil {
		err = errno.Wrap(fmt.Sprintf("move link %q into the container", link.Source), err)
		return errors.Join(err, host.disown(context.WithoutCancel(a.ctx), link.Source))
	}
	a.known[a.key(link.Name)] = moved
	return nil
}

// checkAdoptable returns an error if the link must not be moved into a container, because the host or another program
// is using it. The network driver that supplied the link's name may be mistaken or malicious. The link is to get the
// given name and alias in the container.
func (a *applier) checkAdoptable(host *openNamespace, source rtnl.Link, name, alias string) error {
	refuse := func(why string) error {
		return cnm.E("", cnm.Forbidden, fmt.Errorf("link %q: %s; the network's driver must name one that it created for the container", source.Name, why))
	}

	_, ours := a.h.owner(source)
	switch {
	case source.Loop:
		return refuse("is the loopback")
	case source.Alias == alias:
		return nil // we set the alias in an earlier run that was killed
	case ours:
		return refuse("belongs to another network or endpoint")
	case source.Master != 0:
		return refuse("is a port of a bridge, or of another link")
	}

	addresses, err := host.conn.Addrs(a.ctx)
	if err != nil {
		return err
	}
	for _, address := range addresses {
		if address.Link != source.Index || kernelMade(address) {
			continue
		}
		// Some plugins give the link the container's address themselves. A plugin can also choose that address, so
		// the match alone does not prove that the host can spare the link.
		if !a.addsAddress(name, address.Prefix.Addr()) || mayBeUplink(source) {
			return refuse("has an address of the host, " + address.Prefix.String())
		}
	}

	links, err := host.conn.Links(a.ctx)
	if err != nil {
		return err
	}
	for _, l := range links {
		// Refuse the parent of a VLAN or macvlan link, even if that child has no addresses, because deleting the parent
		// would delete the child. Skip veth links: their Peer field names the other end of the pair, not a parent.
		if l.Kind != string(netstate.Veth) && l.Peer == source.Index && !l.HasPeerNamespace {
			return refuse(fmt.Sprintf("is the parent of the host's link %q", l.Name))
		}
	}
	return nil
}

// addsAddress reports whether the changes give an address to a link in the current namespace.
func (a *applier) addsAddress(link string, address netip.Addr) bool {
	return slices.ContainsFunc(a.all, func(c netstate.Change) bool {
		added, isAddress := c.Object.(netstate.Addr)
		addsInNamespace := isAddress && c.Verb == netstate.Add && c.Namespace == a.space.name
		return addsInNamespace && added.Link == link && added.Prefix.Addr() == address
	})
}

// mayBeUplink reports whether the host may depend on a link. That holds for every link that is up, except a veth, macvlan
// or ipvlan link whose peer or parent is on the host too.
func mayBeUplink(link rtnl.Link) bool {
	virtual := slices.Contains([]string{string(netstate.Veth), string(netstate.Macvlan), string(netstate.IPvlan)}, link.Kind)
	return link.Up && (!virtual || link.HasPeerNamespace)
}

// disown removes our ownership mark (the alias) from a link without deleting the link.
func (s *openNamespace) disown(ctx context.Context, name string) error {
	err := s.conn.Execute(ctx, rtnl.ClearAlias(name))
	if err != nil && gone(err) {
		return nil
	}
	return err
}

// returnToHost moves an adopted link back to the host, restores its original name and removes our ownership mark.
func (a *applier) returnToHost(c netstate.Change, link netstate.Link) error {
	found, err := a.space.links(a.ctx, []string{link.Name})
	if err != nil {
		return err
	}
	there, ok := found[link.Name]
	if !ok || there.Alias != a.h.attributes(c.Owner, link).Alias {
		return nil
	}
	delete(a.known, a.key(link.Name))
	if a.space.name == "" {
		return a.space.disown(a.ctx, link.Name)
	}
	host, err := a.h.space("")
	if err != nil {
		return err
	}
	defer host.release()
	name := link.Source
	taken, err := host.links(a.ctx, []string{name})
	if err != nil {
		return err
	}
	if _, ok := taken[name]; ok {
		name = interimName(there.Alias, name)
		a.h.log.Warn("link returned to the host under another name: its original name is in use", "link", link.Source, "name", name)
	}
	err = a.space.conn.Execute(a.ctx, rtnl.MoveLink(there.Index, name, host.namespace.FD()))
	switch {
	case errors.Is(err, unix.ENODEV):
		return nil // the link was already deleted
	case err != nil:
		return errno.Wrap(fmt.Sprintf("move link %q back to the host", link.Name), err)
	}
	return host.disown(a.ctx, name)
}

// adoptedName returns the name that one of our links had on the host before it was adopted, or "" if it was not
// adopted.
func (h *host) adoptedName(link rtnl.Link) string {
	if !strings.HasPrefix(link.Alias, h.mark) {
		return ""
	}
	_, source, _ := strings.Cut(link.Alias, adoptedFrom)
	return source
}
