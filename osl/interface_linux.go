package osl

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/ns"
	"github.com/docker/libnetwork/types"
)

// link implements Interface. It does not change once it is added.
type link struct {
	linkConfig
	sandbox  *sandbox
	src, dst string
}

func withLink(name string, fn func(netlink.Link) error) error {
	device, err := netlink.LinkByName(name)
	if err != nil {
		return fmt.Errorf("link %q: %w", name, err)
	}
	return fn(device)
}

// withAdded finds the interface that was added to the sandbox under the host-side name srcName, and calls fn with its
// netlink.Link.
func (s *sandbox) withAdded(srcName string, fn func(netlink.Link) error) error {
	for _, l := range s.links {
		if l.src == srcName {
			return withLink(l.dst, fn)
		}
	}
	return types.NotFoundErrorf("interface %q was not added", srcName)
}

func setLinkSysctl(family, name, key, value string) error {
	return os.WriteFile(filepath.Join("/proc/sys/net", family, "conf", name, key), []byte(value), 0)
}

func (s *sandbox) AddInterface(srcName, dstPrefix string, options ...IfaceOption) error {
	l := &link{linkConfig: configured(options), sandbox: s, src: srcName, dst: srcName}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.enter("add interface "+srcName, func(namespace *netns.Namespace) (err error) {
		if !s.host {
			if l.dst, err = freeName(dstPrefix); err != nil {
				return err
			}
		}
		if err := l.acquire(namespace); err != nil {
			return err
		}
		return withLink(srcName, func(device netlink.Link) error {
			if err := l.configure(device); err != nil {
				return errors.Join(err, l.release(device))
			}
			s.links = append(s.links, l)
			return nil
		})
	})
}

func freeName(prefix string) (string, error) {
	devices, err := netlink.LinkList()
	for i := 0; ; i++ {
		name := prefix + strconv.Itoa(i)
		if !slices.ContainsFunc(devices, func(d netlink.Link) bool { return d.Attrs().Name == name }) {
			return name, err
		}
	}
}

func (l *link) acquire(namespace *netns.Namespace) error {
	if l.bridge {
		return netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: l.src, TxQLen: -1}})
	}
	host := ns.NlHandle()
	if host == nil {
		return errors.New("cannot open the host's namespace")
	}
	device, err := host.LinkByName(l.src)
	if err != nil {
		return err
	}
	return host.LinkSetNsFd(device, namespace.FD())
}

func (l *link) release(device netlink.Link) error {
	if l.bridge {
		return netlink.LinkDel(device)
	}
	return errors.Join(netlink.LinkSetDown(device), netlink.LinkSetName(device, l.src), netlink.LinkSetNsFd(device, ns.ParseHandlerInt()))
}

func (l *link) addresses() []*net.IPNet {
	return cloneNets(append([]*net.IPNet{l.v4, l.v6}, l.linkLocal...))
}

func (l *link) configure(device netlink.Link) error {
	if err := errors.Join(netlink.LinkSetDown(device), netlink.LinkSetName(device, l.dst)); err != nil {
		return fmt.Errorf("rename to %q: %w", l.dst, err)
	}
	device.Attrs().Name = l.dst
	if len(l.mac) > 0 {
		if err := netlink.LinkSetHardwareAddr(device, l.mac); err != nil {
			return fmt.Errorf("MAC address %s: %w", l.mac, err)
		}
	}
	if l.master != "" {
		if err := l.sandbox.withAdded(l.master, func(master netlink.Link) error { return netlink.LinkSetMaster(device, master) }); err != nil {
			return fmt.Errorf("attach to %q: %w", l.master, err)
		}
	}
	// Disable IPv6 until the interface is given an IPv6 address. Otherwise a neighbour could configure one through
	// router advertisements.
	if !l.sandbox.host {
		if err := setLinkSysctl("ipv6", l.dst, "disable_ipv6", "1"); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	for _, address := range l.addresses() {
		if err := addAddress(device, address); err != nil {
			return fmt.Errorf("address %s: %w", address, err)
		}
	}
	if err := netlink.LinkSetUp(device); err != nil {
		return fmt.Errorf("bring up: %w", err)
	}
	for _, route := range l.routes {
		if err := netlink.RouteAdd(&netlink.Route{LinkIndex: device.Attrs().Index, Scope: netlink.SCOPE_LINK, Dst: route}); err != nil {
			return fmt.Errorf("route %s: %w", route, err)
		}
	}
	return nil
}

func addAddress(device netlink.Link, address *net.IPNet) error {
	if address.IP.To4() != nil {
		return netlink.AddrAdd(device, &netlink.Addr{IPNet: address})
	}
	if err := setLinkSysctl("ipv6", device.Attrs().Name, "disable_ipv6", "0"); err != nil {
		return err
	}
	return netlink.AddrAdd(device, &netlink.Addr{IPNet: address, Flags: unix.IFA_F_NODAD})
}

func (s *sandbox) AddAliasIP(name string, ip *net.IPNet) error {
	return s.changeAlias("add", name, ip, func(device netlink.Link) error { return addAddress(device, ip) })
}

func (s *sandbox) RemoveAliasIP(name string, ip *net.IPNet) error {
	return s.changeAlias("remove", name, ip, func(device netlink.Link) error { return netlink.AddrDel(device, &netlink.Addr{IPNet: ip}) })
}

func (s *sandbox) changeAlias(verb, name string, ip *net.IPNet, change func(netlink.Link) error) error {
	if ip == nil {
		return types.BadRequestErrorf("%s address on %q: the address is nil", verb, name)
	}
	return s.inside(verb+" address "+ip.String(), func() error { return withLink(name, change) })
}

func (s *sandbox) DisableARPForVIP(srcName string) error {
	return s.inside("disable ARP for VIPs", func() error {
		return s.withAdded(srcName, func(device netlink.Link) error {
			name := device.Attrs().Name
			return errors.Join(setLinkSysctl("ipv4", name, "arp_ignore", "1"), setLinkSysctl("ipv4", name, "arp_announce", "2"))
		})
	})
}

func (s *sandbox) Interfaces() (out []Interface) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.links {
		out = append(out, l)
	}
	return out
}

// do calls fn with the interface's netlink.Link, inside the sandbox's namespace. It returns NotFound if the interface
// has been removed from the sandbox. That check is needed because a newer interface may have taken the same name.
func (l *link) do(operation string, fn func(netlink.Link) error) error {
	return l.sandbox.inside(operation+" "+l.dst, func() error {
		if !slices.Contains(l.sandbox.links, l) {
			return types.NotFoundErrorf("the interface was removed")
		}
		return withLink(l.dst, fn)
	})
}

func (l *link) Remove() error {
	return l.do("remove", func(device netlink.Link) error {
		if err := l.release(device); err != nil {
			return err
		}
		l.sandbox.links = slices.DeleteFunc(l.sandbox.links, func(other *link) bool { return other == l })
		return nil
	})
}

func (l *link) Statistics() (out *types.InterfaceStatistics, err error) {
	err = l.do("read the counters of", func(device netlink.Link) error {
		s := device.Attrs().Statistics
		if s == nil {
			return errors.New("the kernel reports none")
		}
		out = &types.InterfaceStatistics{
			RxBytes: s.RxBytes, RxPackets: s.RxPackets, RxErrors: s.RxErrors, RxDropped: s.RxDropped,
			TxBytes: s.TxBytes, TxPackets: s.TxPackets, TxErrors: s.TxErrors, TxDropped: s.TxDropped,
		}
		return nil
	})
	return out, err
}

func (l *link) SrcName() string                  { return l.src }
func (l *link) DstName() string                  { return l.dst }
func (l *link) Bridge() bool                     { return l.bridge }
func (l *link) Master() string                   { return l.master }
func (l *link) Address() *net.IPNet              { return types.GetIPNetCopy(l.v4) }
func (l *link) AddressIPv6() *net.IPNet          { return types.GetIPNetCopy(l.v6) }
func (l *link) LinkLocalAddresses() []*net.IPNet { return cloneNets(l.linkLocal) }
func (l *link) Routes() []*net.IPNet             { return cloneNets(l.routes) }
