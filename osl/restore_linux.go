package osl

import (
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/docker/libnetwork/types"
)

func (s *sandbox) Restore(interfaces map[string][]IfaceOption, routes []*types.StaticRoute, gw, gw6 net.IP) error {
	return s.inside("restore", func() error {
		devices, err := netlink.LinkList()
		if err != nil {
			return err
		}
		addresses, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
		if err != nil {
			return err
		}
		var links []*link
		for _, key := range slices.Sorted(maps.Keys(interfaces)) {
			src, prefix, ok := strings.Cut(key, "+")
			if !ok {
				return types.BadRequestErrorf("interface %q: want srcName+dstPrefix", key)
			}
			l := &link{linkConfig: configured(interfaces[key]), sandbox: s, src: src}
			found := slices.DeleteFunc(slices.Clone(devices), func(device netlink.Link) bool { return !l.matches(device.Attrs(), prefix, addresses) })
			if len(found) != 1 {
				return types.NotFoundErrorf("interface %q: %d links have its prefix, MAC and IP addresses, want one", key, len(found))
			}
			l.dst = found[0].Attrs().Name
			links = append(links, l)
		}
		s.links, s.routes, s.gateway4, s.gateway6 = links, cloneRoutes(routes), slices.Clone(gw), slices.Clone(gw6)
		return nil
	})
}

func (l *link) matches(device *netlink.LinkAttrs, prefix string, addresses []netlink.Addr) bool {
	if l.sandbox.host {
		return device.Name == l.src
	}
	for _, want := range l.addresses() {
		if !slices.ContainsFunc(addresses, func(a netlink.Addr) bool { return a.LinkIndex == device.Index && a.IP.Equal(want.IP) }) {
			return false
		}
	}
	return strings.HasPrefix(device.Name, prefix) && (len(l.mac) == 0 || slices.Equal(l.mac, device.HardwareAddr))
}
