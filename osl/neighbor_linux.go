package osl

import (
	"errors"
	"net"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/netns"
)

func neighborKey(ip net.IP, mac net.HardwareAddr) string { return ip.String() + " at " + mac.String() }

func (s *sandbox) AddNeighbor(ip net.IP, mac net.HardwareAddr, force bool, options ...NeighOption) error {
	key, config := neighborKey(ip, mac), configured(options)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.neighbors[key] != nil && !force {
		return NeighborSearchError{ip, mac, true} // do not wrap this error, because callers check it with a type assertion
	}
	entry := &netlink.Neigh{IP: slices.Clone(ip), HardwareAddr: slices.Clone(mac), State: netlink.NUD_PERMANENT, Family: config.family}
	if config.family == unix.AF_BRIDGE {
		entry.Flags = netlink.NTF_SELF
	}
	return s.enter("add neighbour "+key, func(*netns.Namespace) (err error) {
		if config.link == "" {
			entry.LinkIndex, err = linkTo(ip)
		} else {
			err = s.withAdded(config.link, func(device netlink.Link) error { entry.LinkIndex = device.Attrs().Index; return nil })
		}
		if err != nil {
			return err
		}
		if err := netlink.NeighSet(entry); err != nil {
			return err
		}
		if s.neighbors == nil {
			s.neighbors = make(map[string]*netlink.Neigh)
		}
		s.neighbors[key] = entry
		return nil
	})
}

func (s *sandbox) DeleteNeighbor(ip net.IP, mac net.HardwareAddr, osDelete bool) error {
	key := neighborKey(ip, mac)
	s.mu.Lock()
	defer s.mu.Unlock()
	entry := s.neighbors[key]
	if entry == nil {
		return NeighborSearchError{ip, mac, false}
	}
	if osDelete {
		err := s.enter("delete neighbour "+key, func(*netns.Namespace) error { return netlink.NeighDel(entry) })
		if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ENODEV) {
			return err
		}
	}
	delete(s.neighbors, key)
	return nil
}
