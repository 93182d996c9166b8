package diag

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// NotForwarding returns an obstacle for the first of the links on which IPv4 forwarding is off, although it is on for the host as a
// whole.
func (s *Scene) NotForwarding(links ...string) Obstacle {
	for _, name := range links {
		if l, _ := s.Machine.Host.Link(name); l.NoForwarding && s.Machine.Sysctls[KeyForward4] != "0" {
			key := "net/ipv4/conf/" + name + "/forwarding"
			return Obstacle{fmt.Sprintf("IPv4 forwarding is disabled on link %q: %s is 0", name, key), "sysctl -w " + shellcmd.Word(key+"=1")}
		}
	}
	return Obstacle{}
}

// BrokenBridgePort returns an obstacle if a container's port on its runtime's own bridge, such as docker_gwbridge, is down or
// has been taken off that bridge. No repair restores it, because the runtime configures it.
func (s *Scene) BrokenBridgePort(sb *cnm.Sandbox) Obstacle {
	uplink := sb.Runtime.Uplink
	port, exists := s.Machine.Host.Link(uplink.BridgePort)
	if !exists || (port.Up && port.Master == uplink.Bridge) { // without the link, the container has just ended
		return Obstacle{}
	}

	fault := "is no longer a port of"
	if port.Master == uplink.Bridge {
		fault = "is down, on"
	}
	return Obstacle{
		What: fmt.Sprintf("link %q of container %q %s bridge %q, which cuts off its published ports and its way out",
			port.Name, sb.Called(), fault, uplink.Bridge),
		Fix: "keep network managers away from veth links, and run: " + shellcmd.Line("docker restart", sb.Called()),
	}
}

// DivertedNeighbour returns an obstacle if an address is in the subnet of one of the host's links, but a routing rule, such
// as a VPN's, sends its packets by another link.
func (s *Scene) DivertedNeighbour(e *engine.Engine, address netip.Addr) Obstacle {
	main, found := s.Machine.Host.Way(address)
	if !found || main.Gateway.IsValid() || main.Destination.Bits() == 0 || s.Machine.Host.Local(address) {
		return Obstacle{}
	}
	actual, err := survey.RouteOf(e.HostNamespace(), "", netip.Addr{}, address)
	if err != nil || actual.Link == "" || actual.Link == main.Link {
		return Obstacle{}
	}

	family := map[bool]string{false: "-4", true: "-6"}[address.Is6()]
	return Obstacle{
		What: fmt.Sprintf("a routing rule, such as a VPN's, sends packets for %s by link %q, although its subnet %s is on link %q",
			address, actual.Link, main.Destination, main.Link),
		Fix: fmt.Sprintf("ip %s rule add to %s lookup main", family, main.Destination), // without a priority, it precedes all other added rules
	}
}

// detour is a route that takes the packets for a container away from its bridge.
type detour struct {
	address netip.Addr
	Subnet  netip.Prefix
	// link is where the packets go instead, or empty if nowhere.
	bridge, link string
}

func (d detour) String() string {
	if d.link == "" {
		return fmt.Sprintf("a routing rule or route discards packets for %s, which is on bridge %q", d.address, d.bridge)
	}
	return fmt.Sprintf("a routing rule or route, such as a VPN's, sends packets for %s by link %q instead of bridge %q", d.address, d.link, d.bridge)
}

// Detours asks the kernel for the route to each address that is in a bridge's subnet, and returns the routes
// that lead elsewhere. It leaves out a bridge that has lost its route: other checks report that.
func (s *Scene) Detours(ctx context.Context, e *engine.Engine, addresses ...netip.Addr) (out []detour, _ error) {
	links, err := survey.OutputLinks(ctx, e.HostNamespace(), addresses)
	if err != nil {
		return nil, cnm.Wrap("look up the routes to containers", err)
	}
	for _, address := range addresses {
		d := detour{address: address, link: links[address]}
		for _, r := range s.Machine.Host.Routes {
			if !r.Destination.Contains(address) || r.Destination.Bits() <= d.Subnet.Bits() {
				continue
			}
			l, _ := s.Machine.Host.Link(r.Link)
			if l.Kind == string(netstate.Bridge) && slices.ContainsFunc(l.Addresses, func(p netip.Prefix) bool { return p.Masked() == r.Destination }) {
				d.Subnet, d.bridge = r.Destination, r.Link
			}
		}
		if d.bridge != "" && d.link != d.bridge {
			out = append(out, d)
		}
	}
	return out, nil
}

// DetourAdvice returns the advice for a detour.
func (s *Scene) DetourAdvice(d detour) string {
	if way, _ := s.Machine.Host.Way(d.address); way.Link != d.bridge {
		return fmt.Sprintf("remove the route to %s, or give bridge %q another subnet", way.Destination, d.bridge)
	}
	family := map[bool]string{false: "-4", true: "-6"}[d.address.Is6()]
	return fmt.Sprintf("ip %s rule add to %s lookup main", family, d.Subnet) // without a priority, it precedes all other added rules
}

// Anywhere returns an IPv4 address that only a default route covers (RFC 5737). Nothing is sent to it.
func Anywhere() netip.Addr { return netip.AddrFrom4([4]byte{203, 0, 113, 251}) }

// AnywhereLike is Anywhere for the IP family of an address. The IPv6 address is one for documentation too (RFC 9637).
func AnywhereLike(address netip.Addr) netip.Addr {
	if address.Is4() {
		return Anywhere()
	}
	return netip.AddrFrom16([16]byte{0x3f, 0xff, 0x0f, 0xff, 15: 0xfb})
}

// RoutesAnywhere reports whether the host has an IPv4 default route. It uses a kernel route lookup, because a VPN may keep that route
// outside the main table.
func (o Options) RoutesAnywhere() bool {
	way, err := survey.RouteOf(o.Engine.HostNamespace(), "", netip.Addr{}, Anywhere())
	return err == nil && way.Link != ""
}
